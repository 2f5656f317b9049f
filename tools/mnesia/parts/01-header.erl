#!/usr/bin/env escript
%%! +pc unicode -kernel logger_level critical
%% Writes the tables of a Mnesia backup, or of a stopped node's directory, for `store-admin load --all`.
%% It reads the backup for its schema and deletions, then for the types, and then for the records.
%%
%% This script is made of the files in `parts'. After a change there, run `cat parts/*.erl >mnesia-export.escript'.
-mode(compile).

%% `none' is the type of no value so far. A `term' is stored as its bytes.
%% `json' and `json_text' hold the JSON form, in a `json' field and in a `string' field.
-type type() :: none | bool | float | bytes | term | json | json_text | {int, integer(), integer()}
              | {text, [atom | binary | chars | doubt()]} | {optional, type()} | {list, type()} | {tuple, [type()]}
              | {map, type(), type()}.
%% A term that may be no text: a printable list that is no plain ASCII, the bytes of UTF-8, or a word for a missing value.
-type doubt() :: {list, printable | utf8} | {missing_word, atom()}.
%% Which lists are text: the printable lists, only plain ASCII, no lists, the bytes of printable UTF-8, or all lists of code points.
-type text_lists() :: printable | ascii | none | utf8 | code_points.
%% Which kinds of terms share one type. Only --type merges any, and in a key or a bag only those that stay different.
-type merges() :: nothing | booleans_with_atoms | texts_and_numbers.
%% What a field's values have shown, and its type does not say. A doubt about a list has such a list as its value.
-type sign() :: doubt() | chars | control_bytes | opaque | deep | tree | {collection, dict | set}.
-type signs() :: #{sign() => true | [char()]}.
-type options() :: [{string(), string()}].
-type def() :: proplists:proplist().
-type schema() :: #{atom() => def()}.
-type modes() :: #{atom() => ram_copies | disc_copies | disc_only_copies}.
-type text() :: unicode:chardata().

%% `chosen' is the text of --type, and `misfit' says why the field has left its inferred or chosen type.
%% `answered' has the kinds of doubt that an option has settled.
-record(field, {name :: atom(), new_name :: binary(), place :: pos_integer(), type :: type(), merges :: merges(),
                text_lists :: text_lists(), missing :: atom(), answered :: [list | missing_word], chosen :: string() | false,
                misfit = false :: text() | false, signs = #{} :: signs()}).
%% A field, or an element of a tuple in a key or an index. The path leads from the record to the value.
-record(column, {name :: binary(), path :: [pos_integer()], type :: type(), field :: #field{}}).
%% `sources' are the Mnesia tables whose records arrive in this table: the table itself, and its fragments.
-record(table, {name :: atom(), new_name :: binary(), def :: def(), sources :: schema(), fields :: [#field{}],
                columns = [] :: [#column{}], records = 0 :: non_neg_integer(), last_position = 0 :: non_neg_integer(),
                last_key = [] :: [term()], has_repeated_key = false :: boolean(), misshapen_key = [] :: [term()],
                doubled_key = [] :: [term()]}).
-type tables() :: #{atom() => #table{}}.


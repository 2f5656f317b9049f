#!/usr/bin/env escript
%%! +pc unicode -kernel logger_level critical
%% Writes the tables of a Mnesia backup, or of a stopped node's directory, for `store-admin load --all`.
%% It reads the backup for its schema and deletions, then for the types, and then for the records.
%%
%% This script is made of the files in `parts'. After a change there, run `cat parts/*.erl >mnesia-export.escript'.
-mode(compile).

%% `none' is the type of no value so far, and `number' that of floats beside integers. A `term' is stored as its bytes.
%% `json' and `json_text' hold the JSON form, in a `json' field and in a `string' field.
-type type() :: none | bool | float | number | bytes | term | json | json_text | {int, integer(), integer()}
              | {text, [atom | binary | bool | chars]} | {optional, type()} | {list, type()} | {tuple, [type()]}
              | {map, type(), type()}.
%% Which lists are text: the printable lists, no lists, the bytes of printable UTF-8, or all lists of code points.
-type text_lists() :: printable | none | utf8 | code_points.
%% What a field's values have shown, and its type does not say.
-type sign() :: chars | utf8_list | control_bytes | opaque | deep | tree | {missing_word, atom()} | {collection, dict | set}.
-type options() :: [{string(), string()}].
-type def() :: proplists:proplist().
-type schema() :: #{atom() => def()}.
-type modes() :: #{atom() => ram_copies | disc_copies | disc_only_copies}.
-type origin() :: directory | {backup_of, node()}.
-type text() :: unicode:chardata().

%% In a key and in a bag, two different terms must stay different. Such a field is `strict'.
%% `chosen' is the text of --type, and `misfit' says why the field has left its inferred or chosen type.
-record(field, {name :: atom(), new_name :: binary(), place :: pos_integer(), type :: type(), strict :: boolean(),
                text_lists :: text_lists(), missing :: atom(), chosen :: string() | false, misfit = false :: text() | false,
                signs = #{} :: #{sign() => true}}).
%% A field, or an element of a tuple in a key or an index. The path leads from the record to the value.
-record(column, {name :: binary(), path :: [pos_integer()], type :: type(), field :: #field{}}).
%% `sources' are the Mnesia tables whose records arrive in this table: the table itself, and its merged fragments.
-record(table, {name :: atom(), new_name :: binary(), def :: def(), sources :: schema(), fields :: [#field{}],
                columns = [] :: [#column{}], records = 0 :: non_neg_integer(), last_position = 0 :: non_neg_integer(),
                last_key = [] :: [term()], has_repeated_key = false :: boolean(), misshapen_key = [] :: [term()],
                doubled_key = [] :: [term()]}).
-type tables() :: #{atom() => #table{}}.


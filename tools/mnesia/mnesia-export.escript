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

%% The command: its arguments and its steps

-define(USAGE,
    "usage: mnesia-export.escript SOURCE OUTPUT [OPTIONS]\n\n"
    "SOURCE is a Mnesia backup, or the directory of a stopped node. Load OUTPUT with `store-admin load --all`.\n"
    "The matching Rust structs go to stdout. Repeat an option for several tables or fields.\n\n"
    "  --table TABLE               export only this table\n"
    "  --skip-table TABLE          leave the table out\n"
    "  --has-ram-tables            SOURCE has the records of its ram tables, as the guide's backup has\n"
    "  --replicate-local-content   give all nodes the source node's records of tables with local content\n"
    "  --accept-unclean-stop       export what Mnesia can recover from the directory of a killed node\n"
    "  --missing ATOM              the atom for a missing value [default: nil in tables named Elixir.*, else undefined]\n"
    "  --missing TABLE.FIELD=ATOM  that atom for one field\n"
    "  --type 'TABLE.FIELD=TYPE'   give the field this type, such as i64?, list<i64>, bytes or json\n"
    "  --as-list TABLE.FIELD       take the field's lists for numbers, even if they are printable\n"
    "  --as-text TABLE.FIELD       take the field's printable lists for characters\n"
    "  --as-utf8 TABLE.FIELD       take the field's lists for the bytes of UTF-8 text\n"
    "  --as-bytes TABLE.FIELD      keep the field as the bytes of term_to_binary\n"
    "  --skip-field TABLE.FIELD    leave the field out\n\n"
    "--as-list, --as-text and --as-utf8 also take the word `all`, which answers for all lists that would be refused.\n").
-define(FLAGS, ["--has-ram-tables", "--replicate-local-content", "--accept-unclean-stop"]).
-define(TABLE_OPTIONS, ["--table", "--skip-table"]).
-define(LIST_OPTIONS, ["--as-list", "--as-text", "--as-utf8"]).
-define(FIELD_OPTIONS, ["--skip-field", "--as-bytes" | ?LIST_OPTIONS]).

-spec main([string()]) -> ok.
main([Help]) when Help =:= "--help"; Help =:= "-h" -> io:put_chars(?USAGE);
main(Words) ->
    ok = io:setopts(standard_error, [{encoding, unicode}]),
    try arguments(Words, [], []) of
        {[Source, Output], Options} -> export(Source, Output, Options);
        _ -> io:put_chars(standard_error, ?USAGE), halt(2)
    catch {unknown, Word} -> say("error: ~tp is unknown, or lacks its value\n\n~s", [Word, ?USAGE]), halt(2)
    end.

-spec arguments([string()], [string()], options()) -> {[string()], options()}.
arguments([], Paths, Options) -> {Paths, Options};
%% The guide of 0.1.6 has this option in its command.
arguments(["--merge-fragments" | Rest], Paths, Options) -> arguments(Rest, Paths, Options);
arguments(["-" ++ _ = Name | Rest], Paths, Options) ->
    case {lists:member(Name, ?FLAGS), lists:member(Name, ["--missing", "--type"] ++ ?TABLE_OPTIONS ++ ?FIELD_OPTIONS), Rest} of
        {true, _, _} -> arguments(Rest, Paths, [{Name, ""} | Options]);
        {_, true, [Value | More]} -> arguments(More, Paths, [{Name, Value} | Options]);
        _ -> throw({unknown, Name})
    end;
arguments([Path | Rest], Paths, Options) -> arguments(Rest, Paths ++ [Path], Options).

-spec export(string(), string(), options()) -> ok.
export(Source, Output, Options) ->
    Scratch = Output ++ ".part-" ++ os:getpid(),
    try
        filelib:is_file(Output) andalso refuse("~ts exists and is not overwritten; name another file", [Output]),
        must(file:make_dir(Scratch), Output),
        must(file:change_mode(Scratch, 8#700), Output),
        try convert(Source, Scratch, Output, Options) after application:stop(mnesia), file:del_dir_r(Scratch) end
    catch {refused, Causes} -> [say("error: ~ts", [Cause]) || Cause <- Causes], halt(1)
    end.

-spec convert(string(), string(), string(), options()) -> ok.
convert(Source, Scratch, Output, Options) ->
    is_unclosed(Source) andalso refuse("~ts is unfinished; take the backup again", [Source]),
    {Backup, OriginalSchema, Writer, Gaps} = case filelib:is_dir(Source) of
        true -> back_up_directory(Source, Scratch, Options);
        false -> {Source, #{}, writing_node(Source), []}
    end,
    [must(dets:open_file(List, [{file, filename:join(Scratch, List)}]), Scratch) || List <- [deletions, merged_keys]],
    Schema = maps:merge(fold_backup(Backup, fun survey/3, #{}), OriginalSchema),

    Typed = typed_tables(Backup, selected(Schema, Options), Options),
    refuse_all(Gaps ++ refusals(Typed, Writer, Options)),
    Passes = passes(Typed),

    Dump = filename:join(Scratch, "dump"),
    Written = write_dump(Dump, Backup, Passes),
    must(file:rename(Dump, Output), Output),

    Tables = lists:append(Passes),
    report(Tables),
    io:put_chars(rust_structs(Tables)),
    Merged = lists:sum([Table#table.records || Table <- Tables]) - Written,
    Merged > 0 andalso say("warning: ~b records of bags differ only in a skipped field, and are left out", [Merged]),
    say("wrote ~b records; load them with: store-admin load --all ~ts", [Written, shell_word(Output)]).

%% The tables and fields that the options select

%% The Mnesia tables to read. All mistakes in the options are refused at once.
-spec selected(schema(), options()) -> schema().
selected(Schema, Options) ->
    All = maps:remove(schema, Schema),
    Whole = maps:filter(fun(Name, Def) -> base_table(Name, Def) =:= Name end, All),
    Named = [{Option, list_to_atom(Name)} || {Option, Name} <- Options, lists:member(Option, ?TABLE_OPTIONS)],
    refuse_all([text("there is no table ~tp; the tables are ~0tp", [Name, maps:keys(Whole)]) || {_, Name} <- Named, not is_map_key(Name, All)]
               ++ option_mistakes(Whole, Options)),

    [Only, Skipped] = [[base_table(Name, map_get(Name, All)) || {Its, Name} <- Named, Its =:= Option] || Option <- ?TABLE_OPTIONS],
    Kept = [Name || Name <- maps:keys(Whole), Only =:= [] orelse lists:member(Name, Only), not lists:member(Name, Skipped)],
    maps:filter(fun(Name, Def) -> lists:member(base_table(Name, Def), Kept) end, All).

-spec option_mistakes(schema(), options()) -> [text()].
option_mistakes(Schema, Options) ->
    Fields = [field_name(Table, Field) || {Table, Def} <- maps:to_list(Schema), Field <- setting(attributes, Def)],
    Types = field_values("--type", Options),
    Named = [{"--type", Name} || {Name, _} <- Types] ++ [{"--missing", Name} || {Name, [_ | _]} <- field_values("--missing", Options)]
        ++ [Given || {Option, _} = Given <- Options, lists:member(Option, ?FIELD_OPTIONS)],

    [text("~s ~ts names no field; write TABLE.FIELD", [Option, shell_word(Name)])
     || {Option, Name} <- Named -- answers_for_all(Options), not lists:member(Name, Fields)]
        ++ ["only one atom can be missing in all fields; for a field with another atom, give --missing TABLE.FIELD=ATOM"
            || length(common_missing_words(Options)) > 1]
        ++ [text("--type ~ts names no type; write TABLE.FIELD=TYPE, with json, or with a type of bool, i64, u64, i128, u128, f64, "
                 "string, bytes, T?, list<T>, map<T>, map<i64,T> and tuple<T,...>", [shell_word(Name ++ "=" ++ Type)])
            || {Name, Type} <- Types, parsed_type(Type) =:= error]
        ++ [text("~ts has both ~s and ~s; give one of the two", [shell_word(Name), One, Other])
            || {One, Other} <- [{"--type", "--as-bytes"} | [{One, Other} || One <- ?LIST_OPTIONS, Other <- ?LIST_OPTIONS, One < Other]],
               {Option, Name} <- Named, Option =:= One, lists:member({Other, Name}, Named)].

-spec answers_for_all(options()) -> options().
answers_for_all(Options) -> [Given || {Option, "all"} = Given <- Options, lists:member(Option, ?LIST_OPTIONS)].

%% The values of an option in the form TABLE.FIELD=VALUE.
-spec field_values(string(), options()) -> [{Field :: string(), Value :: string()}].
field_values(Option, Options) ->
    [case string:split(Given, "=", trailing) of
         [Field, Value] -> {Field, [Character || Character <- Value, Character =/= $\s]};
         [Field] -> {Field, ""}
     end || {Name, Given} <- Options, Name =:= Option].

-spec common_missing_words(options()) -> [string()].
common_missing_words(Options) -> lists:usort([Word || {Word, ""} <- field_values("--missing", Options)]).

%% The table in which the records of a Mnesia table arrive.
-spec base_table(atom(), def()) -> atom().
base_table(Name, Def) -> proplists:get_value(base_table, setting(frag_properties, Def), Name).

-spec new_tables(schema(), options()) -> tables().
new_tables(Schema, Options) ->
    Whole = [Table || {Name, Def} = Table <- lists:sort(maps:to_list(Schema)), base_table(Name, Def) =:= Name],
    refuse_all([text("the key of ~tp cannot be skipped", [Name])
                || {Name, Def} <- Whole, has_option("--skip-field", Name, hd(setting(attributes, Def)), Options)]),

    maps:from_list([{Name, #table{name = Name, new_name = NewName, def = Def, fields = new_fields(Name, Def, Options),
                                  sources = maps:filter(fun(Source, Its) -> base_table(Source, Its) =:= Name end, Schema)}}
                    || {{Name, Def}, NewName} <- lists:zip(Whole, valid_names([Name || {Name, _} <- Whole], ".-"))]).

-spec new_fields(atom(), def(), options()) -> [#field{}].
new_fields(Table, Def, Options) ->
    Kept = [Field || {_, Name} = Field <- lists:enumerate(2, setting(attributes, Def)), not has_option("--skip-field", Table, Name, Options)],

    [begin
         Has = fun(Option) -> has_option(Option, Table, Name, Options) end,
         Chosen = proplists:get_value(field_name(Table, Name), field_values("--type", Options), false),
         Words = [Word || {Field, Word} <- field_values("--missing", Options), Field =:= field_name(Table, Name)] ++ common_missing_words(Options),
         Answers = [Answer || Option <- ?LIST_OPTIONS, Answer <- [Option, Option ++ " all"], Has(Answer)],
         TextLists = text_lists(Answers, Chosen),
         #field{name = Name, new_name = NewName, place = Place, chosen = Chosen, type = first_type(Has("--as-bytes"), Chosen),
                merges = merges(Chosen, Place =:= 2 orelse kind(Def) =:= "bag"), text_lists = TextLists,
                missing = missing_word(Words, atom_to_list(Table)),
                answered = [list || TextLists =:= none orelse Answers =/= []] ++ [missing_word || Words =/= []]}
     end || {{Place, Name}, NewName} <- lists:zip(Kept, valid_names([Name || {_, Name} <- Kept], ""))].

-spec first_type(AsBytes :: boolean(), Chosen :: string() | false) -> type().
first_type(true, _) -> term;
first_type(_, false) -> none;
first_type(_, Chosen) -> {ok, Type} = parsed_type(Chosen), Type.

-spec merges(Chosen :: string() | false, IsKeyOrInBag :: boolean()) -> merges().
merges(false, _) -> nothing;
merges(_, true) -> booleans_with_atoms;
merges(_, false) -> texts_and_numbers.

-spec missing_word(Given :: [string()], Table :: string()) -> atom().
missing_word([Word | _], _) -> list_to_atom(Word);
missing_word([], "Elixir." ++ _) -> nil;
missing_word([], _) -> undefined.

-spec text_lists(Answers :: [string()], Chosen :: string() | false) -> text_lists().
text_lists(["--as-list"], _) -> none;
text_lists(["--as-list all"], _) -> ascii;
text_lists(["--as-utf8" ++ _], _) -> utf8;
text_lists(_, Chosen) when Chosen =:= false; Chosen =:= "json" -> printable;
text_lists(_, Chosen) ->
    case {string:find(Chosen, "list"), string:find(Chosen, "string")} of
        {nomatch, _} -> code_points;
        {_, nomatch} -> none;
        _ -> printable
    end.

-spec has_flag(string(), options()) -> boolean().
has_flag(Flag, Options) -> lists:keymember(Flag, 1, Options).

-spec has_option(string(), atom(), atom(), options()) -> boolean().
has_option(Option, Table, Field, Options) -> lists:member({Option, field_name(Table, Field)}, Options).

%% A stopped node's directory, which becomes a backup

-define(GUIDES_BACKUP, "a backup with ram_overrides_dump, as in the guide \"Coming from Mnesia\"").

%% Mnesia replays its logs on a copy of the files. This process has no node name, so it cannot reach another node.
%% The backup has only the tables that load. `Gaps' are the refusals for what the directory may lack.
-spec back_up_directory(string(), string(), options()) -> {Backup :: string(), schema(), Writer :: node(), Gaps :: [text()]}.
back_up_directory(Source, Scratch, Options) ->
    is_alive() andalso refuse("run the script without a node name; check ERL_FLAGS", []),
    Files = copy_files(Source, Scratch),
    must(dets:open_file(schema, [{file, filename:join(Scratch, "schema.DAT")}, {keypos, 2}]), "schema.DAT"),
    Schema = dets:foldl(fun({schema, Name, Def}, All) -> All#{Name => Def} end, #{}, schema),
    Selected = selected(Schema, Options),
    States = maps:map(fun(Name, Def) -> file_state(Source, Name, local_mode(Name, Def, Files)) end, Selected),

    Modes = maps:map(fun(Name, Def) ->
        Mode = local_mode(Name, Def, Files),
        case Mode =:= absent orelse maps:get(Name, States, whole) =:= damaged of true -> ram_copies; false -> Mode end
    end, Schema),
    [must(dets:insert(schema, {schema, Name, held_here(Def, Modes)}), Scratch) || {Name, Def} <- maps:to_list(Schema)],
    must(dets:close(schema), Scratch),
    [rewrite_log(filename:join(Scratch, Log), Modes) || Log <- ["PREVIOUS.LOG", "LATEST.LOG"], lists:member(Log, Files)],
    Writer = case lists:member("LATEST.LOG", Files) of true -> writing_node(filename:join(Scratch, "LATEST.LOG")); false -> node() end,
    length(setting(disc_copies, map_get(schema, Schema))) > 1 andalso
        say("warning: the node was in a cluster; other nodes may have later writes, or know of undecided transactions", []),

    confine_mnesia(Scratch),
    must(mnesia:set_master_nodes([]), Source),
    must(mnesia:start(), Source),
    {Names, Unloaded} = lists:partition(fun loads/1, maps:keys(Selected)),
    Faults = maps:merge(maps:from_keys(Unloaded, unloaded), maps:filter(fun(_, State) -> State =/= whole end, maps:with(Names, States))),

    Backup = filename:join(Scratch, "backup"),
    {ok, Checkpoint, _} = mnesia:activate_checkpoint([{max, [schema | Names]}, {ram_overrides_dump, true}]),
    must(mnesia:backup_checkpoint(Checkpoint, Backup), Scratch),
    stopped = mnesia:stop(),
    {Backup, Schema, Writer, directory_refusals(Source, Faults, Selected, Options)}.

-spec loads(atom()) -> boolean().
loads(Table) -> mnesia:table_info(Table, storage_type) =/= unknown andalso mnesia:force_load_table(Table) =:= yes.

%% ERL_FLAGS may have the node's own settings, and Mnesia would delete files in the directory that they name.
-spec confine_mnesia(string()) -> ok.
confine_mnesia(Scratch) ->
    %% The load applies those settings, so it comes first. It fails if Mnesia is loaded already.
    _ = application:load(mnesia),
    [ok = application:unset_env(mnesia, Key) || {Key, _} <- application:get_all_env(mnesia)],
    ok = application:set_env(mnesia, dir, Scratch),
    ok = application:set_env(mnesia, core_dir, Scratch),

    filename:absname(Scratch) =:= mnesia:system_info(directory) orelse
        refuse("Mnesia runs already, in ~ts; run the script without ERL_FLAGS, ERL_AFLAGS and ERL_ZFLAGS", [mnesia:system_info(directory)]),
    ok.

-spec copy_files(string(), string()) -> [string()].
copy_files(Source, Scratch) ->
    Files = filelib:wildcard("*.{DAT,DCD,DCL,LOG}", Source),
    filelib:is_file(filename:join(Source, "FALLBACK.BUP")) andalso
        refuse("the node's next start would install FALLBACK.BUP; export that file instead", []),
    lists:member("schema.DAT", Files) orelse
        refuse("~ts has no schema.DAT; name a node's directory, such as Mnesia.app@host, or a backup", [Source]),

    Paths = [filename:join(Source, File) || File <- Files],
    Before = lists:map(fun file_version/1, Paths),
    [must(file:copy(Path, filename:join(Scratch, filename:basename(Path))), Path) || Path <- Paths],
    Before =:= lists:map(fun file_version/1, Paths) orelse refuse("~ts changes; stop the node first", [Source]),
    %% Mnesia would pass over a damaged part of a log.
    [fold_log(Path, fun(_, ok) -> ok end, ok) || Path <- Paths, filename:extension(Path) =/= ".DAT", not is_unclosed(Path)],
    Files.

-spec file_version(string()) -> term().
file_version(Path) -> {filelib:file_size(Path), filelib:last_modified(Path)}.

%% By the mark that disk_log or dets writes when it opens a file.
-spec is_unclosed(string()) -> boolean().
is_unclosed(Path) ->
    case file:open(Path, [read, raw, binary]) of
        {ok, File} ->
            try file:read(File, 12) of
                {ok, <<1, 2, 3, 4, 6, 7, 8, 9, _/binary>>} -> true;
                {ok, <<_:32, 16#abcdef:32, 0:32>>} -> true;
                _ -> false
            after file:close(File)
            end;
        {error, _} -> false
    end.

-spec local_mode(atom(), def(), [string()]) -> ram_copies | disc_copies | disc_only_copies | absent.
local_mode(schema, _, _) -> disc_copies;
local_mode(Name, Def, Files) ->
    Present = [Suffix || Suffix <- [".DAT", ".DCD"], lists:member(atom_to_list(Name) ++ Suffix, Files)],
    case {Present, copy_mode(Def)} of
        {_, "ram"} -> ram_copies;
        {[".DAT"], _} -> disc_only_copies;
        {[".DCD"], _} -> disc_copies;
        _ -> absent
    end.

%% Gives a table's definition this process as its only holder. Any other term stays as it is.
-spec held_here(term(), modes()) -> term().
held_here([{name, Name} | _] = Def, Modes) ->
    Kept = [name, type, attributes, record_name, storage_properties, cookie, version],
    Holders = [{Mode, [node() || Mode =:= maps:get(Name, Modes, ram_copies)]} || Mode <- [ram_copies, disc_copies, disc_only_copies]],
    [Setting || {Key, _} = Setting <- Def, lists:member(Key, Kept)] ++ Holders;
held_here(Term, _) -> Term.

%% A log names nodes too. Its changes of the schema would bring the holders back, and its decisions would wait for peers.
-spec rewrite_log(string(), modes()) -> ok.
rewrite_log(Path, Modes) ->
    %% This repairs the torn end that a kill leaves.
    _ = disk_log:open([{name, log}, {file, Path}]),
    must(disk_log:close(log), Path),

    must(disk_log:open([{name, log}, {file, Path ++ ".new"}]), Path),
    fold_log(Path, fun(Entry, _) -> must(disk_log:log(log, local_entry(Entry, Modes)), Path) end, ok),
    must(disk_log:close(log), Path),
    must(file:rename(Path ++ ".new", Path), Path).

-spec local_entry(term(), modes()) -> term().
local_entry({commit, Node, Decision, Ram, Disc, DiscOnly, External, Changes}, Modes) ->
    Local = [list_to_tuple([if Part =:= Node -> node(); true -> held_here(Part, Modes) end || Part <- tuple_to_list(Change)])
             || Change <- Changes],
    {commit, node(), local_entry(Decision, Modes), Ram, Disc, DiscOnly, External, Local};
local_entry({decision, Id, unclear, _, _}, _) -> {decision, Id, presume_abort, [], []};
local_entry({decision, Id, Outcome, _, _}, _) -> {decision, Id, Outcome, [], []};
local_entry(Entry, _) -> Entry.

%% Mnesia would repair a damaged file, and drop records without a word.
-spec file_state(string(), atom(), ram_copies | disc_copies | disc_only_copies | absent) -> whole | absent | unclosed | damaged.
file_state(_, _, absent) -> absent;
file_state(Source, Table, disc_only_copies) ->
    Path = filename:join(Source, atom_to_list(Table) ++ ".DAT"),
    Opened = [dets:open_file(Path, [{file, Path}, {keypos, 2}, {type, Kind}, {access, read}, {repair, false}]) || Kind <- [set, bag]],
    IsWhole = lists:member({ok, Path}, Opened) andalso dets:foldl(fun(_, Count) -> Count + 1 end, 0, Path) =:= dets:info(Path, size),
    %% A node that halts right after mnesia:stop/0 may leave the file open.
    IsUnclosed = is_unclosed(Path) orelse is_unclosed(filename:join(Source, "LATEST.LOG")),
    if IsWhole -> whole; IsUnclosed -> unclosed; true -> damaged end;
file_state(_, _, _) -> whole.

%% Reading a backup

-spec fold_log(string(), fun((term(), State) -> State), State) -> State.
fold_log(Path, Step, State) ->
    Log = must(disk_log:open([{name, Path}, {file, Path}, {mode, read_only}]), Path),
    try fold_chunks(Log, start, Step, State) after disk_log:close(Log) end.

-spec fold_chunks(string(), start | disk_log:continuation(), fun((term(), State) -> State), State) -> State.
fold_chunks(Log, Place, Step, State) ->
    case disk_log:chunk(Log, Place) of
        eof -> State;
        {Next, Terms} when Next =/= error -> fold_chunks(Log, Next, Step, lists:foldl(Step, State, Terms));
        _ -> refuse("~ts is damaged or cut short; export an intact copy", [Log])
    end.

-spec fold_backup(string(), fun((tuple(), pos_integer(), State) -> State), State) -> State.
fold_backup(Path, Step, Start) ->
    {Items, End} = fold_log(Path, fun
        ({log_header, backup_log, _, _, _, _}, {0, State}) -> {1, State};
        (_, {0, _}) -> refuse("~ts: ~ts", [Path, cause({not_a_log_file, Path})]);
        (Item, {Position, State}) -> {Position + 1, Step(Item, Position, State)}
    end, {0, Start}),
    Items > 1 orelse refuse("~ts is cut short, or is no Mnesia backup", [Path]),
    End.

%% By the header of a backup or of a node's log. Without a header, the result is no named node.
-spec writing_node(string()) -> node().
writing_node(Path) ->
    try fold_log(Path, fun({log_header, _, _, _, Node, _}, _) -> throw({written_by, Node}); (_, Unknown) -> Unknown end, node())
    catch {written_by, Node} -> Node
    end.

%% A backup that was taken during writes corrects its records by deletions, each followed by the key's valid records.
-spec survey(tuple(), pos_integer(), schema()) -> schema().
survey({schema, Name, [{_, _} | _] = Def}, _, Schema) -> Schema#{Name => Def};
survey({schema, Name}, _, Schema) -> maps:remove(Name, Schema);
survey({_Table, _Key} = Deletion, Position, Schema) ->
    must(dets:insert(deletions, {Deletion, Position}), "the list of deletions"),
    Schema;
survey(_, _, Schema) -> Schema.

%% Each record begins with the name of the table in which it arrives.
-spec fold_records(string(), [#table{}], fun((tuple(), pos_integer(), State) -> State), State) -> State.
fold_records(Path, Tables, Step, Start) ->
    Targets = maps:from_list([{Source, Name} || #table{name = Name, sources = Sources} <- Tables, Source <- maps:keys(Sources)]),
    HasDeletions = dets:info(deletions, size) > 0,

    fold_backup(Path, fun(Item, Position, State) ->
        IsRecord = tuple_size(Item) > 2 andalso is_map_key(element(1, Item), Targets),
        case IsRecord andalso not (HasDeletions andalso is_deleted_later(Item, Position)) of
            true -> Step(setelement(1, Item, map_get(element(1, Item), Targets)), Position, State);
            false -> State
        end
    end, Start).

-spec is_deleted_later(tuple(), pos_integer()) -> boolean().
is_deleted_later(Record, Position) ->
    lists:any(fun({_, At}) -> At > Position end, dets:lookup(deletions, {element(1, Record), element(2, Record)})).

%% The type of a term, and of several terms. What fits no type throws `{unfit, Why}'.

-define(TUPLE_SIZE_MAX, 12).

-spec type_of(term(), #field{}) -> type().
type_of(Missing, #field{missing = Missing}) -> {optional, none};
type_of(Term, _) when is_boolean(Term) -> bool;
type_of(Term, Field) when is_atom(Term) -> {text, [atom | doubts(Term, Field)]};
type_of(Term, _) when is_integer(Term) -> int_type(Term, Term);
type_of(Term, _) when is_float(Term) -> float;
type_of(Term, _) when is_binary(Term) -> case is_utf8(Term) of true -> {text, [binary]}; false -> bytes end;
type_of(Term, Field) when length(Term) >= 0 ->
    Doubts = doubts(Term, Field),
    case Doubts =/= [] orelse is_text(Term, Field#field.text_lists) of
        true -> {text, [chars | Doubts]};
        false -> {list, common_type(Term, "items of a list", Field)}
    end;
type_of(Term, Field) when tuple_size(Term) > 0, tuple_size(Term) =< ?TUPLE_SIZE_MAX ->
    {tuple, [type_of(Item, Field) || Item <- tuple_to_list(Term)]};
type_of(Term, Field) when is_map(Term) ->
    %% A key such as `null' is a name, and no missing value.
    case common_type(maps:keys(Term), "keys of a map", Field#field{merges = nothing, answered = [missing_word | Field#field.answered]}) of
        Key when Key =:= none; element(1, Key) =:= text; element(1, Key) =:= int ->
            {map, Key, common_type(maps:values(Term), "values of a map or a struct", Field)};
        _ -> throw({unfit, "has map keys that are neither text nor integers"})
    end;
type_of(Term, _) when is_tuple(Term) -> throw({unfit, text("has a tuple of ~b elements", [tuple_size(Term)])});
type_of(Term, _) when is_list(Term) -> throw({unfit, "has an improper list"});
type_of(_, _) -> throw({unfit, "has a term that only Erlang knows"}).

-spec common_type([term()], What :: string(), #field{}) -> type().
common_type(Terms, What, Field) ->
    lists:foldl(fun(Term, Common) ->
        Type = type_of(Term, Field),
        try join(Common, Type, Field#field.merges) catch {unfit, _} -> throw({unfit, ["has several types among the ", What]}) end
    end, none, Terms).

-spec int_type(integer(), integer()) -> type().
int_type(Min, Max) when Min >= 0, Max < 1 bsl 128; Min >= -1 bsl 127, Max < 1 bsl 127 -> {int, Min, Max};
int_type(_, _) -> throw({unfit, "needs integers of more than 128 bits"}).

-spec is_utf8(term()) -> boolean().
is_utf8(Term) -> is_binary(Term) andalso unicode:characters_to_binary(Term) =:= Term.

%% A doubt stays in the type while the term would become text. So it ends if other records show that the lists are numbers.
-spec doubts(atom() | maybe_improper_list(), #field{}) -> [doubt()].
doubts(Word, #field{answered = Answered}) when is_atom(Word) ->
    [{missing_word, Word} || is_missing_word(Word), not lists:member(missing_word, Answered)];
doubts(List, #field{answered = Answered}) ->
    case lists:member(list, Answered) orelse is_plain_ascii(List, false) of
        true -> [];
        false ->
            IsUtf8 = not has_only_integers_below(128, List) andalso is_text(List, utf8),
            [{list, if IsUtf8 -> utf8; true -> printable end} || IsUtf8 orelse is_text(List, printable)]
    end.

-spec is_missing_word(atom()) -> boolean().
is_missing_word(Atom) -> lists:member(Atom, [nil, null, undefined]).

%% Erlang also prints the months `[9, 10, 11]' as text, so tabs and line ends count only beside other characters.
-spec is_plain_ascii(term(), HasCharacter :: boolean()) -> boolean().
is_plain_ascii([Code | Rest], _) when is_integer(Code), Code >= 32, Code < 127 -> is_plain_ascii(Rest, true);
is_plain_ascii([Code | Rest], HasCharacter) when Code =:= $\t; Code =:= $\n; Code =:= $\r -> is_plain_ascii(Rest, HasCharacter);
is_plain_ascii(Rest, HasCharacter) -> Rest =:= [] andalso HasCharacter.

-spec is_text(maybe_improper_list(), text_lists()) -> boolean().
is_text(List, TextLists) when List =:= []; TextLists =:= none -> false;
is_text(List, ascii) -> is_plain_ascii(List, false);
is_text(List, printable) -> io_lib:printable_unicode_list(List);
is_text(List, utf8) -> has_only_integers_below(256, List) andalso io_lib:printable_unicode_list(unicode:characters_to_list(list_to_binary(List)));
is_text(List, code_points) -> has_only_integers_below(16#110000, List) andalso is_binary(unicode:characters_to_binary(List)).

-spec has_only_integers_below(pos_integer(), term()) -> boolean().
has_only_integers_below(Limit, [Item | Rest]) when is_integer(Item), Item >= 0, Item < Limit -> has_only_integers_below(Limit, Rest);
has_only_integers_below(_, Rest) -> Rest =:= [].

%% The type that holds the values of both types. Each pair stands once, with the lesser term first.
-spec join(type(), type(), merges()) -> type().
join(Type, Other, _) when Other =:= Type; Other =:= none -> Type;
join(none, Type, _) -> Type;
join(One, Other, Merges) when element(1, One) =:= optional; element(1, Other) =:= optional ->
    {optional, join(required(One), required(Other), Merges)};
join(One, Other, Merges) when One > Other -> join(Other, One, Merges);
join(bool, {text, _} = Text, Merges) when Merges =/= nothing -> join({text, [atom]}, Text, Merges);
join(bytes, {text, [binary]}, _) -> bytes;
join(float, {int, Min, Max}, texts_and_numbers) when Min >= -1 bsl 53, Max =< 1 bsl 53 -> float;
join({int, Min, Max}, {int, _, OtherMax}, _) -> int_type(Min, max(Max, OtherMax));
join({list, none}, {text, _} = Text, Merges) -> join({text, [chars]}, Text, Merges);
join({list, Item}, {text, [chars | _Doubts]}, Merges) -> {list, join(Item, {int, 0, 16#10ffff}, Merges)};
join({list, One}, {list, Other}, Merges) -> {list, join(One, Other, Merges)};
join({text, One}, {text, Other}, Merges) ->
    Kinds = lists:umerge(One, Other),
    Merges =/= texts_and_numbers andalso length([Kind || Kind <- Kinds, is_atom(Kind)]) > 1 andalso
        throw({unfit, "mixes atoms, binaries or strings"}),
    {text, Kinds};
join({tuple, One}, {tuple, Other}, Merges) when length(One) =:= length(Other) ->
    {tuple, [join(Left, Right, Merges) || {Left, Right} <- lists:zip(One, Other)]};
join({map, Key, Value}, {map, OtherKey, OtherValue}, Merges) -> {map, join(Key, OtherKey, nothing), join(Value, OtherValue, Merges)};
join(One, Other, _) -> throw({unfit, ["mixes ", type_name(logical, One), " with ", type_name(logical, Other)]}).

-spec required(type()) -> type().
required({optional, Type}) -> Type;
required(Type) -> Type.

%% The type and all types inside it.
-spec parts(type()) -> [type()].
parts(Type) -> [Type | lists:flatmap(fun parts/1, inner_types(Type))].

-spec text_kinds(type()) -> [atom | binary | chars | doubt()].
text_kinds(Type) -> lists:usort([Kind || {text, Kinds} <- parts(Type), Kind <- Kinds]).

-spec inner_types(type()) -> [type()].
inner_types({tuple, Types}) -> Types;
inner_types({map, Key, Value}) -> [Key, Value];
inner_types({Kind, Type}) when Kind =:= optional; Kind =:= list -> [Type];
inner_types(_) -> [].

%% Replaces the parts of a type that a test picks. The keys of a map stay.
-spec replaced(fun((type()) -> boolean()), type(), type()) -> type().
replaced(IsPicked, New, Type) ->
    case {IsPicked(Type), Type} of
        {true, _} -> New;
        {_, {tuple, Types}} -> {tuple, [replaced(IsPicked, New, Inner) || Inner <- Types]};
        {_, {map, Key, Value}} -> {map, Key, replaced(IsPicked, New, Value)};
        {_, {Kind, Inner}} when Kind =:= optional; Kind =:= list -> {Kind, replaced(IsPicked, New, Inner)};
        _ -> Type
    end.

%% The store's limits: a type nests 16 levels deep, and each of its parts 8 levels as it is stored.
-spec is_shallow(type()) -> boolean().
is_shallow(Type) -> depth(Type) =< 16 andalso lists:all(fun(Part) -> stored_depth(Part) =< 8 end, parts(Type)).

-spec depth(type()) -> pos_integer().
depth(Type) -> 1 + lists:max([0 | lists:map(fun depth/1, inner_types(Type))]).

-spec stored_depth(type()) -> pos_integer().
stored_depth({map, {int, _, _}, _}) -> 2;
stored_depth({map, _, Value}) -> 1 + stored_depth(Value);
stored_depth({Kind, Type}) when Kind =:= optional; Kind =:= list -> 1 + stored_depth(Type);
stored_depth(_) -> 1.

%% The names of types

%% A definition names each type twice: as its values are stored, and by their meaning.
-spec type_name(stored | logical | rust, type()) -> text().
type_name(Form, {text, _}) -> type_name(Form, none);
type_name(Form, term) -> type_name(Form, bytes);
type_name(Form, json_text) -> type_name(Form, none);
type_name(stored, json) -> "string";
type_name(logical, json) -> "json";
type_name(rust, json) -> "serde_json::Value";
type_name(_, bool) -> "bool";
type_name(_, float) -> "f64";
type_name(_, {int, Min, Max}) when Min >= -1 bsl 63, Max < 1 bsl 63 -> "i64";
type_name(_, {int, Min, Max}) when Min >= 0, Max < 1 bsl 64 -> "u64";
type_name(stored, Type) when element(1, Type) =:= int; element(1, Type) =:= tuple -> "bytes";
type_name(stored, {map, {int, _, _}, _}) -> "list<bytes>";
type_name(_, {int, _, Max}) -> if Max < 1 bsl 127 -> "i128"; true -> "u128" end;
type_name(rust, none) -> "String";
type_name(rust, bytes) -> "Vec<u8>";
type_name(rust, {optional, Type}) -> ["Option<", type_name(rust, Type), ">"];
type_name(rust, {list, Type}) -> ["Vec<", type_name(rust, Type), ">"];
type_name(rust, {tuple, Types}) -> ["(", lists:join(", ", [type_name(rust, Type) || Type <- Types]), ["," || length(Types) =:= 1], ")"];
type_name(rust, {map, Key, Value}) -> ["std::collections::BTreeMap<", type_name(rust, Key), ", ", type_name(rust, Value), ">"];
type_name(_, none) -> "string";
type_name(_, bytes) -> "bytes";
type_name(Form, {optional, Type}) -> [type_name(Form, Type), "?"];
type_name(Form, {list, Type}) -> ["list<", type_name(Form, Type), ">"];
type_name(Form, {tuple, Types}) -> ["tuple<", lists:join(",", [type_name(Form, Type) || Type <- Types]), ">"];
type_name(Form, {map, Key, Value}) -> ["map<", [[type_name(Form, Key), ","] || {int, _, _} <- [Key]], type_name(Form, Value), ">"].

%% The least type with this logical name. A value that does not fit the name changes the name.
-spec parsed_type(string()) -> {ok, type()} | error.
parsed_type("json") -> {ok, json};
parsed_type(Text) ->
    try leading_type(Text) of
        {Type, ""} -> case is_shallow(Type) of true -> {ok, Type}; false -> error end;
        _ -> error
    catch no_type -> error
    end.

-spec leading_type(string()) -> {type(), Rest :: string()}.
leading_type(Text) ->
    {Word, AfterWord} = lists:splitwith(fun(Character) -> not lists:member(Character, "<>,?") end, Text),
    {Parts, Rest} = case AfterWord of "<" ++ Inner -> leading_types(Inner); _ -> {[], AfterWord} end,
    Type = named_type(Word, Parts),
    case Rest of "?" ++ AfterMark -> {{optional, Type}, AfterMark}; _ -> {Type, Rest} end.

-spec leading_types(string()) -> {[type()], Rest :: string()}.
leading_types(Text) ->
    case leading_type(Text) of
        {Type, ">" ++ Rest} -> {[Type], Rest};
        {Type, "," ++ More} -> {Types, Rest} = leading_types(More), {[Type | Types], Rest};
        _ -> throw(no_type)
    end.

-spec named_type(string(), [type()]) -> type().
named_type("bool", []) -> bool;
named_type("f64", []) -> float;
named_type("bytes", []) -> bytes;
named_type("string", []) -> {text, []};
named_type("i64", []) -> {int, 0, 0};
named_type("u64", []) -> {int, 1 bsl 63, 1 bsl 63};
named_type("i128", []) -> {int, -1, 1 bsl 64};
named_type("u128", []) -> {int, 1 bsl 127, 1 bsl 127};
named_type("list", [Item]) -> {list, Item};
named_type("map", [Value]) -> {map, {text, []}, Value};
named_type("map", [{int, _, _} = Key, Value]) -> {map, Key, Value};
named_type("tuple", [_ | _] = Items) when length(Items) =< ?TUPLE_SIZE_MAX -> {tuple, Items};
named_type(_, _) -> throw(no_type).

%% What the records show about their table

%% JSON takes up to three levels for each level of a term, and `serde_json' reads 128 levels.
-define(TERM_DEPTH_MAX, 32).

%% An answer for all fields reaches only the fields that would be refused, which a first pass has to find.
%% The second pass has that answer as an option of each such field, such as `{"--as-list all", "team.members"}'.
-spec typed_tables(string(), schema(), options()) -> [#table{}].
typed_tables(Backup, Schema, Options) ->
    must(dets:delete_all_objects(merged_keys), "the list of keys"),
    Untyped = new_tables(Schema, Options),
    Tables = [with_columns(Table) || Table <- lists:sort(maps:values(fold_records(Backup, maps:values(Untyped), fun infer/3, Untyped)))],

    ForAll = answers_for_all(Options),
    case [{Option ++ " all", field_name(Table#table.name, Field#field.name)}
          || {Option, _} <- lists:usort(ForAll), Table <- Tables, Field <- Table#table.fields, doubtful_lists(Field, Table) =/= []] of
        [] -> Tables;
        Answers -> typed_tables(Backup, Schema, Answers ++ (Options -- ForAll))
    end.

-spec infer(tuple(), pos_integer(), tables()) -> tables().
infer(Record, Position, Tables) ->
    #table{name = Name, def = Def, fields = Fields} = Table = map_get(element(1, Record), Tables),
    Key = element(2, Record),

    Tables#{Name := case tuple_size(Record) =:= length(setting(attributes, Def)) + 1 of
        false -> Table#table{misshapen_key = [Key]};
        true -> Table#table{fields = [widened(Field, Record) || Field <- Fields], records = Table#table.records + 1,
                            last_position = Position, last_key = [Key],
                            has_repeated_key = Table#table.has_repeated_key orelse Table#table.last_key =:= [Key],
                            doubled_key = case is_in_earlier_fragment(Record, Table) of true -> [Key]; false -> Table#table.doubled_key end}
    end}.

%% A write that bypasses `mnesia_frag' can put a key into two fragments. Beyond the size that dets allows, only `load' notices that.
-spec is_in_earlier_fragment(tuple(), #table{}) -> boolean().
is_in_earlier_fragment(_, #table{sources = Sources}) when map_size(Sources) =:= 1 -> false;
is_in_earlier_fragment(Record, #table{name = Name, def = Def}) ->
    Identity = case kind(Def) of "bag" -> Record; _ -> {Name, element(2, Record)} end,
    dets:insert_new(merged_keys, {erlang:md5(external_form(Identity))}) =:= false.

-spec widened(#field{}, tuple()) -> #field{}.
widened(#field{type = term} = Field, _) -> Field;
widened(#field{place = Place, signs = Signs} = Before, Record) ->
    Term = element(Place, Record),
    Field = Before#field{signs = signs(Term, [], Before, Signs)},

    try Field#field{type = type_with(Term, Field)}
    catch {unfit, Why} -> Field#field{type = json, misfit = text("with the key ~0tP it ~ts", [element(2, Record), 12, Why])}
    end.

-spec type_with(term(), #field{}) -> type().
type_with(_, #field{type = json}) -> json;
type_with(Term, #field{type = Type, chosen = Chosen, merges = Merges} = Field) ->
    case join(Type, type_of(Term, Field), Merges) of
        Type -> Type;
        Wider ->
            is_shallow(Wider) orelse throw({unfit, "nests too deeply for a type"}),
            Chosen =:= false orelse string:equal(type_name(logical, Wider), Chosen) orelse throw({unfit, ["needs ", type_name(logical, Wider)]}),
            Wider
    end.

%% `Outer' has an item for each term around this term: the tag of a record, or `[]'.
-spec signs(term(), Outer :: [term()], #field{}, signs()) -> signs().
signs(Term, Outer, Field, Signs) when length(Outer) >= ?TERM_DEPTH_MAX -> signs(Term, [], Field, Signs#{deep => true});
signs(Missing, _, #field{missing = Missing}, Signs) -> Signs;
signs(Word, _, _, Signs) when is_atom(Word) -> with_sign({missing_word, Word}, is_missing_word(Word), Signs);
signs(Term, _, _, Signs) when is_number(Term); Term =:= [] -> Signs;
signs(Bytes, _, _, Signs) when is_binary(Bytes) -> with_sign(control_bytes, has_control_byte(Bytes), Signs);
signs({Kind, Size, _, _, _, _, _, _, Buckets} = Tuple, Outer, Field, Signs) when Kind =:= dict orelse Kind =:= set, is_integer(Size), is_tuple(Buckets) ->
    signs_of_items(tuple_to_list(Tuple), [[] | Outer], Field, Signs#{{collection, Kind} => true});
signs(Record, Outer, Field, Signs) when is_atom(element(1, Record)) ->
    Tag = {element(1, Record), tuple_size(Record)},
    signs_of_items(tuple_to_list(Record), [Tag | Outer], Field, with_sign(tree, lists:member(Tag, Outer), Signs));
signs(Tuple, Outer, Field, Signs) when is_tuple(Tuple) -> signs_of_items(tuple_to_list(Tuple), [[] | Outer], Field, Signs);
signs(Map, Outer, Field, Signs) when is_map(Map) -> signs_of_items(maps:keys(Map) ++ maps:values(Map), [[] | Outer], Field, Signs);
signs(List, Outer, Field, Signs) when is_list(List) ->
    case {doubts(List, Field), is_text(List, Field#field.text_lists)} of
        {[Doubt], _} -> Signs#{chars => true, Doubt => List};
        {[], true} -> Signs#{chars => true};
        {[], false} -> signs_of_items(List, [[] | Outer], Field, Signs)
    end;
signs(_, _, _, Signs) -> Signs#{opaque => true}.

-spec signs_of_items(term(), Outer :: [term()], #field{}, signs()) -> signs().
signs_of_items([], _, _, Signs) -> Signs;
signs_of_items([Item | Rest], Outer, Field, Signs) -> signs_of_items(Rest, Outer, Field, signs(Item, Outer, Field, Signs));
signs_of_items(ImproperTail, Outer, Field, Signs) -> signs(ImproperTail, Outer, Field, Signs).

-spec with_sign(sign(), boolean(), signs()) -> signs().
with_sign(Sign, true, Signs) -> Signs#{Sign => true};
with_sign(_, false, Signs) -> Signs.

-spec has_control_byte(binary()) -> boolean().
has_control_byte(<<Byte, Rest/binary>>) when Byte >= 32; Byte =:= $\t; Byte =:= $\n; Byte =:= $\r -> has_control_byte(Rest);
has_control_byte(Rest) -> Rest =/= <<>>.

%% The definition of a table

-spec with_columns(#table{}) -> #table{}.
with_columns(#table{def = Def, fields = Fields} = Table) ->
    Columns = lists:flatmap(fun(Field) -> columns(Field, Def) end, Fields),
    Names = distinct([{Name, length(Path) =:= 1} || #column{name = Name, path = Path} <- Columns]),
    Table#table{columns = [Column#column{name = Name} || {Column, Name} <- lists:zip(Columns, Names)]}.

%% A key and an index need values with an order. Text has an order, and JSON has none.
-spec columns(#field{}, def()) -> [#column{}].
columns(#field{new_name = Name, place = Place, type = Type, signs = Signs} = Field, Def) ->
    Whole = #column{name = Name, path = [Place], type = Type, field = Field},
    Parts = elements(Whole),
    NeedsOrder = lists:member(Place, [2 | index_places(Def)]),
    HasOrder = length(Parts) =< (if Place =:= 2 -> 8; true -> 4 end) andalso lists:all(fun has_order/1, Parts),

    if NeedsOrder, HasOrder -> Parts;
       Place =:= 2; Type =:= json, NeedsOrder; Type =:= json, is_map_key(deep, Signs) -> [Whole#column{type = json_text}];
       true -> [Whole]
    end.

-spec elements(#column{}) -> [#column{}].
elements(#column{name = Name, path = Path, type = {tuple, Types}} = Column) ->
    lists:append([elements(Column#column{name = <<Name/binary, "_", (integer_to_binary(Place))/binary>>, path = Path ++ [Place], type = Type})
                  || {Place, Type} <- lists:enumerate(Types)]);
elements(Column) -> [Column].

-spec has_order(#column{}) -> boolean().
has_order(#column{type = json}) -> false;
has_order(#column{type = Type}) -> is_atom(required(Type)) orelse lists:member(element(1, required(Type)), [int, text]).

-spec is_json_text(#field{}, #table{}) -> boolean().
is_json_text(#field{place = Place}, #table{columns = Columns}) ->
    lists:any(fun(#column{path = Path, type = Type}) -> {Path, Type} =:= {[Place], json_text} end, Columns).

-spec index_places(def()) -> [term()].
index_places(Def) -> [case Index of {Place, _Kind} -> Place; Place -> Place end || Index <- setting(index, Def)].

-spec ordered_columns(term(), #table{}) -> [binary()].
ordered_columns(Place, #table{columns = Columns}) ->
    [Name || #column{name = Name, path = [First | _]} = Column <- Columns, First =:= Place, has_order(Column)].

-spec indexes(#table{}) -> [{binary(), [binary()]}].
indexes(#table{def = Def, fields = Fields} = Table) ->
    [{Name, Columns} || #field{new_name = Name, place = Place} <- Fields, lists:member(Place, index_places(Def)),
                        [_ | _] = Columns <- [ordered_columns(Place, Table)]].

-spec kind(def()) -> string().
kind(Def) -> case setting(type, Def) of ordered_set -> "ordered-set"; bag -> "bag"; _ -> "set" end.

%% A table in none of Mnesia's own modes has a storage backend.
-spec copy_mode(def()) -> string().
copy_mode(Def) ->
    Modes = [{disc_copies, "disc"}, {disc_only_copies, "disc-only"}, {ram_copies, "ram"}],
    hd([Mode || {Key, Mode} <- Modes, setting(Key, Def) =/= []] ++ ["disc-only"]).

-spec definition(#table{}) -> text().
definition(#table{new_name = Name, def = Def, columns = Columns} = Table) ->
    [Stored, Logical] = [array([object([{"name", string(Column)}, {"type", string(type_name(Form, Type))}])
                                || #column{name = Column, type = Type} <- Columns]) || Form <- [stored, logical]],
    Indexes = [object([{"name", string(Index)}, {"unique", "false"},
                       case Over of [One] -> {"field", string(One)}; _ -> {"fields", array(lists:map(fun string/1, Over))} end])
               || {Index, Over} <- indexes(Table)],
    Options = [{"owned", "false"}, {"local_content", "false"}, {"load_order", "0"},
               {"read_only", atom_to_list(setting(access_mode, Def) =:= read_only)}],
    object([{"name", string(Name)}, {"kind", string(kind(Def))}, {"copy", string(copy_mode(Def))},
            {"shape", object([{"version", "1"}, {"fields", Stored}])},
            {"key", array(lists:map(fun string/1, ordered_columns(2, Table)))},
            {"indexes", array(Indexes)}, {"options", object(Options)},
            {"layout", object([{"version", "1"}, {"oldest", "1"}, {"fields", Logical}])}]).

-spec setting(atom(), def()) -> term().
setting(Key, Def) -> proplists:get_value(Key, Def, []).

%% Writing the dump

%% A dump has its records in the order of its definitions. In a backup, other tables may lie between the fragments of a table,
%% so each fragmented table takes a pass of its own through the backup.
-spec passes([#table{}]) -> [[#table{}]].
passes(Tables) ->
    {Plain, Merged} = lists:partition(fun(#table{sources = Sources}) -> map_size(Sources) =:= 1 end, Tables),
    [lists:keysort(#table.last_position, Plain) | [[Table] || Table <- Merged]].

-spec write_dump(string(), string(), [[#table{}]]) -> non_neg_integer().
write_dump(Path, Backup, Passes) ->
    File = must(file:open(Path, [write, raw, delayed_write]), Path),
    must(file:change_mode(Path, 8#600), Path),
    write_line(File, "dump", object([{"format", "2"}, {"cluster", string("mnesia")}, {"node", string("mnesia@export")}, {"log_index", "0"},
                                     {"created_unix_ms", integer_to_list(os:system_time(millisecond))},
                                     {"written_by", string("mnesia-export")}])),
    [write_line(File, "table", definition(Table)) || Table <- lists:append(Passes)],

    Count = lists:sum([write_records(File, Backup, Tables) || Tables <- Passes]),

    write_line(File, "end", object([{"records", integer_to_list(Count)}])),
    must(file:sync(File), Path),
    must(file:close(File), Path),
    Count.

-spec write_records(file:io_device(), string(), [#table{}]) -> non_neg_integer().
write_records(File, Backup, Tables) ->
    ByName = maps:from_list([{Table#table.name, Table} || Table <- Tables]),

    %% The records of a bag's key follow each other. Only a skipped field can make some of these records equal.
    {Count, _} = fold_records(Backup, Tables, fun(Record, _, {Written, LastKey}) ->
        Key = {Name, _} = {element(1, Record), element(2, Record)},
        #table{new_name = NewName, columns = Columns, fields = Fields} = map_get(Name, ByName),
        Json = iolist_to_binary(object([{Column#column.name, column_json(Column, Record)} || Column <- Columns])),
        case maps:get(Key, LastKey, #{}) of
            #{Json := _} -> {Written, LastKey};
            Seen ->
                write_line(File, "record", array([[$", NewName, $"], Json])),
                SkipsField = length(Fields) < tuple_size(Record) - 1,
                {Written + 1, if SkipsField -> #{Key => Seen#{Json => true}}; true -> #{} end}
        end
    end, {0, #{}}),
    Count.

-spec write_line(file:io_device(), string(), text()) -> ok.
write_line(File, Kind, Json) -> must(file:write(File, [object([{Kind, Json}]), "\n"]), "the output").

-spec column_json(#column{}, tuple()) -> text().
column_json(#column{path = Path, type = Type, field = Field}, Record) -> json(Type, lists:foldl(fun erlang:element/2, Record, Path), Field).

-spec json(type(), term(), #field{}) -> text().
json({optional, _}, Missing, #field{missing = Missing}) -> "null";
json({optional, Type}, Term, Field) -> json(Type, Term, Field);
json(json, Term, Field) -> json_form(Term, Field);
json(json_text, Term, Field) -> canonical_string(iolist_to_binary(json_form(Term, Field)));
json(term, Term, _) -> base64(external_form(Term));
json(bytes, Bytes, _) -> base64(Bytes);
json(bool, Truth, _) -> atom_to_binary(Truth);
json(float, Number, _) -> float_to_binary(float(Number), [short]);
json({text, _}, Text, Field) -> string(text_of(Text, Field));
json({int, _, _} = Type, Number, _) -> case type_name(stored, Type) of "bytes" -> string(Number); _ -> integer_to_binary(Number) end;
json({list, Type}, Items, Field) -> array([json(Type, Item, Field) || Item <- Items]);
json({tuple, Types}, Tuple, Field) -> array([json(Type, Item, Field) || {Type, Item} <- lists:zip(Types, tuple_to_list(Tuple))]);
json({map, _, Type}, Map, Field) -> object([{escaped(text_of(Key, Field)), json(Type, Value, Field)} || {Key, Value} <- maps:to_list(Map)]).

-spec text_of(atom() | integer() | text(), #field{}) -> atom() | integer() | text().
text_of(Bytes, #field{text_lists = utf8}) when is_list(Bytes) -> list_to_binary(Bytes);
text_of(Text, _) -> Text.

-spec external_form(term()) -> binary().
external_form(Term) -> term_to_binary(Term, [deterministic, {minor_version, 2}]).

-spec base64(binary()) -> iolist().
base64(Bytes) -> [$", base64:encode(Bytes), $"].

-spec object([{text(), text()}]) -> text().
object(Members) -> ["{", lists:join(",", [[$", Name, "\":", Value] || {Name, Value} <- Members]), "}"].

-spec array([text()]) -> text().
array(Items) -> ["[", lists:join(",", Items), "]"].

-spec string(atom() | integer() | text()) -> text().
string(Text) -> [$", escaped(Text), $"].

-spec escaped(atom() | integer() | text()) -> text().
escaped(Atom) when is_atom(Atom) -> escaped(atom_to_binary(Atom));
escaped(Number) when is_integer(Number) -> integer_to_binary(Number);
escaped(Text) ->
    [if Byte < 32; Byte =:= $"; Byte =:= $\\ -> ["\\u00", binary:encode_hex(<<Byte>>)]; true -> Byte end
     || <<Byte>> <= unicode:characters_to_binary(Text)].

%% The JSON form of any term, as canonical text. Persistent: programs write this text to look up a key, so never change it.

-spec json_form(term(), #field{}) -> iodata().
json_form(Missing, #field{missing = Missing}) -> "null";
json_form(Truth, _) when is_boolean(Truth) -> atom_to_binary(Truth);
json_form(Atom, _) when is_atom(Atom) -> tagged("$atom", canonical_string(atom_to_binary(Atom)));
json_form(Number, _) when is_integer(Number), Number >= -1 bsl 63, Number < 1 bsl 64 -> integer_to_binary(Number);
json_form(Number, _) when is_integer(Number) -> tagged("$integer", string(Number));
json_form(Number, _) when is_float(Number) -> canonical_float(float_to_list(Number, [short]));
json_form(Bytes, _) when is_binary(Bytes) ->
    case is_utf8(Bytes) of true -> canonical_string(Bytes); false -> tagged("$bytes", base64(Bytes)) end;
json_form(List, #field{text_lists = TextLists} = Field) when length(List) >= 0 ->
    case {is_text(List, TextLists), TextLists} of
        {true, utf8} -> tagged("$utf8", canonical_string(list_to_binary(List)));
        {true, _} -> tagged("$chars", canonical_string(unicode:characters_to_binary(List)));
        {false, _} -> array(json_forms(List, Field))
    end;
json_form(Improper, Field) when is_list(Improper) -> tagged("$improper", array(json_forms(Improper, Field)));
json_form(Tuple, Field) when is_tuple(Tuple) -> tagged("$tuple", array(json_forms(tuple_to_list(Tuple), Field)));
json_form(Map, Field) when is_map(Map) -> map_form(maps:to_list(Map), Field);
json_form(Opaque, _) ->
    Tag = if is_pid(Opaque) -> "$pid"; is_port(Opaque) -> "$port"; is_reference(Opaque) -> "$reference";
             is_function(Opaque) -> "$function"; is_bitstring(Opaque) -> "$bits"
          end,
    tagged(Tag, base64(external_form(Opaque))).

-spec json_forms(term(), #field{}) -> [iodata()].
json_forms([], _) -> [];
json_forms([Item | Rest], Field) -> [json_form(Item, Field) | json_forms(Rest, Field)];
json_forms(ImproperTail, Field) -> [json_form(ImproperTail, Field)].

-spec map_form([{term(), term()}], #field{}) -> iodata().
map_form(Pairs, Field) ->
    Members = fun(NameOf) -> canonical_object([{NameOf(Key), json_form(Value, Field)} || {Key, Value} <- Pairs]) end,

    case lists:usort([key_kind(Key) || {Key, _} <- Pairs]) of
        Kinds when Kinds =:= []; Kinds =:= [atom] -> Members(fun erlang:atom_to_binary/1);
        [binary] -> tagged("$map", Members(fun(Key) -> Key end));
        _ ->
            Sorted = lists:keysort(1, [{iolist_to_binary(json_form(Key, Field)), json_form(Value, Field)} || {Key, Value} <- Pairs]),
            tagged("$pairs", array([array([Key, Value]) || {Key, Value} <- Sorted]))
    end.

%% Only a tag may begin with `$'.
-spec key_kind(term()) -> atom | binary | other.
key_kind(<<"$", _/binary>>) -> other;
key_kind(Key) when is_atom(Key) -> case key_kind(atom_to_binary(Key)) of binary -> atom; _ -> other end;
key_kind(Key) -> case is_utf8(Key) of true -> binary; false -> other end.

-spec tagged(string(), iodata()) -> iolist().
tagged(Tag, Json) -> ["{\"", Tag, "\":", Json, "}"].

-spec canonical_object([{binary(), iodata()}]) -> iolist().
canonical_object(Members) ->
    ["{", lists:join(",", [[canonical_string(Name), ":", Value] || {Name, Value} <- lists:keysort(1, Members)]), "}"].

%% With the escapes of `serde_json'.
-spec canonical_string(binary()) -> iolist().
canonical_string(Text) -> [$", << <<(canonical_byte(Byte))/binary>> || <<Byte>> <= Text >>, $"].

-spec canonical_byte(byte()) -> binary().
canonical_byte(Byte) when Byte =:= $"; Byte =:= $\\ -> <<$\\, Byte>>;
canonical_byte(Byte) when Byte >= 32 -> <<Byte>>;
canonical_byte($\b) -> <<"\\b">>;
canonical_byte($\t) -> <<"\\t">>;
canonical_byte($\n) -> <<"\\n">>;
canonical_byte($\f) -> <<"\\f">>;
canonical_byte($\r) -> <<"\\r">>;
canonical_byte(Byte) -> <<"\\u00", (string:lowercase(binary:encode_hex(<<Byte>>)))/binary>>.

%% Erlang and Rust find the same shortest digits, but Erlang writes 1000.0 as 1.0e3.
-spec canonical_float(string()) -> iodata().
canonical_float("-" ++ Positive) -> [$-, canonical_float(Positive)];
canonical_float("0.0") -> "0.0";
canonical_float(Shortest) ->
    [Whole, Fraction | Exponent] = string:lexemes(Shortest, ".e"),
    Significant = string:trim(Whole ++ Fraction, leading, "0"),
    DigitsBeforePoint = length(Significant) - length(Fraction) + lists:sum([list_to_integer(Power) || Power <- Exponent]),
    with_point(string:trim(Significant, trailing, "0"), DigitsBeforePoint).

-spec with_point(string(), DigitsBeforePoint :: integer()) -> iolist().
with_point([First | Rest], Before) when Before > 16; Before < -4 -> [First, [[$. | Rest] || Rest =/= ""], $e, integer_to_list(Before - 1)];
with_point(Digits, Before) when Before =< 0 -> ["0.", lists:duplicate(-Before, $0), Digits];
with_point(Digits, Before) when Before >= length(Digits) -> [Digits, lists:duplicate(Before - length(Digits), $0), ".0"];
with_point(Digits, Before) -> {Whole, Fraction} = lists:split(Before, Digits), [Whole, $., Fraction].

%% The refusals of what could lose or change a value. Each names its answer, and one run lists them all.

-spec refusals([#table{}], Writer :: node(), options()) -> [text()].
refusals(Tables, Writer, Options) ->
    FromRam = [Name || #table{name = Name, sources = Sources} <- Tables,
                       lists:any(fun(Def) -> may_come_from_ram(Def, Writer) end, maps:values(Sources))],
    Local = [Name || #table{name = Name, def = Def} <- Tables, setting(local_content, Def) =:= true],
    HasDoubtfulLists = [Field || Table <- Tables, Field <- Table#table.fields, doubtful_lists(Field, Table) =/= []] =/= [],

    [["the source may lack the records of these ram tables: ", table_names(FromRam), "; if the source is ", ?GUIDES_BACKUP,
      ", or if the tables may arrive empty or outdated, give --has-ram-tables; to leave them out, give ", skip_options(FromRam)]
     || FromRam =/= [], not has_flag("--has-ram-tables", Options)]
        ++ [["each node has its own records in these tables with local content: ", table_names(Local), "; to bring the source node's "
             "records to all nodes, give --replicate-local-content; to leave the tables out, give ", skip_options(Local)]
            || Local =/= [], not has_flag("--replicate-local-content", Options)]
        ++ lists:flatmap(fun table_refusals/1, Tables)
        ++ ["each field with such lists needs an answer, which may also be its --type; to answer for all fields that have no answer "
            "of their own, give --as-list all, --as-text all or --as-utf8 all" || HasDoubtfulLists].

%% A node without a copy reads its backup from any other node.
-spec may_come_from_ram(def(), Writer :: node()) -> boolean().
may_come_from_ram(Def, Writer) ->
    setting(ram_copies, Def) =/= [] andalso not lists:member(Writer, setting(disc_copies, Def) ++ setting(disc_only_copies, Def)).

-spec directory_refusals(string(), #{atom() => absent | unclosed | damaged | unloaded}, schema(), options()) -> [text()].
directory_refusals(Source, Faults, Schema, Options) ->
    Unclean = ["the node still runs, or was not stopped cleanly, so its last writes may be missing" || is_unclosed(filename:join(Source, "LATEST.LOG"))]
        ++ [text("table ~tp needs a repair, which may drop records", [Name]) || {Name, unclosed} <- maps:to_list(Faults)],

    [[Cause, "; export ", ?GUIDES_BACKUP, ", or the directory after init:stop/0; to export what Mnesia can recover, give --accept-unclean-stop"]
     || not has_flag("--accept-unclean-stop", Options), Cause <- Unclean]
        ++ [[lost_table(Fault, Name, Source), "; to leave the table out, give ", skip_options([base_table(Name, map_get(Name, Schema))])]
            || {Name, Fault} <- maps:to_list(Faults), Fault =/= unclosed].

-spec lost_table(absent | damaged | unloaded, atom(), Source :: string()) -> text().
lost_table(absent, Name, _) -> text("this directory lacks the records of table ~tp; export another node's directory or ~s", [Name, ?GUIDES_BACKUP]);
lost_table(damaged, Name, Source) -> text("~ts.DAT is damaged or cut short; export an intact copy", [filename:join(Source, Name)]);
lost_table(unloaded, Name, _) -> text("table ~tp does not load; start the node, and take ~s", [Name, ?GUIDES_BACKUP]).

-spec table_refusals(#table{}) -> [text()].
table_refusals(#table{name = Name, fields = Fields, misshapen_key = Misshapen, doubled_key = Doubled} = Table) ->
    [text("table ~tp, key ~0tP: the record does not have the table's attributes; finish the table's transformation first, or give ~ts",
          [Name, Key, 20, skip_options([Name])]) || Key <- Misshapen]
        ++ [text("table ~tp has the key ~0tP in two fragments; delete the wrong record in Mnesia, or give ~ts",
                 [Name, Key, 20, skip_options([Name])]) || Key <- Doubled]
        ++ [text("table ~tp: field ~tp ~ts", [Name, Field#field.name, Cause]) || Field <- Fields, Cause <- field_refusals(Field, Table)].

-spec field_refusals(#field{}, #table{}) -> [text()].
field_refusals(#field{chosen = [_ | _] = Chosen, misfit = [_ | _] = Why}, _) ->
    [["does not fit ", Chosen, ", because ", Why, "; give another type, or leave out --type"]];
field_refusals(#field{type = Type, missing = Missing} = Field, #table{name = Name} = Table) ->
    [list_refusal(List, Name, Field) || List <- lists:sublist(doubtful_lists(Field, Table), 1)]
        ++ [text("has the atom ~p, which may be a missing value; if it is, give ~ts, or --missing ~p for all fields; for the text \"~p\", "
                 "give ~ts, or --missing ~p for all fields",
                 [Word, missing_option(Name, Field, Word), Word, Word, missing_option(Name, Field, Missing), Missing])
            || {missing_word, Word} <- text_kinds(Type), not is_json_text(Field, Table)].

%% An example of each kind of list that would become text on a guess, the bytes of UTF-8 first.
%% A `string' of --type says that the lists are text, but not whether they are its characters or its bytes.
-spec doubtful_lists(#field{}, #table{}) -> [[char()]].
doubtful_lists(#field{chosen = [_ | _], misfit = [_ | _]}, _) -> [];
doubtful_lists(#field{type = Type, chosen = Chosen, signs = Signs} = Field, Table) ->
    Doubts = case Type =:= json orelse is_json_text(Field, Table) of
        true -> maps:keys(Signs);
        false -> text_kinds(Type) -- [{list, printable} || Chosen =/= false]
    end,
    [map_get(Doubt, Signs) || Doubt <- [{list, utf8}, {list, printable}], lists:member(Doubt, Doubts)].

-spec list_refusal([char()], atom(), #field{}) -> text().
list_refusal(List, Table, Field) ->
    Reading = fun(Option, Characters) -> [", or ", field_option(Option, Table, Field), " for the text ", io_lib:write_string(string:slice(Characters, 0, 60))] end,

    [text("has the list ~W, which may be numbers or text; give ~ts for numbers", [List, 12, field_option("--as-list", Table, Field)]),
     [Reading("--as-utf8", unicode:characters_to_list(list_to_binary(List))) || not has_only_integers_below(128, List), is_text(List, utf8)],
     [Reading("--as-text", List) || is_text(List, Field#field.text_lists)]].

-spec skip_options([atom()]) -> text().
skip_options(Tables) -> lists:join(" ", [["--skip-table ", shell_word(atom_to_list(Table))] || Table <- Tables]).

%% The warnings. Each value arrives as it is, but its type may surprise, or an order, an index or a name may differ from Mnesia.

%% A real database has many empty tables. They share one warning, so that the other warnings stand out.
-spec report([#table{}]) -> ok.
report(Tables) ->
    lists:foreach(fun report_table/1, Tables),

    case [Name || #table{name = Name, fields = Fields, records = 0} <- Tables, lists:keymember(none, #field.type, Fields)] of
        [] -> ok;
        Untyped -> say("warning: these tables have no records, so their fields become strings, unless you give --type TABLE.FIELD=TYPE: ~ts",
                       [table_names(Untyped)])
    end.

-spec report_table(#table{}) -> ok.
report_table(#table{name = Name, records = Records} = Table) ->
    Warnings = order_warnings(Table) ++ index_warnings(Table) ++ name_warnings(Table) ++ type_warnings(Table),

    say("table ~tp: ~b records", [Name, Records]),
    lists:foreach(fun(Warning) -> say("warning: table ~tp: ~ts", [Name, Warning]) end, Warnings).

-spec order_warnings(#table{}) -> [text()].
order_warnings(#table{def = Def, columns = Columns, records = Records, has_repeated_key = HasRepeatedKey}) ->
    SortsOtherwise = [Name || #column{name = Name, path = [2 | _], type = Type} <- Columns, not sorts_as_in_erlang(Type)],

    ["the records of a key lose the order of their insertion; if that order matters, first give the records a field with their position"
     || kind(Def) =:= "bag", HasRepeatedKey]
        ++ [["the key ", Name, " sorts in another order than in Erlang; if that order matters, sort in your program, or index a field that has the order"]
            || kind(Def) =:= "ordered-set", Records > 1, Name <- SortsOtherwise].

%% The store sorts a missing value first. Erlang sorts its atom after numbers, among atoms, and before lists and binaries.
-spec sorts_as_in_erlang(type()) -> boolean().
sorts_as_in_erlang({optional, {text, Kinds}}) -> not lists:member(atom, Kinds);
sorts_as_in_erlang({optional, Type}) -> Type =:= none orelse Type =:= bytes;
sorts_as_in_erlang(Type) -> Type =/= term andalso Type =/= json_text.

-spec index_warnings(#table{}) -> [text()].
index_warnings(#table{name = Name, def = Def, fields = Fields} = Table) ->
    [[text("the index at position ~0tp is left out", [Place]),
      [["; `store-admin index add` can index a tuple's elements or a list's items; for an index that finds equal values, and "
        "sorts them only as JSON text, give ", type_option(Name, Field, "json")] || Field <- Fields, Field#field.place =:= Place]]
     || Place <- index_places(Def), ordered_columns(Place, Table) =:= []].

-spec name_warnings(#table{}) -> [text()].
name_warnings(#table{name = Table, new_name = NewTable, fields = Fields}) ->
    [["it gets the name ", NewTable] || atom_to_binary(Table) =/= NewTable]
        ++ [text("field ~tp gets the name ~s", [Name, NewName]) || #field{name = Name, new_name = NewName} <- Fields, atom_to_binary(Name) =/= NewName].

-spec type_warnings(#table{}) -> [text()].
type_warnings(#table{records = 0}) -> [];
type_warnings(#table{name = Name, fields = Fields} = Table) ->
    [["field ", Field#field.new_name, " ", Warning] || Field <- Fields, Warning <- field_warnings(Name, Field, is_json_text(Field, Table))].

-spec field_warnings(atom(), #field{}, IsJsonText :: boolean()) -> [text()].
field_warnings(Table, #field{type = Type} = Field, IsText) ->
    Form = if IsText -> "arrives in the canonical text of its JSON form"; true -> "arrives in its JSON form" end,
    Arrived = if IsText -> Field#field{type = json}; true -> Field end,

    [[Form, Reason] || Arrived#field.type =:= json, Reason <- json_reasons(Table, Field)]
        ++ inference_warnings(Table, Arrived) ++ missing_warnings(Table, Field)
        ++ [["has a ", atom_to_list(Kind), " of the standard library, which arrives in its internal form; for a list, convert the field with to_list before the export"]
            || {collection, Kind} <- maps:keys(Field#field.signs)]
        ++ ["nests too deeply for a json field, so its JSON form is in a string" || Type =:= json, is_map_key(deep, Field#field.signs)].

-spec json_reasons(atom(), #field{}) -> [text()].
json_reasons(Table, #field{signs = #{opaque := _}, place = Place} = Field) ->
    [[", where its pids, ports, references, functions or bitstrings stay in Erlang's external format",
      [["; to leave the field out, give ", field_option("--skip-field", Table, Field)] || Place > 2]]];
json_reasons(_, #field{chosen = "json"}) -> [];
json_reasons(Table, #field{type = Type, misfit = Misfit} = Field) ->
    Cause = if Misfit =:= false -> ["a key cannot be a ", type_name(logical, Type)]; true -> Misfit end,
    [[", because ", Cause, "; to accept that form, give ", type_option(Table, Field, "json")]].

-spec inference_warnings(atom(), #field{}) -> [text()].
inference_warnings(_, #field{chosen = [_ | _]}) -> [];
inference_warnings(Table, #field{type = Type, signs = Signs, answered = Answered, text_lists = TextLists} = Field) ->
    Parts = parts(Type),
    HasText = fun(Kind) -> lists:member(Kind, text_kinds(Type)) end,
    MayBeText = lists:any(fun is_number_list/1, Parts) andalso is_map_key(chars, Signs) andalso not HasText(chars),
    WithBytes = type_name(logical, replaced(fun(Part) -> Part =:= {text, [binary]} end, bytes, Type)),
    [AsList, AsJson] = [field_option("--as-list", Table, Field), type_option(Table, Field, "json")],

    [["shows no type where it is always missing or empty, so it becomes ", type_name(logical, Type), "; give ",
      type_option(Table, Field, type_name(logical, Type)), " with the right type"] || lists:member(none, Parts)]
        ++ [["has lists of ASCII that are taken for text; if they are numbers, such as ids, give ", AsList]
            || TextLists =:= ascii orelse not lists:member(list, Answered),
               HasText(chars) orelse (Type =:= json andalso is_map_key(chars, Signs))]
        ++ [["has lists that become numbers, although some look like text; ", ways_to_text(Table, Field)] || MayBeText]
        ++ [["is a tree, whose type fits only the shapes of today's records; for any shape, give ", AsJson] || is_map_key(tree, Signs), Type =/= json]
        ++ [["has binaries with control characters that are taken for text; if they are no text, give ",
             type_option(Table, Field, WithBytes)] || HasText(binary), is_map_key(control_bytes, Signs), not lists:member(bytes, Parts)].

%% Only a type without lists makes text of each list; see `text_lists'.
-spec ways_to_text(atom(), #field{}) -> text().
ways_to_text(Table, #field{text_lists = utf8} = Field) ->
    ["not all are printable UTF-8; to get text wherever possible, add ", type_option(Table, Field, "json")];
ways_to_text(Table, #field{type = Type} = Field) ->
    WithText = replaced(fun is_number_list/1, {text, [chars]}, Type),
    Advised = case lists:keymember(list, 1, parts(WithText)) of true -> json; false -> WithText end,
    ["give ", field_option("--as-list", Table, Field), ", or ", type_option(Table, Field, type_name(logical, Advised)), " for text"].

-spec is_number_list(type()) -> boolean().
is_number_list({list, {int, _, _}}) -> true;
is_number_list(_) -> false.

%% The atom arrives in the JSON form, or as text by the user's --missing.
-spec missing_warnings(atom(), #field{}) -> [text()].
missing_warnings(Table, #field{signs = Signs, missing = Missing} = Field) ->
    [text("keeps the atom ~p, because only ~tp is taken for a missing value; if ~p is the missing value, give ~ts, or --missing ~p "
          "for all fields", [Word, Missing, Word, missing_option(Table, Field, Word), Word])
     || {missing_word, Word} <- maps:keys(Signs)].

%% The Rust structs that read the tables

-define(RUST_KEYWORDS, "abstract as async await become box break const continue do dyn else enum extern false final fn for gen if "
    "impl in let loop macro match mod move mut override priv pub ref return static struct trait true try type typeof unsafe "
    "unsized use virtual where while yield").
%% Rust has no raw form of these names.
-define(UNUSABLE_FIELD_NAMES, [<<"_">>, <<"crate">>, <<"self">>, <<"Self">>, <<"super">>]).
%% The structs need these names themselves.
-define(UNUSABLE_STRUCT_NAMES, [<<"Deserialize">>, <<"Option">>, <<"Record">>, <<"Self">>, <<"Serialize">>, <<"String">>, <<"Vec">>]).

-spec rust_structs([#table{}]) -> text().
rust_structs(Tables) ->
    Names = rust_names([camel_case(Name) || #table{new_name = Name} <- Tables], ?UNUSABLE_STRUCT_NAMES, <<"Row">>),
    [rust_struct(Table, Name) || {Table, Name} <- lists:zip(Tables, Names)].

-spec camel_case(binary()) -> binary().
camel_case(Name) ->
    Words = [string:titlecase(Word) || Word <- string:lexemes(Name, "_.-")],
    re:replace(Words, "^(?![A-Z])", "Table", [{return, binary}]).

%% Each name becomes valid in Rust, and differs from the other names.
-spec rust_names([binary()], Unusable :: [binary()], Suffix :: binary()) -> [binary()].
rust_names(Names, Unusable, Suffix) ->
    Usable = [case lists:member(Name, Unusable) of true -> {<<Name/binary, Suffix/binary>>, false}; false -> {Name, true} end || Name <- Names],
    Keywords = string:lexemes(<<?RUST_KEYWORDS>>, " "),
    [iolist_to_binary([["r#" || lists:member(Name, Keywords)], Name]) || Name <- distinct(Usable)].

-spec rust_struct(#table{}, binary()) -> text().
rust_struct(#table{new_name = Name, def = Def, columns = Columns} = Table, Struct) ->
    Stored = [Column#column.name || Column <- Columns],
    InRust = maps:from_list(lists:zip(Stored, rust_names(Stored, ?UNUSABLE_FIELD_NAMES, <<"_">>))),
    Indexes = indexes(Table),

    [text("#[derive(Record, Serialize, Deserialize)]\n#[record(table = \"~s\", kind = \"~s\", copy = \"~s\"~s)]\n",
          [Name, kind(Def), copy_mode(Def), [", read_only" || setting(access_mode, Def) =:= read_only]]),
     [text("#[record(index(name = \"~s\", fields(~s)))]\n", [Index, lists:join(", ", [map_get(Column, InRust) || Column <- Over])])
      || {Index, Over} <- Indexes, Over =/= [Index]],
     "struct ", Struct, " {\n", [rust_field(Column, map_get(Column#column.name, InRust), Indexes) || Column <- Columns], "}\n\n"].

-spec rust_field(#column{}, binary(), [{binary(), [binary()]}]) -> text().
rust_field(#column{name = Name, path = [Place | _], type = Type}, InRust, Indexes) ->
    [["    #[key]\n" || Place =:= 2],
     ["    #[index]\n" || lists:member({Name, [Name]}, Indexes)],
     [["    #[serde(rename = \"", Name, "\")]\n"] || not lists:member(InRust, [Name, <<"r#", Name/binary>>])],
     "    ", InRust, ": ", type_name(rust, Type), ",\n"].

%% The names of tables and fields in the store

-define(NAME_BYTES_MAX, 128).

-spec valid_names([atom()], FurtherCharacters :: string()) -> [binary()].
valid_names(Names, Further) ->
    distinct([{Valid, Valid =:= atom_to_binary(Name)} || Name <- Names, Valid <- [valid_name(Name, Further)]]).

-spec valid_name(atom(), FurtherCharacters :: string()) -> binary().
valid_name(Name, Further) ->
    Allowed = re:replace(atom_to_binary(Name), "[^A-Za-z0-9" ++ Further ++ "]", "_", [global, unicode]),
    re:replace(Allowed, "^(?![A-Za-z_])", "_", [{return, binary}]).

%% Numbers the names that would be equal, and keeps the order. The original names choose first, so that no derived name displaces them.
-spec distinct([{binary(), IsOriginal :: boolean()}]) -> [binary()].
distinct(Names) ->
    ByRank = lists:sort([{not IsOriginal, Place, Name} || {Place, {Name, IsOriginal}} <- lists:enumerate(Names)]),
    Places = lists:foldl(fun({_, Place, Name}, Taken) -> Taken#{free_name(Name, 1, Taken) => Place} end, #{}, ByRank),
    [Name || {Name, _} <- lists:keysort(2, maps:to_list(Places))].

-spec free_name(binary(), pos_integer(), #{binary() => pos_integer()}) -> binary().
free_name(Wanted, Number, Taken) ->
    Suffix = if Number =:= 1 -> <<>>; true -> integer_to_binary(Number) end,
    Name = <<(string:slice(Wanted, 0, ?NAME_BYTES_MAX - byte_size(Suffix)))/binary, Suffix/binary>>,
    case is_map_key(Name, Taken) of true -> free_name(Wanted, Number + 1, Taken); false -> Name end.

%% Messages

-spec field_name(atom(), atom()) -> string().
field_name(Table, Field) -> lists:concat([Table, ".", Field]).

-spec table_names([atom()]) -> text().
table_names(Tables) -> lists:join(", ", [text("~tp", [Name]) || Name <- lists:sort(Tables)]).

-spec field_option(string(), atom(), #field{}) -> text().
field_option(Option, Table, #field{name = Name}) -> [Option, " ", shell_word(field_name(Table, Name))].

-spec type_option(atom(), #field{}, text()) -> text().
type_option(Table, #field{name = Name}, Type) -> ["--type ", shell_word([field_name(Table, Name), "=", Type])].

-spec missing_option(atom(), #field{}, atom()) -> text().
missing_option(Table, #field{name = Name}, Word) -> ["--missing ", shell_word([field_name(Table, Name), "=", atom_to_list(Word)])].

%% A word that a user can copy into a command.
-spec shell_word(text()) -> text().
shell_word(Text) ->
    Printable = re:replace(Text, "[[:cntrl:]\\x{80}-\\x{9f}]", "?", [global, unicode, {return, list}]),
    case re:run(Printable, "^[A-Za-z0-9_./=@-]+$", [unicode]) of
        nomatch -> [$', string:replace(Printable, "'", "'\\''", all), $'];
        _ -> Printable
    end.

-spec must(term(), Subject :: string()) -> term().
must(ok, _) -> ok;
must({ok, Value}, _) -> Value;
must(Failure, Subject) -> refuse("~ts: ~ts", [Subject, cause(Failure)]).

-spec cause(term()) -> text().
cause({error, Reason}) -> cause(Reason);
cause({file_error, _, Reason}) -> cause(Reason);
cause({not_a_log_file, _}) -> "damaged, or no Mnesia backup; name a file of mnesia:backup/1, or a node's directory";
cause(Reason) when is_atom(Reason) -> file:format_error(Reason);
cause(Reason) -> io_lib:format("~0tP", [Reason, 30]).

-spec refuse(string(), [term()]) -> no_return().
refuse(Format, Values) -> throw({refused, [text(Format, Values)]}).

-spec refuse_all([text()]) -> ok.
refuse_all([]) -> ok;
refuse_all(Causes) -> throw({refused, Causes}).

-spec text(string(), [term()]) -> text().
text(Format, Values) -> io_lib:format(Format, Values).

-spec say(string(), [term()]) -> ok.
say(Format, Values) -> io:format(standard_error, Format ++ "\n", Values).

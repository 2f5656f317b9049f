#!/usr/bin/env escript
%%! +pc unicode -kernel logger_level critical
%% Writes the tables of a Mnesia backup, or of a stopped node's directory, for `store-admin load --all`.
%% It reads the backup three times: for its schema and deletions, for the types, and for the records.
-mode(compile).

-define(USAGE,
    "usage: mnesia-export.escript SOURCE OUTPUT [OPTIONS]\n\n"
    "SOURCE is a Mnesia backup, or the directory of a stopped node. Load OUTPUT with `store-admin load --all`.\n"
    "The matching Rust structs go to stdout. Repeat an option for several tables or fields.\n\n"
    "  --table TABLE             export only this table\n"
    "  --skip-field TABLE.FIELD  leave the field out\n"
    "  --as-bytes TABLE.FIELD    keep the field as the bytes of term_to_binary\n"
    "  --as-list TABLE.FIELD     take the field's lists for numbers, even if they are printable\n"
    "  --missing ATOM            the atom for a missing value, such as nil [default: undefined]\n").
-define(FIELD_OPTIONS, ["--skip-field", "--as-bytes", "--as-list"]).
-define(RUST_KEYWORDS, "as async await box break const continue do dyn else enum extern final fn for gen if impl in "
    "let loop macro match mod move mut override priv pub ref return static struct trait try type unsafe use virtual "
    "where while yield").

%% `none' is the type of no value so far.
-type type() :: none | bool | float | bytes | term | {int, integer(), integer()} | {text, [atom | binary | chars]}
              | {optional, type()} | {list, type()} | {tuple, [type()]} | {map, type(), type()}.
-type options() :: [{string(), string()}].
-type schema() :: #{atom() => proplists:proplist()}.
-type modes() :: #{atom() => ram_copies | disc_copies | disc_only_copies}.
-type text() :: unicode:chardata().

%% In a key and in a bag, two different terms must stay different. Such a field is `strict'.
-record(field, {name :: atom(), place :: pos_integer(), type :: type(), strict :: boolean(), as_list :: boolean(),
                missing :: atom()}).
%% A field, or an element of a tuple in a key or an index. The path leads from the record to the value.
-record(column, {name :: binary(), path :: [pos_integer()], type :: type(), missing :: atom()}).
-record(table, {name :: atom(), def :: proplists:proplist(), fields :: [#field{}], columns = [] :: [#column{}],
                records = 0 :: non_neg_integer(), last_position = 0 :: non_neg_integer()}).
-type tables() :: #{atom() => #table{}}.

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
arguments(["-" ++ _ = Name | Rest], Paths, Options) ->
    Rest =/= [] andalso lists:member(Name, ["--table", "--missing" | ?FIELD_OPTIONS]) orelse throw({unknown, Name}),
    arguments(tl(Rest), Paths, [{Name, hd(Rest)} | Options]);
arguments([Path | Rest], Paths, Options) -> arguments(Rest, Paths ++ [Path], Options).

-spec export(string(), string(), options()) -> ok.
export(Source, Output, Options) ->
    Scratch = Output ++ ".part-" ++ os:getpid(),
    try
        filelib:is_file(Output) andalso refuse("~ts exists and is not overwritten; name another file", [Output]),
        must(file:make_dir(Scratch), Output),
        must(file:change_mode(Scratch, 8#700), Output),
        try convert(Source, Scratch, Output, Options) after application:stop(mnesia), file:del_dir_r(Scratch) end
    catch {refused, Why} -> say("error: ~ts", [Why]), halt(1)
    end.

-spec convert(string(), string(), string(), options()) -> ok.
convert(Source, Scratch, Output, Options) ->
    {Backup, OriginalSchema} = case filelib:is_dir(Source) of
        true -> back_up_directory(Source, Scratch, Options);
        false -> {Source, #{}}
    end,
    is_unclosed(Backup) andalso refuse("~ts is unfinished; take the backup again", [Backup]),
    must(dets:open_file(deletions, [{file, filename:join(Scratch, "deletions")}]), Scratch),
    Schema = selected(maps:merge(fold_backup(Backup, fun survey/3, #{}), OriginalSchema), Options),

    Untyped = maps:map(fun(Name, Def) -> new_table(Name, Def, Options) end, Schema),
    Tables = maps:map(fun(_, Table) -> with_columns(Table) end, fold_records(Backup, Untyped, fun infer/3, Untyped)),
    %% A dump has its records in the order of its definitions.
    Ordered = lists:keysort(#table.last_position, lists:sort(maps:values(Tables))),

    Dump = filename:join(Scratch, "dump"),
    Written = write_dump(Dump, Backup, Tables, Ordered),
    must(file:rename(Dump, Output), Output),
    lists:foreach(fun report/1, Ordered),
    Merged = lists:sum([Table#table.records || Table <- Ordered]) - Written,
    Merged > 0 andalso say("warning: ~b records of bags differ only in a skipped field, and are left out", [Merged]),
    say("wrote ~b records; load them with: store-admin load --all ~ts", [Written, Output]).

-spec selected(schema(), options()) -> schema().
selected(Schema, Options) ->
    All = maps:remove(schema, Schema),
    Names = [list_to_atom(Name) || {"--table", Name} <- Options],
    Fields = [field_name(Table, Field) || {Table, Def} <- maps:to_list(All), Field <- setting(attributes, Def)],
    [refuse("there is no table ~tp; the tables are ~0tp", [Name, maps:keys(All)])
     || Name <- Names, not is_map_key(Name, All)],
    [refuse("~s ~ts names no field; write TABLE.FIELD", [Option, Name])
     || {Option, Name} <- Options, lists:member(Option, ?FIELD_OPTIONS), not lists:member(Name, Fields)],
    case Names of [] -> All; _ -> maps:with(Names, All) end.

%% Reading

%% Mnesia replays its logs on a copy of the files. This process has no node name, so it cannot reach another node.
-spec back_up_directory(string(), string(), options()) -> {string(), schema()}.
back_up_directory(Source, Scratch, Options) ->
    is_alive() andalso refuse("run the script without a node name; check ERL_FLAGS", []),
    Files = copy_files(Source, Scratch),
    must(dets:open_file(schema, [{file, filename:join(Scratch, "schema.DAT")}, {keypos, 2}]), "schema.DAT"),
    Schema = dets:foldl(fun({schema, Name, Def}, All) -> All#{Name => Def} end, #{}, schema),
    Names = maps:keys(selected(Schema, Options)),
    Modes = maps:map(fun(Name, Def) -> local_mode(Name, Def, Files, Names) end, Schema),
    [must(dets:insert(schema, {schema, Name, held_here(Def, Modes)}), Scratch) || {Name, Def} <- maps:to_list(Schema)],
    must(dets:close(schema), Scratch),
    [rewrite_log(filename:join(Scratch, Log), Modes) || Log <- ["PREVIOUS.LOG", "LATEST.LOG"], lists:member(Log, Files)],
    [check_dets(Source, Name) || Name <- Names, map_get(Name, Modes) =:= disc_only_copies],
    length(setting(disc_copies, map_get(schema, Schema))) > 1 andalso
        say("warning: the node was in a cluster; other nodes may have later writes, or know of undecided transactions", []),

    confine_mnesia(Scratch),
    must(mnesia:set_master_nodes([]), Source),
    must(mnesia:start(), Source),
    [refuse("table ~tp does not load; start the node, and take a backup with mnesia:backup/1", [Name])
     || Name <- Names, mnesia:table_info(Name, storage_type) =:= unknown orelse mnesia:force_load_table(Name) =/= yes],

    Backup = filename:join(Scratch, "backup"),
    {ok, Checkpoint, _} = mnesia:activate_checkpoint([{max, [schema | Names]}, {ram_overrides_dump, true}]),
    must(mnesia:backup_checkpoint(Checkpoint, Backup), Scratch),
    stopped = mnesia:stop(),
    {Backup, Schema}.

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
    is_unclosed(filename:join(Source, "LATEST.LOG")) andalso
        say("warning: the node still runs, or was not stopped cleanly, so its last writes may be missing", []),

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

-spec local_mode(atom(), proplists:proplist(), [string()], [atom()]) -> atom().
local_mode(schema, _, _, _) -> disc_copies;
local_mode(Name, Def, Files, Wanted) ->
    Present = [Suffix || Suffix <- [".DAT", ".DCD"], lists:member(atom_to_list(Name) ++ Suffix, Files)],
    case {Present, copy_mode(Def), lists:member(Name, Wanted)} of
        {_, "ram", _} -> ram_copies;
        {[".DAT"], _, _} -> disc_only_copies;
        {[".DCD"], _, _} -> disc_copies;
        {_, _, false} -> ram_copies;
        _ -> refuse("this directory lacks the records of table ~tp; export a file of mnesia:backup/1 or another "
                    "node's directory, or choose other tables with --table", [Name])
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
-spec check_dets(string(), atom()) -> ok.
check_dets(Source, Table) ->
    Path = filename:join(Source, atom_to_list(Table) ++ ".DAT"),
    Opened = [dets:open_file(Path, [{file, Path}, {keypos, 2}, {type, Kind}, {access, read}, {repair, false}]) || Kind <- [set, bag]],
    IsWhole = lists:member({ok, Path}, Opened) andalso dets:foldl(fun(_, Count) -> Count + 1 end, 0, Path) =:= dets:info(Path, size),
    %% A node that halts right after mnesia:stop/0 may leave the file open.
    IsUnclosed = is_unclosed(Path) orelse is_unclosed(filename:join(Source, "LATEST.LOG")),
    case {IsWhole, IsUnclosed} of
        {true, _} -> ok;
        {false, true} -> say("warning: table ~tp needs a repair, which may drop records; check their number", [Table]);
        {false, false} -> refuse("~ts is damaged or cut short; export an intact copy", [Path])
    end.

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

%% A backup that was taken during writes corrects its records by deletions, each followed by the key's valid records.
-spec survey(tuple(), pos_integer(), schema()) -> schema().
survey({schema, Name, [{_, _} | _] = Def}, _, Schema) -> Schema#{Name => Def};
survey({schema, Name}, _, Schema) -> maps:remove(Name, Schema);
survey({_Table, _Key} = Deletion, Position, Schema) ->
    must(dets:insert(deletions, {Deletion, Position}), "the list of deletions"),
    Schema;
survey(_, _, Schema) -> Schema.

-spec fold_records(string(), tables(), fun((tuple(), pos_integer(), State) -> State), State) -> State.
fold_records(Path, Tables, Step, Start) ->
    HasDeletions = dets:info(deletions, size) > 0,
    fold_backup(Path, fun(Item, Position, State) ->
        IsRecord = tuple_size(Item) > 2 andalso is_map_key(element(1, Item), Tables),
        case IsRecord andalso not (HasDeletions andalso is_deleted_later(Item, Position)) of
            true -> Step(Item, Position, State);
            false -> State
        end
    end, Start).

-spec is_deleted_later(tuple(), pos_integer()) -> boolean().
is_deleted_later(Record, Position) ->
    lists:any(fun({_, At}) -> At > Position end, dets:lookup(deletions, {element(1, Record), element(2, Record)})).

%% Types

-spec new_table(atom(), proplists:proplist(), options()) -> #table{}.
new_table(Table, Def, Options) ->
    [Key | _] = Names = setting(attributes, Def),
    has_option("--skip-field", Table, Key, Options) andalso refuse("the key of ~tp cannot be skipped", [Table]),
    Fields = [#field{name = Name, place = Place, strict = Name =:= Key orelse kind(Def) =:= "bag",
                     type = case has_option("--as-bytes", Table, Name, Options) of true -> term; false -> none end,
                     as_list = has_option("--as-list", Table, Name, Options),
                     missing = list_to_atom(proplists:get_value("--missing", Options, "undefined"))}
              || {Place, Name} <- lists:enumerate(2, Names), not has_option("--skip-field", Table, Name, Options)],
    #table{name = Table, def = Def, fields = Fields}.

-spec infer(tuple(), pos_integer(), tables()) -> tables().
infer(Record, Position, Tables) ->
    #table{name = Name, def = Def, fields = Fields, records = Count} = Table = map_get(element(1, Record), Tables),
    tuple_size(Record) =:= length(setting(attributes, Def)) + 1 orelse
        refuse("table ~tp, key ~0tP: the record does not have the table's attributes; finish the table's "
               "transformation first", [Name, element(2, Record), 20]),
    Widened = [widened(Field, Record) || Field <- Fields],
    Tables#{Name := Table#table{fields = Widened, records = Count + 1, last_position = Position}}.

-spec widened(#field{}, tuple()) -> #field{}.
widened(#field{type = term} = Field, _) -> Field;
widened(#field{name = Name, place = Place, type = Type} = Field, Record) ->
    try Field#field{type = join(Type, type_of(element(Place, Record), Field), Field#field.strict)}
    catch {unfit, Why} ->
        Choices = [[Option, " ", field_name(element(1, Record), Name)] || Option <- ["--as-bytes" | ["--skip-field" || Place > 2]]],
        refuse("table ~tp, key ~0tP, field ~tp: ~0tP ~ts; give ~ts",
               [element(1, Record), element(2, Record), 20, Name, element(Place, Record), 20, Why, lists:join(" or ", Choices)])
    end.

-spec type_of(term(), #field{}) -> type().
type_of(Missing, #field{missing = Missing}) -> {optional, none};
type_of(Term, _) when is_boolean(Term) -> bool;
type_of(Term, _) when is_atom(Term) -> {text, [atom]};
type_of(Term, _) when is_integer(Term) -> int_type(Term, Term);
type_of(Term, _) when is_float(Term) -> float;
type_of(Term, _) when is_binary(Term) ->
    case unicode:characters_to_binary(Term) of Term -> {text, [binary]}; _ -> bytes end;
type_of(Term, Field) when length(Term) >= 0 ->
    case Term =/= [] andalso not Field#field.as_list andalso io_lib:printable_unicode_list(Term) of
        true -> {text, [chars]};
        false -> {list, type_of_all(Term, Field)}
    end;
type_of(Term, Field) when tuple_size(Term) > 0, tuple_size(Term) =< 12 ->
    {tuple, [type_of(Item, Field) || Item <- tuple_to_list(Term)]};
type_of(Term, Field) when is_map(Term) ->
    case type_of_all(maps:keys(Term), Field#field{strict = true}) of
        Key when Key =:= none; element(1, Key) =:= text; element(1, Key) =:= int -> {map, Key, type_of_all(maps:values(Term), Field)};
        _ -> throw({unfit, "has map keys that are neither text nor integers"})
    end;
type_of(_, _) -> throw({unfit, "has no faithful form outside of Erlang"}).

-spec type_of_all([term()], #field{}) -> type().
type_of_all(Terms, Field) ->
    lists:foldl(fun(Term, Type) -> join(Type, type_of(Term, Field), Field#field.strict) end, none, Terms).

-spec int_type(integer(), integer()) -> type().
int_type(Min, Max) when Min >= 0, Max < 1 bsl 128; Min >= -1 bsl 127, Max < 1 bsl 127 -> {int, Min, Max};
int_type(_, _) -> throw({unfit, "needs integers of more than 128 bits"}).

%% The type that holds the values of both types. Each pair stands once, with the lesser term first.
-spec join(type(), type(), Strict :: boolean()) -> type().
join(Type, Other, _) when Other =:= Type; Other =:= none -> Type;
join(none, Type, _) -> Type;
join(One, Other, Strict) when element(1, One) =:= optional; element(1, Other) =:= optional ->
    {optional, join(required(One), required(Other), Strict)};
join(One, Other, Strict) when One > Other -> join(Other, One, Strict);
join(bool, {text, [atom]} = Atoms, _) -> Atoms;
join(bool, {text, _} = Text, false) -> join({text, [atom]}, Text, false);
join(bytes, {text, [binary]}, _) -> bytes;
join(float, {int, Min, Max}, false) when Min >= -1 bsl 53, Max =< 1 bsl 53 -> float;
join({int, Min, Max}, {int, _, OtherMax}, _) -> int_type(Min, max(Max, OtherMax));
join({list, none}, {text, _} = Text, Strict) -> join({text, [chars]}, Text, Strict);
join({list, Item}, {text, [chars]}, Strict) -> {list, join(Item, {int, 0, 16#10ffff}, Strict)};
join({list, One}, {list, Other}, Strict) -> {list, join(One, Other, Strict)};
join({text, One}, {text, Other}, false) -> {text, lists:umerge(One, Other)};
join({text, _}, {text, _}, true) -> throw({unfit, "mixes atoms, binaries or strings, so two records could become equal"});
join({tuple, One}, {tuple, Other}, Strict) when length(One) =:= length(Other) ->
    {tuple, [join(Left, Right, Strict) || {Left, Right} <- lists:zip(One, Other)]};
join({map, Key, Value}, {map, OtherKey, OtherValue}, Strict) -> {map, join(Key, OtherKey, true), join(Value, OtherValue, Strict)};
join(One, Other, _) -> throw({unfit, ["makes the field mix ", type_name(logical, One), " with ", type_name(logical, Other)]}).

-spec required(type()) -> type().
required({optional, Type}) -> Type;
required(Type) -> Type.

%% A definition names each type twice: as its values are stored, and by their meaning.
-spec type_name(stored | logical | rust, type()) -> text().
type_name(Form, {text, _}) -> type_name(Form, none);
type_name(Form, term) -> type_name(Form, bytes);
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

%% Definitions

-spec with_columns(#table{}) -> #table{}.
with_columns(#table{name = Name, def = Def, fields = Fields} = Table) ->
    Table#table{columns = lists:flatmap(fun(#field{name = Field, place = Place, type = Type, missing = Missing}) ->
        Whole = #column{name = valid_name(Field, ""), path = [Place], type = Type, missing = Missing},
        Parts = elements(Whole),
        PartsMax = if Place =:= 2 -> 8; true -> 4 end,
        case {lists:member(Place, [2 | index_places(Def)]), length(Parts) =< PartsMax andalso lists:all(fun has_order/1, Parts)} of
            {true, true} -> Parts;
            {true, false} when Place =:= 2 ->
                refuse("table ~tp: a key cannot be of type ~s; give --as-bytes ~ts", [Name, type_name(logical, Type), field_name(Name, Field)]);
            _ -> [Whole]
        end
    end, Fields)}.

-spec elements(#column{}) -> [#column{}].
elements(#column{name = Name, path = Path, type = {tuple, Types}} = Column) ->
    lists:append([elements(Column#column{name = <<Name/binary, "_", (integer_to_binary(Place))/binary>>, path = Path ++ [Place], type = Type})
                  || {Place, Type} <- lists:enumerate(Types)]);
elements(Column) -> [Column].

-spec has_order(#column{}) -> boolean().
has_order(#column{type = Type}) -> is_atom(required(Type)) orelse lists:member(element(1, required(Type)), [int, text]).

-spec index_places(proplists:proplist()) -> [term()].
index_places(Def) -> [case Index of {Place, _Kind} -> Place; Place -> Place end || Index <- setting(index, Def)].

-spec ordered_columns(term(), #table{}) -> [binary()].
ordered_columns(Place, #table{columns = Columns}) ->
    [Name || #column{name = Name, path = [First | _]} = Column <- Columns, First =:= Place, has_order(Column)].

-spec indexes(#table{}) -> [{binary(), [binary()]}].
indexes(#table{def = Def, fields = Fields} = Table) ->
    [{valid_name(Name, ""), Columns} || #field{name = Name, place = Place} <- Fields, lists:member(Place, index_places(Def)),
                                        [_ | _] = Columns <- [ordered_columns(Place, Table)]].

-spec kind(proplists:proplist()) -> string().
kind(Def) -> case setting(type, Def) of ordered_set -> "ordered-set"; bag -> "bag"; _ -> "set" end.

%% A table in none of Mnesia's own modes has a storage backend.
-spec copy_mode(proplists:proplist()) -> string().
copy_mode(Def) ->
    Modes = [{disc_copies, "disc"}, {disc_only_copies, "disc-only"}, {ram_copies, "ram"}],
    hd([Mode || {Key, Mode} <- Modes, setting(Key, Def) =/= []] ++ ["disc-only"]).

-spec definition(#table{}) -> text().
definition(#table{name = Name, def = Def, columns = Columns} = Table) ->
    [Stored, Logical] = [array([object([{"name", string(Column)}, {"type", string(type_name(Form, Type))}])
                                || #column{name = Column, type = Type} <- Columns]) || Form <- [stored, logical]],
    Indexes = [object([{"name", string(Index)}, {"unique", "false"},
                       case Over of [One] -> {"field", string(One)}; _ -> {"fields", array(lists:map(fun string/1, Over))} end])
               || {Index, Over} <- indexes(Table)],
    Options = [{"owned", "false"}, {"local_content", "false"}, {"load_order", "0"},
               {"read_only", atom_to_list(setting(access_mode, Def) =:= read_only)}],
    object([{"name", string(valid_name(Name, ".-"))}, {"kind", string(kind(Def))}, {"copy", string(copy_mode(Def))},
            {"shape", object([{"version", "1"}, {"fields", Stored}])},
            {"key", array(lists:map(fun string/1, ordered_columns(2, Table)))},
            {"indexes", array(Indexes)}, {"options", object(Options)},
            {"layout", object([{"version", "1"}, {"oldest", "1"}, {"fields", Logical}])}]).

-spec report(#table{}) -> ok.
report(#table{name = Name, def = Def, columns = Columns, records = Records} = Table) ->
    Warnings = ["it has no records, so its fields become strings" || Records =:= 0]
        ++ ["a ram table is empty or outdated, except in a backup with ram_overrides_dump" || copy_mode(Def) =:= "ram"]
        ++ ["its local content becomes a replicated table" || setting(local_content, Def) =:= true]
        ++ [io_lib:format("the index at position ~tp is left out", [Place]) || Place <- index_places(Def), ordered_columns(Place, Table) =:= []]
        ++ [["field ", Column, Doubt] || #column{name = Column, type = Type} <- Columns, Doubt <- lists:usort(doubts(Type))],
    say("table ~tp: ~b records", [Name, Records]),
    [say("warning: table ~tp: ~ts", [Name, Warning]) || Warning <- Warnings],

    io:format("#[derive(Record, Serialize, Deserialize)]\n#[record(table = \"~s\", kind = \"~s\", copy = \"~s\"~s)]\n",
              [valid_name(Name, ".-"), kind(Def), copy_mode(Def), [", read_only" || setting(access_mode, Def) =:= read_only]]),
    [io:format("#[record(index(name = \"~s\", fields(~s)))]\n", [Index, lists:join(", ", Over)]) || {Index, Over} <- indexes(Table), Over =/= [Index]],
    io:format("struct ~s {\n~s}\n\n", [[string:titlecase(Word) || Word <- string:lexemes(valid_name(Name, ""), "_")],
                                       [rust_field(Column, Table) || Column <- Columns]]).

-spec doubts(type()) -> [string()].
doubts({text, Kinds}) ->
    [" has lists that are taken for text; if they are numbers, such as ids or bytes of UTF-8, give --as-list" || lists:member(chars, Kinds)]
        ++ [" mixes atoms, binaries or strings, which all become text; for nil, give --missing nil" || length(Kinds) > 1];
doubts({tuple, Types}) -> lists:flatmap(fun doubts/1, Types);
doubts({map, Key, Value}) -> doubts(Key) ++ doubts(Value);
doubts({_, Type}) -> doubts(Type);
doubts(_) -> [].

-spec rust_field(#column{}, #table{}) -> text().
rust_field(#column{name = Name, path = [Place | _], type = Type}, Table) ->
    [["    #[key]\n" || Place =:= 2], ["    #[index]\n" || lists:member({Name, [Name]}, indexes(Table))],
     "    ", ["r#" || lists:member(binary_to_list(Name), string:lexemes(?RUST_KEYWORDS, " "))], Name, ": ", type_name(rust, Type), ",\n"].

%% Writing

-spec write_dump(string(), string(), tables(), [#table{}]) -> non_neg_integer().
write_dump(Path, Backup, Tables, Ordered) ->
    File = must(file:open(Path, [write, raw, delayed_write]), Path),
    must(file:change_mode(Path, 8#600), Path),
    write_line(File, "dump", object([{"format", "2"}, {"cluster", string("mnesia")}, {"node", string("mnesia@export")}, {"log_index", "0"},
                                     {"created_unix_ms", integer_to_list(os:system_time(millisecond))},
                                     {"written_by", string("mnesia-export")}])),
    [write_line(File, "table", definition(Table)) || Table <- Ordered],

    Names = maps:map(fun(Name, _) -> string(valid_name(Name, ".-")) end, Tables),
    %% The records of a bag's key follow each other. Only a skipped field can make some of these records equal.
    {Count, _} = fold_records(Backup, Tables, fun(Record, _, {Written, LastKey}) ->
        Key = {Name, _} = {element(1, Record), element(2, Record)},
        #table{columns = Columns, fields = Fields} = map_get(Name, Tables),
        Json = iolist_to_binary(object([{Column#column.name, column_json(Column, Record)} || Column <- Columns])),
        case maps:get(Key, LastKey, #{}) of
            #{Json := _} -> {Written, LastKey};
            Seen ->
                write_line(File, "record", array([map_get(Name, Names), Json])),
                SkipsField = length(Fields) < tuple_size(Record) - 1,
                {Written + 1, if SkipsField -> #{Key => Seen#{Json => true}}; true -> #{} end}
        end
    end, {0, #{}}),

    write_line(File, "end", object([{"records", integer_to_list(Count)}])),
    must(file:sync(File), Path),
    must(file:close(File), Path),
    Count.

-spec write_line(file:io_device(), string(), text()) -> ok.
write_line(File, Kind, Json) -> must(file:write(File, [object([{Kind, Json}]), "\n"]), "the output").

-spec column_json(#column{}, tuple()) -> text().
column_json(#column{path = Path, type = Type, missing = Missing}, Record) -> json(Type, lists:foldl(fun erlang:element/2, Record, Path), Missing).

-spec json(type(), term(), Missing :: atom()) -> text().
json({optional, _}, Missing, Missing) -> "null";
json({optional, Type}, Term, Missing) -> json(Type, Term, Missing);
json(term, Term, Missing) -> json(bytes, term_to_binary(Term, [deterministic, {minor_version, 2}]), Missing);
json(bytes, Bytes, _) -> [$", base64:encode(Bytes), $"];
json(bool, Truth, _) -> atom_to_binary(Truth);
json(float, Number, _) -> float_to_binary(float(Number), [short]);
json({text, _}, Text, _) -> string(Text);
json({int, _, _} = Type, Number, _) -> case type_name(stored, Type) of "bytes" -> string(Number); _ -> integer_to_binary(Number) end;
json({list, Type}, Items, Missing) -> array([json(Type, Item, Missing) || Item <- Items]);
json({tuple, Types}, Tuple, Missing) -> array([json(Type, Item, Missing) || {Type, Item} <- lists:zip(Types, tuple_to_list(Tuple))]);
json({map, _, Type}, Map, Missing) -> object([{escaped(Key), json(Type, Value, Missing)} || {Key, Value} <- maps:to_list(Map)]).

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

%% Names and messages

-spec valid_name(atom(), FurtherCharacters :: string()) -> binary().
valid_name(Name, Further) ->
    Allowed = re:replace(atom_to_binary(Name), "[^A-Za-z0-9" ++ Further ++ "]", "_", [global, unicode]),
    re:replace(Allowed, "^(?![A-Za-z_])", "_", [{return, binary}]).

-spec field_name(atom(), atom()) -> string().
field_name(Table, Field) -> lists:concat([Table, ".", Field]).

-spec has_option(string(), atom(), atom(), options()) -> boolean().
has_option(Option, Table, Field, Options) -> lists:member({Option, field_name(Table, Field)}, Options).

-spec setting(atom(), proplists:proplist()) -> term().
setting(Key, Def) -> proplists:get_value(Key, Def, []).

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
refuse(Format, Values) -> throw({refused, io_lib:format(Format, Values)}).

-spec say(string(), [term()]) -> ok.
say(Format, Values) -> io:format(standard_error, Format ++ "\n", Values).

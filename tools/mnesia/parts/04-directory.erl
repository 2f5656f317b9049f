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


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


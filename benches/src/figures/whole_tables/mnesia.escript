#!/usr/bin/env escript
%%! +sbwt none +sbwtdcpu none +sbwtdio none -kernel logger_level emergency
%% Mnesia's side of `measure whole-tables`. The argument is the CSV file of the records, and all other files lie in the
%% working directory. Commands and replies are lines, as in benches/lines/src/line.rs. The script ends with its input.
-mode(compile).

-define(BACKUP, "account.backup").
-define(RECORDS_PER_TRANSACTION, 1000).

main([Csv]) ->
    ok = application:set_env(mnesia, dir, "tables"),
    ok = mnesia:create_schema([node()]),
    ok = mnesia:start(),
    Options = [{disc_copies, [node()]}, {attributes, [id, email, part, note, spare]}],
    {atomic, ok} = mnesia:create_table(account, Options),

    io:format("started address=~s~n", [node()]),
    loop(Csv).

loop(Csv) ->
    case io:get_line("") of
        Line when is_list(Line) ->
            [Verb | Fields] = string:lexemes(string:trim(Line), " "),
            Command = maps:from_list([list_to_tuple(string:split(Field, "=")) || Field <- Fields]),
            io:format("~s~n", [answer(Verb, Command#{csv => Csv})]),
            loop(Csv);
        _ ->
            halt(0)
    end.

%% Each command has a process of its own, so that no job collects the garbage of an earlier job.
answer(Verb, Command) ->
    {_, Monitor} = spawn_monitor(fun() -> exit({served, serve(Verb, Command)}) end),
    receive
        {'DOWN', Monitor, _, _, {served, ok}} -> "done";
        {'DOWN', Monitor, _, _, {served, Records}} when is_integer(Records) -> io_lib:format("done records=~w", [Records]);
        {'DOWN', Monitor, _, _, Reason} -> io_lib:format("failed ~0P", [Reason, 30])
    end.

serve("load", #{csv := Csv}) ->
    {ok, File} = file:open(Csv, [read, raw, binary, {read_ahead, 65536}]),
    {ok, _Header} = file:read_line(File),
    load(File);
serve("filter", #{"below" := Limit}) ->
    Match = {{account, '_', '_', '_', '_', '$1'}, [{'<', '$1', list_to_integer(Limit)}], [true]},
    length(mnesia:dirty_select(account, [Match]));
serve("backup", _) ->
    mnesia:backup(?BACKUP);
serve("restore", _) ->
    {atomic, [account]} = mnesia:restore(?BACKUP, [{default_op, recreate_tables}, {skip_tables, [schema]}]),
    ok;
serve("index", _) ->
    {atomic, ok} = mnesia:add_table_index(account, email),
    ok;
serve("transformation", _) ->
    Drop = fun({account, Id, Email, Part, Note, _Spare}) -> {account, Id, Email, Part, Note} end,
    {atomic, ok} = mnesia:transform_table(account, Drop, [id, email, part, note]),
    ok;
serve("deletion", _) ->
    %% The records have their last field only if no transformation has run.
    Head = setelement(4, setelement(2, mnesia:table_info(account, wild_pattern), '$1'), 1),
    Delete = fun(Id) -> mnesia:delete({account, Id}) end,
    with_table_lock(fun() -> lists:foreach(Delete, mnesia:select(account, [{Head, [], ['$1']}])) end);
serve("checkpoint", _) ->
    ok = mnesia:sync_log(),
    dumped = mnesia:dump_log(),
    ok;
serve("count", #{"after" := Job}) ->
    count(Job).

load(File) ->
    case read_records(File, ?RECORDS_PER_TRANSACTION) of
        [] ->
            ok;
        Records ->
            with_table_lock(fun() -> lists:foreach(fun mnesia:write/1, Records) end),
            load(File)
    end.

read_records(_, 0) ->
    [];
read_records(File, Wanted) ->
    case file:read_line(File) of
        {ok, Line} -> [record(Line) | read_records(File, Wanted - 1)];
        eof -> []
    end.

%% The texts are copied, because a part of a binary would keep the whole binary alive.
record(Line) ->
    [Id, Email, Part, Note, Spare] = binary:split(binary:part(Line, 0, byte_size(Line) - 1), <<",">>, [global]),
    {account, binary:copy(Id), binary:copy(Email), binary_to_integer(Part), binary:copy(Note), binary_to_integer(Spare)}.

%% One lock for the table is Mnesia's fastest way to change many records in a transaction.
with_table_lock(Change) ->
    {atomic, ok} = mnesia:transaction(fun() -> mnesia:write_lock_table(account), Change() end),
    ok.

count("backup") ->
    Count = fun(Item, Records) when element(1, Item) =:= account -> {[], Records + 1};
               (_, Records) -> {[], Records}
            end,
    {ok, Records} = mnesia:traverse_backup(?BACKUP, mnesia_backup, unused, read_only, Count, 0),
    Records;
%% Mnesia does not tell the size of an index, so one record is looked up.
count("index") ->
    [Record] = mnesia:dirty_read(account, mnesia:dirty_first(account)),
    true = lists:member(Record, mnesia:dirty_index_read(account, element(3, Record), email)),
    mnesia:table_info(account, size);
count("transformation") ->
    length(mnesia:dirty_select(account, [{{account, '_', '_', '_', '_'}, [], [true]}]));
count(_) ->
    mnesia:table_info(account, size).

%% Mnesia's checkpoints. After every 1,000 writes it dumps its log, which appends the changes to a file of each table.
%% When that file has a quarter of the table's size, the dump rewrites the whole table instead.
-module(compare_checkpoints).
-export([count/1, during/2, finish_dumps/0]).

-define(DEFAULT_LIMIT, 4).
%% Any changes are enough for a rewrite, so dumps append and rewrite in turns.
-define(REWRITING_LIMIT, 1000000).

%% How many dumps, or rewrites, this node has made since it was first asked. Mnesia has no counter for them.
count(#{"form" := "rewrite"}) -> calls({mnesia_log, ets2dcd, 2});
count(_) -> calls({mnesia_log, confirm_log_dump, 1}).

calls({Module, _, _} = Function) ->
    {module, _} = code:ensure_loaded(Module),
    case erlang:trace_info(Function, call_count) of
        {call_count, Count} when is_integer(Count) -> Count;
        _ -> 1 = erlang:trace_pattern(Function, true, [call_count]), 0
    end.

%% Runs Measure() while all nodes make the kind of checkpoint that the command names.
during(#{"form" := "rewrite"}, Measure) ->
    on_all_nodes(change_config, [dc_dump_limit, ?REWRITING_LIMIT]),
    try Measure() after on_all_nodes(change_config, [dc_dump_limit, ?DEFAULT_LIMIT]) end;
during(_, Measure) ->
    Measure().

%% An overloaded Mnesia falls behind with its dumps, which would then run in the turn of the next contender.
finish_dumps() ->
    on_all_nodes(dump_log, []).

on_all_nodes(Function, Arguments) ->
    [erpc:call(Node, mnesia, Function, Arguments) || Node <- mnesia:system_info(running_db_nodes)].

%% A Mnesia node with the broker's route tables as ram copies. It serves the commands of src/routes/node.rs.
-module(routes_node).
-export([main/0]).

-import(compare_node, [number/2, figures/1]).

-define(ROUTE_TABLES, [{route, bag}, {route_filter, ordered_set}, {subscription, ordered_set}]).
-define(TRIE_TABLES, [{trie_route, bag}, {trie_edge, set}, {trie_node, set}]).
-define(LOAD_STRIDE, 2654435761).
-define(LOOKUP_STRIDE, 1000000007).

main() ->
    ok = mnesia:start(),
    compare_node:main(fun serve/2).

serve("create", _) ->
    create(?ROUTE_TABLES),
    done;
serve("join", #{"peer" := Peer}) ->
    {ok, [_ | _]} = mnesia:change_config(extra_db_nodes, [list_to_atom(Peer)]),
    [{atomic, ok} = mnesia:add_table_copy(Table, node(), ram_copies) || {Table, _} <- ?ROUTE_TABLES],
    ok = mnesia:wait_for_tables([Table || {Table, _} <- ?ROUTE_TABLES], 120000),
    done;
serve("leave", _) ->
    [Peer | _] = mnesia:system_info(running_db_nodes) -- [node()],
    stopped = mnesia:stop(),
    remove_through(Peer),
    done;
%% It waits for the other nodes now and then, so that no backlog of messages counts as memory of the routes.
serve("load", #{"wildcard" := Wildcard} = Command) ->
    {First, Routes} = {number("first", Command), number("routes", Command)},
    Write = fun(Turn) ->
        ok = mnesia:dirty_write(routed(Turn * ?LOAD_STRIDE rem Routes, Wildcard)),
        Turn rem 1000 =:= 0 andalso flush()
    end,
    each(First, First + number("count", Command), Write),
    flush(),
    [garbage_collect(Process) || Process <- processes()],
    done;
serve("count", _) ->
    io_lib:format("counted routes=~w", [ets:info(route, size) + ets:info(route_filter, size)]);
serve("lookup", #{"way" := Name} = Command) ->
    {Way, Routes} = {list_to_atom(Name), number("routes", Command)},
    Slash = binary:compile_pattern(<<"/">>),
    published(Routes),
    Lookup = fun(Topics, Turn) -> [_] = routes_search:lookup(Way, Slash, element(Turn rem Routes + 1, Topics)) end,
    figures(compare_loop:counted(Command, fun(_) -> published(Routes) end, Lookup));
%% One filter below each site and line, so that the callers do not all wait for the lock of the root.
serve("create-trie", _) ->
    create(?TRIE_TABLES),
    each(0, 10000, fun(Device) -> mnesia:async_dirty(fun routes_trie:add/1, [filter(Device)]) end),
    flush(),
    done;
serve("subscribe", #{"way" := "trie"} = Command) ->
    subscribe(Command, fun(Filter) ->
        {atomic, ok} = mnesia:transaction(fun routes_trie:add/1, [Filter]),
        {atomic, ok} = mnesia:transaction(fun routes_trie:delete/1, [Filter])
    end);
serve("subscribe", #{"way" := "dirty"} = Command) ->
    subscribe(Command, fun(Filter) ->
        ok = mnesia:dirty_write({route_filter, key(Filter), []}),
        ok = mnesia:dirty_delete(route_filter, key(Filter))
    end).

create(Tables) ->
    Options = [
        {ram_copies, mnesia:system_info(running_db_nodes)},
        {storage_properties, [{ets, [{read_concurrency, true}]}]}
    ],
    [{atomic, ok} = mnesia:create_table(Table, [{type, Type} | Options]) || {Table, Type} <- Tables].

%% The others refuse until they have seen this node stop.
remove_through(Peer) ->
    case rpc:call(Peer, mnesia, del_table_copy, [schema, node()]) of
        {atomic, ok} -> ok;
        {aborted, _} -> timer:sleep(20), remove_through(Peer)
    end.

subscribe(Command, Change) ->
    Call = fun({Caller, Turn}) ->
        Place = Caller * ?LOOKUP_STRIDE + Turn * ?LOAD_STRIDE,
        Change(iolist_to_binary([site(Place), line(Place), <<"/guest">>, integer_to_binary(Caller), <<"/+">>])),
        {Caller, Turn + 1}
    end,
    Figures = compare_loop:timed(Command, fun(I) -> {number("first", Command) + I - 1, 1} end, Call),
    flush(),
    figures(Figures).

%% Returns when all nodes have the dirty writes of this one.
flush() ->
    ok = mnesia:sync_dirty(fun() -> mnesia:delete({route, none}) end).

%% A topic for each route. The garbage collector does not copy persistent terms.
published(Routes) ->
    case persistent_term:get(published, none) of
        none ->
            Topics = [topic(Turn * ?LOOKUP_STRIDE rem Routes) || Turn <- lists:seq(0, Routes - 1)],
            persistent_term:put(published, list_to_tuple(Topics)),
            published(Routes);
        Topics ->
            Topics
    end.

each(End, End, _) -> ok;
each(Turn, End, Do) -> Do(Turn), each(Turn + 1, End, Do).

%% The rest is as in src/routes/topics.rs.
routed(Device, "false") -> {route, topic(Device), node()};
routed(Device, "true") -> {route_filter, key(filter(Device)), []}.

key(Filter) -> {Filter, node(), none, none}.

topic(N) -> iolist_to_binary([site(N), line(N), device(N), <<"/state">>]).

filter(N) ->
    iolist_to_binary(
        case N div 10000 rem 4 of
            0 -> [site(N), line(N), device(N), <<"/+">>];
            1 -> [site(N), line(N), device(N), <<"/#">>];
            2 -> [site(N), <<"/+">>, device(N), <<"/state">>];
            3 -> [$+, line(N), device(N), <<"/state">>]
        end
    ).

site(N) -> [<<"site">>, integer_to_binary(N rem 100)].
line(N) -> [<<"/line">>, integer_to_binary(N div 100 rem 100)].
device(N) -> [<<"/device">>, integer_to_binary(N)].

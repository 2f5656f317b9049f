%% What the callers call.
-module(compare_calls).
-export([run/2]).

-import(compare_tables, [key/1, ordered_key/1, value/2]).
-import(compare_loop, [random/1, transaction/1]).

%% As many keys as in benches/lines/src/content.rs.
-define(KEYS, 262144).
-define(RANGE, 1000).
-define(MANY, 100).

run("write", Command) ->
    Records = records(Command),
    Figures = compare_loop:timed(Command, fun(_) -> 0 end, fun(Stamp) -> write(Records, Stamp), Stamp + 1 end),
    compare_checkpoints:finish_dumps(),
    Figures;
run("write-at-rate", Command) ->
    Records = records(Command),
    compare_checkpoints:during(Command, fun() ->
        compare_loop:at_rate(Command, fun(Stamp) -> write(Records, Stamp) end)
    end);
run("rmw", Command) ->
    Records = records(Command),
    compare_loop:timed(Command, fun(_) -> 0 end, fun(State) ->
        Key = key(random(Records)),
        {atomic, ok} = transaction(fun() ->
            [{item, _, <<First, Rest/binary>>}] = mnesia:read(item, Key, write),
            mnesia:write(item, {item, Key, <<(First + 1), Rest/binary>>}, write)
        end),
        State
    end);
run("read", Command) ->
    Keys = keys(Command, fun compare_tables:key/1),
    compare_loop:counted(Command, fun(_) -> ok end, fun(_, Turn) ->
        [_] = mnesia:dirty_read(item, element(Turn rem ?KEYS + 1, persistent_term:get(Keys)))
    end);
run("read-many", Command) ->
    Keys = keys(Command, fun compare_tables:key/1),
    compare_loop:counted(Command, fun(_) -> ok end, fun(_, Turn) ->
        read_many(persistent_term:get(Keys), Turn rem (?KEYS div ?MANY) * ?MANY, ?MANY)
    end);
run("read-beside-writer", Command) ->
    Keys = keys(Command, fun compare_tables:key/1),
    {_, Writer} = spawn_monitor(fun() -> run("write", Command) end),
    Figures = compare_loop:tail(Command, fun(Turn) ->
        [_] = mnesia:dirty_read(item, element(Turn rem ?KEYS + 1, persistent_term:get(Keys)))
    end),
    receive {'DOWN', Writer, _, _, Reason} -> normal = Reason end,
    Figures;
run("range", #{"form" := "prefix"} = Command) ->
    Groups = records(Command) div ?RANGE,
    compare_loop:counted(Command, fun(_) -> ok end, fun(_, _) ->
        Group = random(Groups),
        ?RANGE = length(mnesia:dirty_select(prefix_item, [{{prefix_item, {Group, '_'}, '_'}, [], ['$_']}]))
    end);
run("range", Command) ->
    Starts = records(Command) - ?RANGE,
    compare_loop:counted(Command, fun(_) -> ok end, fun(_, _) -> walk(ordered_key(random(Starts)), ?RANGE) end);
run("bag-insert", Command) ->
    Records = records(Command),
    compare_loop:timed(Command, fun(I) -> I end, fun(Next) ->
        Record = {bag_item, key(random(Records) div 10), value(Next rem 10, 0)},
        {atomic, ok} = transaction(fun() -> mnesia:write(bag_item, Record, write) end),
        Next + 1
    end);
run("bag-read", Command) ->
    Keys = keys(Command, fun(N) -> key(N div 10) end),
    compare_loop:counted(Command, fun(_) -> ok end, fun(_, Turn) ->
        10 = length(mnesia:dirty_read(bag_item, element(Turn rem ?KEYS + 1, persistent_term:get(Keys))))
    end);
run("index-read", Command) ->
    Groups = records(Command) div 10,
    compare_loop:counted(Command, fun(_) -> ok end, fun(_, _) ->
        10 = length(mnesia:dirty_index_read(indexed_item, random(Groups), group))
    end).

write(Records, Stamp) ->
    N = random(Records),
    {atomic, ok} = transaction(fun() -> mnesia:write(item, {item, key(N), value(N, Stamp)}, write) end).

read_many(_, _, 0) -> [];
read_many(Keys, First, Left) ->
    [Record] = mnesia:dirty_read(item, element(First + Left, Keys)),
    [Record | read_many(Keys, First, Left - 1)].

walk(_, 0) -> ok;
walk(Key, Left) ->
    [_] = mnesia:dirty_read(ordered_item, Key),
    walk(mnesia:dirty_next(ordered_item, Key), Left - 1).

records(Command) -> compare_node:number("records", Command).

%% Keys made beforehand, so that making them is not measured; where no caller copies or collects them.
keys(Command, Make) ->
    Records = records(Command),
    Keys = list_to_tuple([Make(random(Records)) || _ <- lists:seq(1, ?KEYS)]),
    persistent_term:put(keys, Keys),
    keys.

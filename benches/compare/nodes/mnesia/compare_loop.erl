%% Callers as in benches/lines: calls that are timed one by one, short ones that are counted, and calls at a fixed rate.
-module(compare_loop).
-export([timed/3, timed/4, tail/2, at_rate/2, counted/3, transaction/1, random/1]).

-define(WARM_UP_NS, 200000000).
-define(CHUNK, 64).

%% Callers call Call(State) -> State. {PerSecond, P50Micros, P99Micros, Restarts}
timed(Command, Init, Call) ->
    timed(Command, Init, Call, fun() -> mnesia:system_info(transaction_restarts) end).

timed(Command, Init, Call, CountRestarts) ->
    Length = length_ns(Command),
    Before = CountRestarts(),
    WarmUp = max(?WARM_UP_NS, list_to_integer(maps:get("warm-up-ms", Command, "0")) * 1000000),
    CountFrom = erlang:monotonic_time(nanosecond) + WarmUp,
    Until = CountFrom + Length,
    Nanos = lists:append(callers(Command, fun(I) ->
        note_syncs(Command),
        timed_until(Call, Init(I), CountFrom, Until, [])
    end)),
    Sorted = list_to_tuple(lists:sort(Nanos)),
    Restarts = CountRestarts() - Before,
    {length(Nanos) / (Length / 1.0e9), quantile(Sorted, 0.5), quantile(Sorted, 0.99), Restarts}.

%% One caller calls Call(Turn). The time within which 999 of 1,000 calls end is in the place of the median.
tail(Command, Call) ->
    CountFrom = erlang:monotonic_time(nanosecond) + ?WARM_UP_NS,
    Step = fun(Turn) -> Call(Turn), Turn + 1 end,
    [Nanos] = callers(Command, fun(_) -> timed_until(Step, 0, CountFrom, CountFrom + length_ns(Command), []) end),
    {0.0, quantile(list_to_tuple(lists:sort(Nanos)), 0.999), 0.0, 0}.

%% An open loop: a process of its own calls Call(Stamp) at its scheduled time, from which its latency counts.
%% The rate is that of the calls that ended within the run, and the p99.9 is in the place of the median.
at_rate(Command, Call) ->
    Length = length_ns(Command),
    %% Timers fire at whole milliseconds.
    Began = erlang:monotonic_time(millisecond) * 1000000,
    CountFrom = Began + ?WARM_UP_NS,
    Until = CountFrom + Length,
    Schedule = lists:seq(Began, Until - 1, 1000000000 div compare_node:number("rate", Command)),
    Me = self(),
    Start = fun(Due) ->
        sleep_until(Due),
        spawn(fun() ->
            note_syncs(Command),
            Ended = try Call(Due - Began) of _ -> erlang:monotonic_time(nanosecond) catch _:Why -> {failed, Why} end,
            Me ! {called, Due, Ended}
        end)
    end,
    %% A process of its own keeps the schedule, so that it never searches a mailbox full of answers.
    spawn_link(fun() -> lists:foreach(Start, Schedule) end),
    Calls = [receive {called, Due, Ended} -> {Due, Ended} end || _ <- Schedule],
    [error(Why) || {_, {failed, Why}} <- Calls],
    Nanos = [Ended - Due || {Due, Ended} <- Calls, Due >= CountFrom],
    EndedInTime = length([Due || {Due, Ended} <- Calls, Due >= CountFrom, Ended =< Until]),
    {EndedInTime / (Length / 1.0e9), quantile(list_to_tuple(lists:sort(Nanos)), 0.999), 0.0, 0}.

sleep_until(Due) ->
    case erlang:monotonic_time(nanosecond) < Due of
        true ->
            %% The conversion rounds down, and the timer must not be early.
            Timer = erlang:start_timer(-erlang:convert_time_unit(-Due, nanosecond, millisecond), self(), due, [{abs, true}]),
            receive {timeout, Timer, due} -> ok end;
        false ->
            ok
    end.

note_syncs(Command) ->
    put(syncs, maps:get("syncs", Command, "false") =:= "true").

%% A transaction of a timed caller. If its command asks for that, the log is synced, unless Fun says that it has written nothing.
transaction(Fun) ->
    Outcome = mnesia:transaction(Fun),
    case {get(syncs), Outcome} of
        {true, {atomic, Result}} when Result =/= false, Result =/= none -> ok = mnesia:sync_log();
        _ -> ok
    end,
    Outcome.

timed_until(Call, State, CountFrom, Until, Nanos) ->
    Began = erlang:monotonic_time(nanosecond),
    if
        Began >= Until ->
            Nanos;
        true ->
            Next = Call(State),
            Ended = erlang:monotonic_time(nanosecond),
            Counts = Ended >= CountFrom andalso Ended =< Until,
            timed_until(Call, Next, CountFrom, Until, if Counts -> [Ended - Began | Nanos]; true -> Nanos end)
    end.

%% Callers call Call(Turn); turns count up.
counted(Command, Init, Call) ->
    Length = length_ns(Command),
    Rates = callers(Command, fun(I) ->
        State = Init(I),
        Turn = count_until(Call, State, erlang:monotonic_time(nanosecond) + ?WARM_UP_NS, 0),
        Began = erlang:monotonic_time(nanosecond),
        Turns = count_until(Call, State, Began + Length, Turn) - Turn,
        Turns / ((erlang:monotonic_time(nanosecond) - Began) / 1.0e9)
    end),
    {float(lists:sum(Rates)), 0.0, 0.0, 0}.

count_until(Call, State, Until, Turn) ->
    chunk(?CHUNK, Call, State, Turn),
    case erlang:monotonic_time(nanosecond) >= Until of
        true -> Turn + ?CHUNK;
        false -> count_until(Call, State, Until, Turn + ?CHUNK)
    end.

chunk(0, _, _, _) -> ok;
chunk(Left, Call, State, Turn) ->
    Call(State, Turn),
    chunk(Left - 1, Call, State, Turn + 1).

callers(Command, Run) ->
    Me = self(),
    Pids = [spawn_link(fun() -> Me ! {self(), Run(I)} end) || I <- lists:seq(1, compare_node:number("callers", Command))],
    [receive {Pid, Result} -> Result end || Pid <- Pids].

length_ns(#{"seconds" := Text}) ->
    Seconds = try list_to_float(Text) catch error:badarg -> float(list_to_integer(Text)) end,
    round(Seconds * 1.0e9).

quantile({}, _) -> 0.0;
quantile(Sorted, Q) -> element(max(1, round(tuple_size(Sorted) * Q)), Sorted) / 1000.0.

%% A random number below N.
random(N) -> rand:uniform(N) - 1.

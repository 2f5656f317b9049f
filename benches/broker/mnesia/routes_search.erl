%% The broker's look-up (store/routes.rs, and `search` in mqtt/topic.rs) with the same seeks on Mnesia's tables.
-module(routes_search).
-export([lookup/3]).

-define(END, '$end_of_table').

%% No key lies between `sought` and `next`, so a path between them needs no further seek.
-record(search, {way, table, sought = <<>>, next, found}).

%% Way is `dirty` for Mnesia's functions, or `ets` to go past them.
lookup(Way, Slash, Topic) ->
    Filters = matching(Way, route_filter, Slash, Topic, read(Way, route, Topic)),
    matching(Way, subscription, Slash, Topic, Filters).

matching(Way, Table, Slash, Topic, Found) ->
    case first(Way, Table) of
        ?END ->
            Found;
        First ->
            Search = #search{way = Way, table = Table, next = First, found = Found},
            Words = binary:split(Topic, Slash, [global]),
            case Topic of
                <<$$, _/binary>> -> (level(<<>>, hd(Words), tl(Words), Search))#search.found;
                _ -> (descend(<<>>, Words, Search))#search.found
            end
    end.

descend(Path, Words, Before) ->
    Size = byte_size(Path),
    case seek(Path, Before) of
        #search{next = {<<Path:Size/binary, _/binary>>, _, _, _}} = Search ->
            branches(Path, Words, collect(<<Path:Size/binary, $#>>, Search));
        Search ->
            Search
    end.

branches(_, [], Search) -> Search;
branches(Path, [Word | Rest], Search) -> level(Path, Word, Rest, level(Path, <<$+>>, Rest, Search)).

%% With an explicit size the new binary lies on the heap, and gets no room to grow.
level(Path, Word, Rest, Before) ->
    Size = byte_size(Path),
    Search =
        case Rest of
            [] -> collect(<<Path:Size/binary, Word/binary>>, Before);
            _ -> Before
        end,
    descend(<<Path:Size/binary, Word/binary, $/>>, Rest, Search).

%% The key is the whole route, so no record is read.
collect(Pattern, Before) ->
    case seek(Pattern, Before) of
        #search{way = Way, table = Table, next = {Pattern, _, _, _} = Key, found = Found} = Search ->
            collect(Pattern, Search#search{sought = Pattern, next = next(Way, Table, Key), found = [Key | Found]});
        Search ->
            Search
    end.

%% Numbers sort before the names of nodes.
seek(Path, #search{way = Way, table = Table, sought = Sought, next = Next} = Search) when
    Path < Sought; element(1, Next) < Path
->
    Search#search{sought = Path, next = next(Way, Table, {Path, 0, 0, 0})};
seek(_, Search) ->
    Search.

read(dirty, Table, Key) -> mnesia:dirty_read(Table, Key);
read(ets, Table, Key) -> ets:lookup(Table, Key).

first(dirty, Table) -> mnesia:dirty_first(Table);
first(ets, Table) -> ets:first(Table).

next(dirty, Table, Key) -> mnesia:dirty_next(Table, Key);
next(ets, Table, Key) -> ets:next(Table, Key).

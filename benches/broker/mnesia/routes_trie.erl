%% Routes in the design of emqttd 1.x: a bag of routes and a trie of their filters, changed in one transaction.
%%
%%   {trie_route, Filter, Node}   {trie_edge, {Path, Word}, ChildPath}   {trie_node, Path, {Edges, Filter | none}}
%%
%% A path is its words in reverse. A change goes up from the leaf only as far as it must, so it rarely locks the root.
-module(routes_trie).
-export([add/1, delete/1]).

add(Filter) ->
    mnesia:wread({trie_route, Filter}) =:= [] andalso change(path(Filter), fun({Edges, _}) -> {Edges, Filter} end),
    mnesia:write({trie_route, Filter, node()}).

delete(Filter) ->
    Route = {trie_route, Filter, node()},
    mnesia:wread({trie_route, Filter}) =:= [Route] andalso change(path(Filter), fun({Edges, _}) -> {Edges, none} end),
    mnesia:delete_object(Route).

change(Path, Change) ->
    case [Change(Content) || {_, _, Content} <- mnesia:wread({trie_node, Path})] of
        [] ->
            mnesia:write({trie_node, Path, Change({0, none})}),
            attach(Path);
        [{0, none}] ->
            mnesia:delete({trie_node, Path}),
            detach(Path);
        [Changed] ->
            mnesia:write({trie_node, Path, Changed})
    end.

attach([]) ->
    ok;
attach([Word | Parent] = Path) ->
    mnesia:write({trie_edge, {Parent, Word}, Path}),
    change(Parent, fun({Edges, Filter}) -> {Edges + 1, Filter} end).

detach([]) ->
    ok;
detach([Word | Parent]) ->
    mnesia:delete({trie_edge, {Parent, Word}}),
    change(Parent, fun({Edges, Filter}) -> {Edges - 1, Filter} end).

path(Filter) -> lists:reverse(binary:split(Filter, <<"/">>, [global])).

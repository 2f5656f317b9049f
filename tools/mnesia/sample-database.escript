#!/usr/bin/env escript
%%! -sname shop@localhost -start_epmd false -dist_listen false -setcookie test -mnesia dir db
%% Leaves the directory `db' of a stopped node with so many accounts, and `busy.bup', a backup that was taken during writes.
-mode(compile).

main([Accounts]) ->
    ok = mnesia:create_schema([node()]),
    ok = mnesia:start(),
    create(account, disc_copies, set, [id, name, city, type, home, avatar], [type]),
    create(score, disc_copies, ordered_set, [place, points, tags, limits], []),
    create(route, disc_only_copies, bag, [topic, target, owner], [target]),
    create(cache, ram_copies, set, [key, value], []),

    [mnesia:dirty_write(account(Id)) || Id <- lists:seq(1, list_to_integer(Accounts))],
    mnesia:dirty_write({score, {<<"eu">>, -1}, 1, [65, 66], #{}}),
    mnesia:dirty_write({score, {<<"eu">>, 2}, 0.1, [1], #{daily => 1 bsl 100}}),
    [mnesia:dirty_write({route, "a/#", {Node, true}, Owner}) || Node <- [n1, n2], Owner <- [self(), whereis(init)]],

    {ok, Checkpoint, _} = mnesia:activate_checkpoint([{max, mnesia:system_info(tables)}]),
    mnesia:dirty_delete({account, 1}),
    mnesia:dirty_write(setelement(3, account(2), self())),
    mnesia:dirty_write(account(0)),
    ok = mnesia:backup_checkpoint(Checkpoint, "busy.bup"),

    mnesia:dirty_delete({account, 0}),
    [mnesia:dirty_write(account(Id)) || Id <- [1, 2]],
    %% Mnesia's stop does not wait until this file is closed.
    ok = dets:sync(route),
    stopped = mnesia:stop().

create(Name, Mode, Kind, Attributes, Indexes) ->
    {atomic, ok} = mnesia:create_table(Name, [{Mode, [node()]}, {type, Kind}, {attributes, Attributes}, {index, Indexes}]).

account(Id) when Id rem 2 =:= 0 -> {account, Id, <<"Zoë \"\\\n"/utf8>>, "Łódź", admin, {Id, undefined}, <<255, 0>>};
account(Id) -> {account, Id, <<>>, "", guest, undefined, <<"a">>}.

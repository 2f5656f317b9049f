%% The names of tables and fields in the store

-define(NAME_BYTES_MAX, 128).

-spec valid_names([atom()], FurtherCharacters :: string()) -> [binary()].
valid_names(Names, Further) ->
    distinct([{Valid, Valid =:= atom_to_binary(Name)} || Name <- Names, Valid <- [valid_name(Name, Further)]]).

-spec valid_name(atom(), FurtherCharacters :: string()) -> binary().
valid_name(Name, Further) ->
    Allowed = re:replace(atom_to_binary(Name), "[^A-Za-z0-9" ++ Further ++ "]", "_", [global, unicode]),
    re:replace(Allowed, "^(?![A-Za-z_])", "_", [{return, binary}]).

%% Numbers the names that would be equal, and keeps the order. The original names choose first, so that no derived name displaces them.
-spec distinct([{binary(), IsOriginal :: boolean()}]) -> [binary()].
distinct(Names) ->
    ByRank = lists:sort([{not IsOriginal, Place, Name} || {Place, {Name, IsOriginal}} <- lists:enumerate(Names)]),
    Places = lists:foldl(fun({_, Place, Name}, Taken) -> Taken#{free_name(Name, 1, Taken) => Place} end, #{}, ByRank),
    [Name || {Name, _} <- lists:keysort(2, maps:to_list(Places))].

-spec free_name(binary(), pos_integer(), #{binary() => pos_integer()}) -> binary().
free_name(Wanted, Number, Taken) ->
    Suffix = if Number =:= 1 -> <<>>; true -> integer_to_binary(Number) end,
    Name = <<(string:slice(Wanted, 0, ?NAME_BYTES_MAX - byte_size(Suffix)))/binary, Suffix/binary>>,
    case is_map_key(Name, Taken) of true -> free_name(Wanted, Number + 1, Taken); false -> Name end.


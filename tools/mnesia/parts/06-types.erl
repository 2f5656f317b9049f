%% The type of a term, and of several terms. What fits no type throws `{unfit, Why}'.

-define(TUPLE_SIZE_MAX, 12).

-spec type_of(term(), #field{}) -> type().
type_of(Missing, #field{missing = Missing}) -> {optional, none};
type_of(Term, _) when is_boolean(Term) -> bool;
type_of(Term, _) when is_atom(Term) -> {text, [atom]};
type_of(Term, _) when is_integer(Term) -> int_type(Term, Term);
type_of(Term, _) when is_float(Term) -> float;
type_of(Term, _) when is_binary(Term) -> case is_utf8(Term) of true -> {text, [binary]}; false -> bytes end;
type_of(Term, Field) when length(Term) >= 0 ->
    case is_text(Term, Field#field.text_lists) of
        true -> {text, [chars]};
        false -> {list, common_type(Term, "items of a list", Field)}
    end;
type_of(Term, Field) when tuple_size(Term) > 0, tuple_size(Term) =< ?TUPLE_SIZE_MAX ->
    {tuple, [type_of(Item, Field) || Item <- tuple_to_list(Term)]};
type_of(Term, Field) when is_map(Term) ->
    case common_type(maps:keys(Term), "keys of a map", Field#field{strict = true}) of
        Key when Key =:= none; element(1, Key) =:= text; element(1, Key) =:= int ->
            {map, Key, common_type(maps:values(Term), "values of a map or a struct", Field)};
        _ -> throw({unfit, "has map keys that are neither text nor integers"})
    end;
type_of(Term, _) when is_tuple(Term) -> throw({unfit, text("has a tuple of ~b elements", [tuple_size(Term)])});
type_of(Term, _) when is_list(Term) -> throw({unfit, "has an improper list"});
type_of(_, _) -> throw({unfit, "has a term that only Erlang knows"}).

-spec common_type([term()], What :: string(), #field{}) -> type().
common_type(Terms, What, Field) ->
    lists:foldl(fun(Term, Common) ->
        Type = type_of(Term, Field),
        try join(Common, Type, Field#field.strict) catch {unfit, _} -> throw({unfit, ["has several types among the ", What]}) end
    end, none, Terms).

-spec int_type(integer(), integer()) -> type().
int_type(Min, Max) when Min >= 0, Max < 1 bsl 128; Min >= -1 bsl 127, Max < 1 bsl 127 -> {int, Min, Max};
int_type(_, _) -> throw({unfit, "needs integers of more than 128 bits"}).

-spec is_utf8(term()) -> boolean().
is_utf8(Term) -> is_binary(Term) andalso unicode:characters_to_binary(Term) =:= Term.

-spec is_text(maybe_improper_list(), text_lists()) -> boolean().
is_text(List, TextLists) when List =:= []; TextLists =:= none -> false;
is_text(List, printable) -> io_lib:printable_unicode_list(List);
is_text(List, utf8) -> has_only_integers_below(256, List) andalso io_lib:printable_unicode_list(unicode:characters_to_list(list_to_binary(List)));
is_text(List, code_points) -> has_only_integers_below(16#110000, List) andalso is_binary(unicode:characters_to_binary(List)).

-spec has_only_integers_below(pos_integer(), term()) -> boolean().
has_only_integers_below(Limit, [Item | Rest]) when is_integer(Item), Item >= 0, Item < Limit -> has_only_integers_below(Limit, Rest);
has_only_integers_below(_, Rest) -> Rest =:= [].

%% The type that holds the values of both types. Each pair stands once, with the lesser term first.
-spec join(type(), type(), Strict :: boolean()) -> type().
join(Type, Other, _) when Other =:= Type; Other =:= none -> Type;
join(none, Type, _) -> Type;
join(One, Other, Strict) when element(1, One) =:= optional; element(1, Other) =:= optional ->
    {optional, join(required(One), required(Other), Strict)};
join(One, Other, Strict) when One > Other -> join(Other, One, Strict);
join(bool, {text, _} = Text, Strict) -> join({text, [atom, bool]}, Text, Strict);
join(bytes, {text, [binary]}, _) -> bytes;
join(float, number, _) -> number;
join(Float, {int, Min, Max}, false) when (Float =:= float orelse Float =:= number), Min >= -1 bsl 53, Max =< 1 bsl 53 -> number;
join({int, Min, Max}, {int, _, OtherMax}, _) -> int_type(Min, max(Max, OtherMax));
join({list, none}, {text, _} = Text, Strict) -> join({text, [chars]}, Text, Strict);
join({list, Item}, {text, [chars]}, Strict) -> {list, join(Item, {int, 0, 16#10ffff}, Strict)};
join({list, One}, {list, Other}, Strict) -> {list, join(One, Other, Strict)};
join({text, One}, {text, Other}, Strict) ->
    Kinds = lists:umerge(One, Other),
    Strict andalso length(Kinds -- [bool]) > 1 andalso throw({unfit, "mixes atoms, binaries or strings, so two records could become equal"}),
    {text, Kinds};
join({tuple, One}, {tuple, Other}, Strict) when length(One) =:= length(Other) ->
    {tuple, [join(Left, Right, Strict) || {Left, Right} <- lists:zip(One, Other)]};
join({map, Key, Value}, {map, OtherKey, OtherValue}, Strict) -> {map, join(Key, OtherKey, true), join(Value, OtherValue, Strict)};
join(One, Other, _) -> throw({unfit, ["mixes ", type_name(logical, One), " with ", type_name(logical, Other)]}).

-spec required(type()) -> type().
required({optional, Type}) -> Type;
required(Type) -> Type.

%% The type and all types inside it.
-spec parts(type()) -> [type()].
parts(Type) -> [Type | lists:flatmap(fun parts/1, inner_types(Type))].

-spec inner_types(type()) -> [type()].
inner_types({tuple, Types}) -> Types;
inner_types({map, Key, Value}) -> [Key, Value];
inner_types({Kind, Type}) when Kind =:= optional; Kind =:= list -> [Type];
inner_types(_) -> [].

%% Replaces the parts of a type that a test picks. The keys of a map stay.
-spec replaced(fun((type()) -> boolean()), type(), type()) -> type().
replaced(IsPicked, New, Type) ->
    case {IsPicked(Type), Type} of
        {true, _} -> New;
        {_, {tuple, Types}} -> {tuple, [replaced(IsPicked, New, Inner) || Inner <- Types]};
        {_, {map, Key, Value}} -> {map, Key, replaced(IsPicked, New, Value)};
        {_, {Kind, Inner}} when Kind =:= optional; Kind =:= list -> {Kind, replaced(IsPicked, New, Inner)};
        _ -> Type
    end.

%% The store's limits: a type nests 16 levels deep, and each of its parts 8 levels as it is stored.
-spec is_shallow(type()) -> boolean().
is_shallow(Type) -> depth(Type) =< 16 andalso lists:all(fun(Part) -> stored_depth(Part) =< 8 end, parts(Type)).

-spec depth(type()) -> pos_integer().
depth(Type) -> 1 + lists:max([0 | lists:map(fun depth/1, inner_types(Type))]).

-spec stored_depth(type()) -> pos_integer().
stored_depth({map, {int, _, _}, _}) -> 2;
stored_depth({map, _, Value}) -> 1 + stored_depth(Value);
stored_depth({Kind, Type}) when Kind =:= optional; Kind =:= list -> 1 + stored_depth(Type);
stored_depth(_) -> 1.


%% The type of a term, and of several terms. What fits no type throws `{unfit, Why}'.

-define(TUPLE_SIZE_MAX, 12).

-spec type_of(term(), #field{}) -> type().
type_of(Missing, #field{missing = Missing}) -> {optional, none};
type_of(Term, _) when is_boolean(Term) -> bool;
type_of(Term, Field) when is_atom(Term) -> {text, [atom | doubts(Term, Field)]};
type_of(Term, _) when is_integer(Term) -> int_type(Term, Term);
type_of(Term, _) when is_float(Term) -> float;
type_of(Term, _) when is_binary(Term) -> case is_utf8(Term) of true -> {text, [binary]}; false -> bytes end;
type_of(Term, Field) when length(Term) >= 0 ->
    Doubts = doubts(Term, Field),
    case Doubts =/= [] orelse is_text(Term, Field#field.text_lists) of
        true -> {text, [chars | Doubts]};
        false -> {list, common_type(Term, "items of a list", Field)}
    end;
type_of(Term, Field) when tuple_size(Term) > 0, tuple_size(Term) =< ?TUPLE_SIZE_MAX ->
    {tuple, [type_of(Item, Field) || Item <- tuple_to_list(Term)]};
type_of(Term, Field) when is_map(Term) ->
    %% A key such as `null' is a name, and no missing value.
    case common_type(maps:keys(Term), "keys of a map", Field#field{merges = nothing, answered = [missing_word | Field#field.answered]}) of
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
        try join(Common, Type, Field#field.merges) catch {unfit, _} -> throw({unfit, ["has several types among the ", What]}) end
    end, none, Terms).

-spec int_type(integer(), integer()) -> type().
int_type(Min, Max) when Min >= 0, Max < 1 bsl 128; Min >= -1 bsl 127, Max < 1 bsl 127 -> {int, Min, Max};
int_type(_, _) -> throw({unfit, "needs integers of more than 128 bits"}).

-spec is_utf8(term()) -> boolean().
is_utf8(Term) -> is_binary(Term) andalso unicode:characters_to_binary(Term) =:= Term.

%% A doubt stays in the type while the term would become text. So it ends if other records show that the lists are numbers.
-spec doubts(atom() | maybe_improper_list(), #field{}) -> [doubt()].
doubts(Word, #field{answered = Answered}) when is_atom(Word) ->
    [{missing_word, Word} || is_missing_word(Word), not lists:member(missing_word, Answered)];
doubts(List, #field{answered = Answered}) ->
    case lists:member(list, Answered) orelse is_plain_ascii(List, false) of
        true -> [];
        false ->
            IsUtf8 = not has_only_integers_below(128, List) andalso is_text(List, utf8),
            [{list, if IsUtf8 -> utf8; true -> printable end} || IsUtf8 orelse is_text(List, printable)]
    end.

-spec is_missing_word(atom()) -> boolean().
is_missing_word(Atom) -> lists:member(Atom, [nil, null, undefined]).

%% Erlang also prints the months `[9, 10, 11]' as text, so tabs and line ends count only beside other characters.
-spec is_plain_ascii(term(), HasCharacter :: boolean()) -> boolean().
is_plain_ascii([Code | Rest], _) when is_integer(Code), Code >= 32, Code < 127 -> is_plain_ascii(Rest, true);
is_plain_ascii([Code | Rest], HasCharacter) when Code =:= $\t; Code =:= $\n; Code =:= $\r -> is_plain_ascii(Rest, HasCharacter);
is_plain_ascii(Rest, HasCharacter) -> Rest =:= [] andalso HasCharacter.

-spec is_text(maybe_improper_list(), text_lists()) -> boolean().
is_text(List, TextLists) when List =:= []; TextLists =:= none -> false;
is_text(List, ascii) -> is_plain_ascii(List, false);
is_text(List, printable) -> io_lib:printable_unicode_list(List);
is_text(List, utf8) -> has_only_integers_below(256, List) andalso io_lib:printable_unicode_list(unicode:characters_to_list(list_to_binary(List)));
is_text(List, code_points) -> has_only_integers_below(16#110000, List) andalso is_binary(unicode:characters_to_binary(List)).

-spec has_only_integers_below(pos_integer(), term()) -> boolean().
has_only_integers_below(Limit, [Item | Rest]) when is_integer(Item), Item >= 0, Item < Limit -> has_only_integers_below(Limit, Rest);
has_only_integers_below(_, Rest) -> Rest =:= [].

%% The type that holds the values of both types. Each pair stands once, with the lesser term first.
-spec join(type(), type(), merges()) -> type().
join(Type, Other, _) when Other =:= Type; Other =:= none -> Type;
join(none, Type, _) -> Type;
join(One, Other, Merges) when element(1, One) =:= optional; element(1, Other) =:= optional ->
    {optional, join(required(One), required(Other), Merges)};
join(One, Other, Merges) when One > Other -> join(Other, One, Merges);
join(bool, {text, _} = Text, Merges) when Merges =/= nothing -> join({text, [atom]}, Text, Merges);
join(bytes, {text, [binary]}, _) -> bytes;
join(float, {int, Min, Max}, texts_and_numbers) when Min >= -1 bsl 53, Max =< 1 bsl 53 -> float;
join({int, Min, Max}, {int, _, OtherMax}, _) -> int_type(Min, max(Max, OtherMax));
join({list, none}, {text, _} = Text, Merges) -> join({text, [chars]}, Text, Merges);
join({list, Item}, {text, [chars | _Doubts]}, Merges) -> {list, join(Item, {int, 0, 16#10ffff}, Merges)};
join({list, One}, {list, Other}, Merges) -> {list, join(One, Other, Merges)};
join({text, One}, {text, Other}, Merges) ->
    Kinds = lists:umerge(One, Other),
    Merges =/= texts_and_numbers andalso length([Kind || Kind <- Kinds, is_atom(Kind)]) > 1 andalso
        throw({unfit, "mixes atoms, binaries or strings"}),
    {text, Kinds};
join({tuple, One}, {tuple, Other}, Merges) when length(One) =:= length(Other) ->
    {tuple, [join(Left, Right, Merges) || {Left, Right} <- lists:zip(One, Other)]};
join({map, Key, Value}, {map, OtherKey, OtherValue}, Merges) -> {map, join(Key, OtherKey, nothing), join(Value, OtherValue, Merges)};
join(One, Other, _) -> throw({unfit, ["mixes ", type_name(logical, One), " with ", type_name(logical, Other)]}).

-spec required(type()) -> type().
required({optional, Type}) -> Type;
required(Type) -> Type.

%% The type and all types inside it.
-spec parts(type()) -> [type()].
parts(Type) -> [Type | lists:flatmap(fun parts/1, inner_types(Type))].

-spec text_kinds(type()) -> [atom | binary | chars | doubt()].
text_kinds(Type) -> lists:usort([Kind || {text, Kinds} <- parts(Type), Kind <- Kinds]).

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


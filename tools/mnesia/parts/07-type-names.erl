%% The names of types

%% A definition names each type twice: as its values are stored, and by their meaning.
-spec type_name(stored | logical | rust, type()) -> text().
type_name(Form, {text, _}) -> type_name(Form, none);
type_name(Form, term) -> type_name(Form, bytes);
type_name(Form, json_text) -> type_name(Form, none);
type_name(stored, json) -> "string";
type_name(logical, json) -> "json";
type_name(rust, json) -> "serde_json::Value";
type_name(_, bool) -> "bool";
type_name(_, float) -> "f64";
type_name(_, {int, Min, Max}) when Min >= -1 bsl 63, Max < 1 bsl 63 -> "i64";
type_name(_, {int, Min, Max}) when Min >= 0, Max < 1 bsl 64 -> "u64";
type_name(stored, Type) when element(1, Type) =:= int; element(1, Type) =:= tuple -> "bytes";
type_name(stored, {map, {int, _, _}, _}) -> "list<bytes>";
type_name(_, {int, _, Max}) -> if Max < 1 bsl 127 -> "i128"; true -> "u128" end;
type_name(rust, none) -> "String";
type_name(rust, bytes) -> "Vec<u8>";
type_name(rust, {optional, Type}) -> ["Option<", type_name(rust, Type), ">"];
type_name(rust, {list, Type}) -> ["Vec<", type_name(rust, Type), ">"];
type_name(rust, {tuple, Types}) -> ["(", lists:join(", ", [type_name(rust, Type) || Type <- Types]), ["," || length(Types) =:= 1], ")"];
type_name(rust, {map, Key, Value}) -> ["std::collections::BTreeMap<", type_name(rust, Key), ", ", type_name(rust, Value), ">"];
type_name(_, none) -> "string";
type_name(_, bytes) -> "bytes";
type_name(Form, {optional, Type}) -> [type_name(Form, Type), "?"];
type_name(Form, {list, Type}) -> ["list<", type_name(Form, Type), ">"];
type_name(Form, {tuple, Types}) -> ["tuple<", lists:join(",", [type_name(Form, Type) || Type <- Types]), ">"];
type_name(Form, {map, Key, Value}) -> ["map<", [[type_name(Form, Key), ","] || {int, _, _} <- [Key]], type_name(Form, Value), ">"].

%% The least type with this logical name. A value that does not fit the name changes the name.
-spec parsed_type(string()) -> {ok, type()} | error.
parsed_type("json") -> {ok, json};
parsed_type(Text) ->
    try leading_type(Text) of
        {Type, ""} -> case is_shallow(Type) of true -> {ok, Type}; false -> error end;
        _ -> error
    catch no_type -> error
    end.

-spec leading_type(string()) -> {type(), Rest :: string()}.
leading_type(Text) ->
    {Word, AfterWord} = lists:splitwith(fun(Character) -> not lists:member(Character, "<>,?") end, Text),
    {Parts, Rest} = case AfterWord of "<" ++ Inner -> leading_types(Inner); _ -> {[], AfterWord} end,
    Type = named_type(Word, Parts),
    case Rest of "?" ++ AfterMark -> {{optional, Type}, AfterMark}; _ -> {Type, Rest} end.

-spec leading_types(string()) -> {[type()], Rest :: string()}.
leading_types(Text) ->
    case leading_type(Text) of
        {Type, ">" ++ Rest} -> {[Type], Rest};
        {Type, "," ++ More} -> {Types, Rest} = leading_types(More), {[Type | Types], Rest};
        _ -> throw(no_type)
    end.

-spec named_type(string(), [type()]) -> type().
named_type("bool", []) -> bool;
named_type("f64", []) -> float;
named_type("bytes", []) -> bytes;
named_type("string", []) -> {text, []};
named_type("i64", []) -> {int, 0, 0};
named_type("u64", []) -> {int, 1 bsl 63, 1 bsl 63};
named_type("i128", []) -> {int, -1, 1 bsl 64};
named_type("u128", []) -> {int, 1 bsl 127, 1 bsl 127};
named_type("list", [Item]) -> {list, Item};
named_type("map", [Value]) -> {map, {text, []}, Value};
named_type("map", [{int, _, _} = Key, Value]) -> {map, Key, Value};
named_type("tuple", [_ | _] = Items) when length(Items) =< ?TUPLE_SIZE_MAX -> {tuple, Items};
named_type(_, _) -> throw(no_type).


%% The JSON form of any term, as canonical text. Persistent: programs write this text to look up a key, so never change it.

-spec json_form(term(), #field{}) -> iodata().
json_form(Missing, #field{missing = Missing}) -> "null";
json_form(Truth, _) when is_boolean(Truth) -> atom_to_binary(Truth);
json_form(Atom, _) when is_atom(Atom) -> tagged("$atom", canonical_string(atom_to_binary(Atom)));
json_form(Number, _) when is_integer(Number), Number >= -1 bsl 63, Number < 1 bsl 64 -> integer_to_binary(Number);
json_form(Number, _) when is_integer(Number) -> tagged("$integer", string(Number));
json_form(Number, _) when is_float(Number) -> canonical_float(float_to_list(Number, [short]));
json_form(Bytes, _) when is_binary(Bytes) ->
    case is_utf8(Bytes) of true -> canonical_string(Bytes); false -> tagged("$bytes", base64(Bytes)) end;
json_form(List, #field{text_lists = TextLists} = Field) when length(List) >= 0 ->
    case {is_text(List, TextLists), TextLists} of
        {true, utf8} -> tagged("$utf8", canonical_string(list_to_binary(List)));
        {true, _} -> tagged("$chars", canonical_string(unicode:characters_to_binary(List)));
        {false, _} -> array(json_forms(List, Field))
    end;
json_form(Improper, Field) when is_list(Improper) -> tagged("$improper", array(json_forms(Improper, Field)));
json_form(Tuple, Field) when is_tuple(Tuple) -> tagged("$tuple", array(json_forms(tuple_to_list(Tuple), Field)));
json_form(Map, Field) when is_map(Map) -> map_form(maps:to_list(Map), Field);
json_form(Opaque, _) ->
    Tag = if is_pid(Opaque) -> "$pid"; is_port(Opaque) -> "$port"; is_reference(Opaque) -> "$reference";
             is_function(Opaque) -> "$function"; is_bitstring(Opaque) -> "$bits"
          end,
    tagged(Tag, base64(external_form(Opaque))).

-spec json_forms(term(), #field{}) -> [iodata()].
json_forms([], _) -> [];
json_forms([Item | Rest], Field) -> [json_form(Item, Field) | json_forms(Rest, Field)];
json_forms(ImproperTail, Field) -> [json_form(ImproperTail, Field)].

-spec map_form([{term(), term()}], #field{}) -> iodata().
map_form(Pairs, Field) ->
    Members = fun(NameOf) -> canonical_object([{NameOf(Key), json_form(Value, Field)} || {Key, Value} <- Pairs]) end,

    case lists:usort([key_kind(Key) || {Key, _} <- Pairs]) of
        Kinds when Kinds =:= []; Kinds =:= [atom] -> Members(fun erlang:atom_to_binary/1);
        [binary] -> tagged("$map", Members(fun(Key) -> Key end));
        _ ->
            Sorted = lists:keysort(1, [{iolist_to_binary(json_form(Key, Field)), json_form(Value, Field)} || {Key, Value} <- Pairs]),
            tagged("$pairs", array([array([Key, Value]) || {Key, Value} <- Sorted]))
    end.

%% Only a tag may begin with `$'.
-spec key_kind(term()) -> atom | binary | other.
key_kind(<<"$", _/binary>>) -> other;
key_kind(Key) when is_atom(Key) -> case key_kind(atom_to_binary(Key)) of binary -> atom; _ -> other end;
key_kind(Key) -> case is_utf8(Key) of true -> binary; false -> other end.

-spec tagged(string(), iodata()) -> iolist().
tagged(Tag, Json) -> ["{\"", Tag, "\":", Json, "}"].

-spec canonical_object([{binary(), iodata()}]) -> iolist().
canonical_object(Members) ->
    ["{", lists:join(",", [[canonical_string(Name), ":", Value] || {Name, Value} <- lists:keysort(1, Members)]), "}"].

%% With the escapes of `serde_json'.
-spec canonical_string(binary()) -> iolist().
canonical_string(Text) -> [$", << <<(canonical_byte(Byte))/binary>> || <<Byte>> <= Text >>, $"].

-spec canonical_byte(byte()) -> binary().
canonical_byte(Byte) when Byte =:= $"; Byte =:= $\\ -> <<$\\, Byte>>;
canonical_byte(Byte) when Byte >= 32 -> <<Byte>>;
canonical_byte($\b) -> <<"\\b">>;
canonical_byte($\t) -> <<"\\t">>;
canonical_byte($\n) -> <<"\\n">>;
canonical_byte($\f) -> <<"\\f">>;
canonical_byte($\r) -> <<"\\r">>;
canonical_byte(Byte) -> <<"\\u00", (string:lowercase(binary:encode_hex(<<Byte>>)))/binary>>.

%% Erlang and Rust find the same shortest digits, but Erlang writes 1000.0 as 1.0e3.
-spec canonical_float(string()) -> iodata().
canonical_float("-" ++ Positive) -> [$-, canonical_float(Positive)];
canonical_float("0.0") -> "0.0";
canonical_float(Shortest) ->
    [Whole, Fraction | Exponent] = string:lexemes(Shortest, ".e"),
    Significant = string:trim(Whole ++ Fraction, leading, "0"),
    DigitsBeforePoint = length(Significant) - length(Fraction) + lists:sum([list_to_integer(Power) || Power <- Exponent]),
    with_point(string:trim(Significant, trailing, "0"), DigitsBeforePoint).

-spec with_point(string(), DigitsBeforePoint :: integer()) -> iolist().
with_point([First | Rest], Before) when Before > 16; Before < -4 -> [First, [[$. | Rest] || Rest =/= ""], $e, integer_to_list(Before - 1)];
with_point(Digits, Before) when Before =< 0 -> ["0.", lists:duplicate(-Before, $0), Digits];
with_point(Digits, Before) when Before >= length(Digits) -> [Digits, lists:duplicate(Before - length(Digits), $0), ".0"];
with_point(Digits, Before) -> {Whole, Fraction} = lists:split(Before, Digits), [Whole, $., Fraction].


%% Writing the dump

%% A dump has its records in the order of its definitions. In a backup, other tables may lie between the fragments of a table,
%% so each fragmented table takes a pass of its own through the backup.
-spec passes([#table{}]) -> [[#table{}]].
passes(Tables) ->
    {Plain, Merged} = lists:partition(fun(#table{sources = Sources}) -> map_size(Sources) =:= 1 end, Tables),
    [lists:keysort(#table.last_position, Plain) | [[Table] || Table <- Merged]].

-spec write_dump(string(), string(), [[#table{}]]) -> non_neg_integer().
write_dump(Path, Backup, Passes) ->
    File = must(file:open(Path, [write, raw, delayed_write]), Path),
    must(file:change_mode(Path, 8#600), Path),
    write_line(File, "dump", object([{"format", "2"}, {"cluster", string("mnesia")}, {"node", string("mnesia@export")}, {"log_index", "0"},
                                     {"created_unix_ms", integer_to_list(os:system_time(millisecond))},
                                     {"written_by", string("mnesia-export")}])),
    [write_line(File, "table", definition(Table)) || Table <- lists:append(Passes)],

    Count = lists:sum([write_records(File, Backup, Tables) || Tables <- Passes]),

    write_line(File, "end", object([{"records", integer_to_list(Count)}])),
    must(file:sync(File), Path),
    must(file:close(File), Path),
    Count.

-spec write_records(file:io_device(), string(), [#table{}]) -> non_neg_integer().
write_records(File, Backup, Tables) ->
    ByName = maps:from_list([{Table#table.name, Table} || Table <- Tables]),

    %% The records of a bag's key follow each other. Only a skipped field can make some of these records equal.
    {Count, _} = fold_records(Backup, Tables, fun(Record, _, {Written, LastKey}) ->
        Key = {Name, _} = {element(1, Record), element(2, Record)},
        #table{new_name = NewName, columns = Columns, fields = Fields} = map_get(Name, ByName),
        Json = iolist_to_binary(object([{Column#column.name, column_json(Column, Record)} || Column <- Columns])),
        case maps:get(Key, LastKey, #{}) of
            #{Json := _} -> {Written, LastKey};
            Seen ->
                write_line(File, "record", array([[$", NewName, $"], Json])),
                SkipsField = length(Fields) < tuple_size(Record) - 1,
                {Written + 1, if SkipsField -> #{Key => Seen#{Json => true}}; true -> #{} end}
        end
    end, {0, #{}}),
    Count.

-spec write_line(file:io_device(), string(), text()) -> ok.
write_line(File, Kind, Json) -> must(file:write(File, [object([{Kind, Json}]), "\n"]), "the output").

-spec column_json(#column{}, tuple()) -> text().
column_json(#column{path = Path, type = Type, field = Field}, Record) -> json(Type, lists:foldl(fun erlang:element/2, Record, Path), Field).

-spec json(type(), term(), #field{}) -> text().
json({optional, _}, Missing, #field{missing = Missing}) -> "null";
json({optional, Type}, Term, Field) -> json(Type, Term, Field);
json(json, Term, Field) -> json_form(Term, Field);
json(json_text, Term, Field) -> canonical_string(iolist_to_binary(json_form(Term, Field)));
json(term, Term, _) -> base64(external_form(Term));
json(bytes, Bytes, _) -> base64(Bytes);
json(bool, Truth, _) -> atom_to_binary(Truth);
json(float, Number, _) -> float_to_binary(float(Number), [short]);
json({text, _}, Text, Field) -> string(text_of(Text, Field));
json({int, _, _} = Type, Number, _) -> case type_name(stored, Type) of "bytes" -> string(Number); _ -> integer_to_binary(Number) end;
json({list, Type}, Items, Field) -> array([json(Type, Item, Field) || Item <- Items]);
json({tuple, Types}, Tuple, Field) -> array([json(Type, Item, Field) || {Type, Item} <- lists:zip(Types, tuple_to_list(Tuple))]);
json({map, _, Type}, Map, Field) -> object([{escaped(text_of(Key, Field)), json(Type, Value, Field)} || {Key, Value} <- maps:to_list(Map)]).

-spec text_of(atom() | integer() | text(), #field{}) -> atom() | integer() | text().
text_of(Bytes, #field{text_lists = utf8}) when is_list(Bytes) -> list_to_binary(Bytes);
text_of(Text, _) -> Text.

-spec external_form(term()) -> binary().
external_form(Term) -> term_to_binary(Term, [deterministic, {minor_version, 2}]).

-spec base64(binary()) -> iolist().
base64(Bytes) -> [$", base64:encode(Bytes), $"].

-spec object([{text(), text()}]) -> text().
object(Members) -> ["{", lists:join(",", [[$", Name, "\":", Value] || {Name, Value} <- Members]), "}"].

-spec array([text()]) -> text().
array(Items) -> ["[", lists:join(",", Items), "]"].

-spec string(atom() | integer() | text()) -> text().
string(Text) -> [$", escaped(Text), $"].

-spec escaped(atom() | integer() | text()) -> text().
escaped(Atom) when is_atom(Atom) -> escaped(atom_to_binary(Atom));
escaped(Number) when is_integer(Number) -> integer_to_binary(Number);
escaped(Text) ->
    [if Byte < 32; Byte =:= $"; Byte =:= $\\ -> ["\\u00", binary:encode_hex(<<Byte>>)]; true -> Byte end
     || <<Byte>> <= unicode:characters_to_binary(Text)].


%% The warnings of each guess, and of each difference from Mnesia

-spec report(#table{}, schema(), origin()) -> ok.
report(#table{name = Name, records = Records} = Table, Schema, Origin) ->
    Warnings = source_warnings(Table, Origin) ++ fragment_warnings(Table, Schema) ++ order_warnings(Table)
        ++ index_warnings(Table) ++ name_warnings(Table) ++ type_warnings(Table),

    say("table ~tp: ~b records", [Name, Records]),
    lists:foreach(fun(Warning) -> say("warning: table ~tp: ~ts", [Name, Warning]) end, Warnings).

-spec source_warnings(#table{}, origin()) -> [text()].
source_warnings(#table{def = Def, sources = Sources}, Origin) ->
    [["the source held it only in ram, and a ram table is empty or outdated, except in ", ?GUIDES_BACKUP]
     || lists:any(fun(Source) -> may_come_from_ram(Source, Origin) end, maps:values(Sources))]
        ++ ["its local content becomes a replicated table" || setting(local_content, Def) =:= true].

%% A node without a copy reads its backup from any other node. A directory that lacks a disc table is refused.
-spec may_come_from_ram(def(), origin()) -> boolean().
may_come_from_ram(Def, directory) -> copy_mode(Def) =:= "ram";
may_come_from_ram(Def, {backup_of, Node}) ->
    setting(ram_copies, Def) =/= [] andalso not lists:member(Node, setting(disc_copies, Def) ++ setting(disc_only_copies, Def)).

-spec fragment_warnings(#table{}, schema()) -> [text()].
fragment_warnings(#table{name = Name, def = Def, sources = Sources}, Schema) ->
    Base = base_table(Name, Def),
    Fragments = length([Other || {Other, Its} <- maps:to_list(Schema), base_table(Other, Its) =:= Base]),

    [text("it is only one of the ~b fragments of table ~tp; for the whole table, give --merge-fragments", [Fragments, Base])
     || map_size(Sources) < Fragments].

-spec order_warnings(#table{}) -> [text()].
order_warnings(#table{def = Def, columns = Columns, records = Records, has_repeated_key = HasRepeatedKey}) ->
    SortsOtherwise = [Name || #column{name = Name, path = [2 | _], type = Type} <- Columns, not sorts_as_in_erlang(Type)],

    ["the records of a key lose the order of their insertion; if that order matters, first give the records a field with their position"
     || kind(Def) =:= "bag", HasRepeatedKey]
        ++ [["the key ", Name, " sorts in another order than in Erlang; if that order matters, sort in your program, or index a field that has the order"]
            || kind(Def) =:= "ordered-set", Records > 1, Name <- SortsOtherwise].

%% The store sorts a missing value first. Erlang sorts its atom after numbers, among atoms, and before lists and binaries.
-spec sorts_as_in_erlang(type()) -> boolean().
sorts_as_in_erlang({optional, Type}) -> lists:member(Type, [none, bytes, {text, [binary]}, {text, [chars]}]);
sorts_as_in_erlang(Type) -> Type =/= term andalso Type =/= json_text.

-spec index_warnings(#table{}) -> [text()].
index_warnings(#table{name = Name, def = Def, fields = Fields} = Table) ->
    [[text("the index at position ~0tp is left out", [Place]),
      [["; for an index on the field's JSON text, give ", type_option(Name, Field, "json")] || Field <- Fields, Field#field.place =:= Place]]
     || Place <- index_places(Def), ordered_columns(Place, Table) =:= []].

-spec name_warnings(#table{}) -> [text()].
name_warnings(#table{name = Table, new_name = NewTable, fields = Fields}) ->
    [["it gets the name ", NewTable] || atom_to_binary(Table) =/= NewTable]
        ++ [text("field ~tp gets the name ~s", [Name, NewName]) || #field{name = Name, new_name = NewName} <- Fields, atom_to_binary(Name) =/= NewName].

-spec type_warnings(#table{}) -> [text()].
type_warnings(#table{name = Table, records = 0, fields = Fields}) ->
    case [Field || #field{type = none} = Field <- Fields] of
        [] -> [];
        [First | _] -> [["it has no records, so its fields become strings; for each field of another type, give an option such as ",
                         type_option(Table, First, "i64")]]
    end;
type_warnings(#table{name = Table, fields = Fields, columns = Columns}) ->
    [["field ", Field#field.new_name, " ", Doubt]
     || Field <- Fields, Doubt <- form_warnings(Table, Field, Columns) ++ guess_warnings(Table, Field) ++ term_warnings(Table, Field)].

-spec form_warnings(atom(), #field{}, [#column{}]) -> [text()].
form_warnings(Table, #field{type = Type, place = Place, misfit = Misfit} = Field, Columns) ->
    IsText = lists:any(fun(#column{path = Path, type = Its}) -> {Path, Its} =:= {[Place], json_text} end, Columns),
    Form = if IsText -> "the canonical text of its JSON form"; true -> "its JSON form" end,
    Cause = if Misfit =/= false -> Misfit;
               Type =/= json -> ["a key cannot be a ", type_name(logical, Type)];
               true -> false
            end,

    [["arrives in ", Form, ", because ", Cause, "; to accept that form, give ", type_option(Table, Field, "json")]
     || Cause =/= false, IsText orelse Type =:= json].

%% Only an inferred type can be a wrong guess.
-spec guess_warnings(atom(), #field{}) -> [text()].
guess_warnings(_, #field{chosen = [_ | _]}) -> [];
guess_warnings(Table, #field{type = Type, signs = Signs, missing = Missing, text_lists = TextLists} = Field) ->
    Parts = parts(Type),
    TextKinds = [Kinds || {text, Kinds} <- Parts],
    HasText = fun(Kind) -> lists:member(Kind, lists:append(TextKinds)) end,
    HasNumberLists = [Item || {list, {int, _, _} = Item} <- Parts] =/= [],
    [AsList, AsJson] = [field_option("--as-list", Table, Field), type_option(Table, Field, "json")],

    [["shows no type where it is always missing or empty, so it becomes ", type_name(logical, Type), "; give ",
      type_option(Table, Field, type_name(logical, Type)), " with the right type"] || lists:member(none, Parts)]
        ++ [["has lists that are taken for text; if they are numbers, such as ids, give ", AsList]
            || TextLists =:= printable, HasText(chars) orelse (Type =:= json andalso is_map_key(chars, Signs))]
        ++ [["has lists that become numbers, although some look like text; give ", AsList, ", or ", type_option(Table, Field, "string"), " for text"]
            || HasNumberLists, is_map_key(chars, Signs), not HasText(chars)]
        ++ [["mixes atoms, binaries or strings, which all become text; to keep them apart, give ", AsJson]
            || lists:any(fun(Kinds) -> length(Kinds -- [bool]) > 1 end, TextKinds)]
        ++ [["has true or false beside other text, so they become text too; to keep them, give ", AsJson] || HasText(bool)]
        ++ [["has integers beside floats, which all become floats; to keep them apart, give ", AsJson] || lists:member(number, Parts)]
        ++ [["has binaries with control characters that are taken for text; if they are no text, give a type with bytes, such as ",
             type_option(Table, Field, "bytes")] || HasText(binary), is_map_key(control_bytes, Signs), not lists:member(bytes, Parts)]
        ++ [text("has the atom ~p, but only ~tp is taken for a missing value; if ~p is the missing value, give --missing ~p", [Word, Missing, Word, Word])
            || {missing_word, Word} <- maps:keys(Signs)].

-spec term_warnings(atom(), #field{}) -> [text()].
term_warnings(Table, #field{signs = Signs, place = Place, type = Type} = Field) ->
    [["has lists that look like the bytes of UTF-8; if they are, give ", field_option("--as-utf8", Table, Field)] || is_map_key(utf8_list, Signs)]
        ++ ["nests too deeply for a json field, so its JSON form is in a string" || Type =:= json, is_map_key(deep, Signs)]
        ++ [["has pids, ports, references, functions or bitstrings, which stay in Erlang's external format",
             [["; to leave the field out, give ", field_option("--skip-field", Table, Field)] || Place > 2]] || is_map_key(opaque, Signs)].

-spec field_option(string(), atom(), #field{}) -> text().
field_option(Option, Table, #field{name = Name}) -> [Option, " ", shell_word(field_name(Table, Name))].

-spec type_option(atom(), #field{}, text()) -> text().
type_option(Table, #field{name = Name}, Type) -> ["--type ", shell_word([field_name(Table, Name), "=", Type])].


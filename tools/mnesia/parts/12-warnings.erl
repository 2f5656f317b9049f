%% The warnings of each guess, and of each difference from Mnesia

%% A real database has many ram tables and empty tables. Each kind shares one warning, so that the other warnings stand out.
-spec report([#table{}], schema(), origin()) -> ok.
report(Tables, Schema, Origin) ->
    lists:foreach(fun(Table) -> report_table(Table, Schema) end, Tables),

    FromRam = [Name || #table{name = Name, sources = Sources} <- Tables,
                       lists:any(fun(Def) -> may_come_from_ram(Def, Origin) end, maps:values(Sources))],
    warn_of_all(FromRam, ["the source held these tables only in ram, and a ram table is empty or outdated, except in ", ?GUIDES_BACKUP]),

    Untyped = [Name || #table{name = Name, fields = Fields, records = 0} <- Tables, lists:keymember(none, #field.type, Fields)],
    warn_of_all(Untyped, "these tables have no records, so their fields become strings, unless you give --type TABLE.FIELD=TYPE").

-spec warn_of_all([atom()], text()) -> ok.
warn_of_all([], _) -> ok;
warn_of_all(Tables, Warning) -> say("warning: ~ts: ~ts", [Warning, lists:join(", ", [text("~tp", [Name]) || Name <- lists:sort(Tables)])]).

-spec report_table(#table{}, schema()) -> ok.
report_table(#table{name = Name, def = Def, records = Records} = Table, Schema) ->
    Warnings = ["its local content becomes a replicated table" || setting(local_content, Def) =:= true]
        ++ fragment_warnings(Table, Schema) ++ order_warnings(Table) ++ index_warnings(Table) ++ name_warnings(Table) ++ type_warnings(Table),

    say("table ~tp: ~b records", [Name, Records]),
    lists:foreach(fun(Warning) -> say("warning: table ~tp: ~ts", [Name, Warning]) end, Warnings).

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
      [["; `store-admin index add` can index a tuple's elements or a list's items; for an index that finds equal values, and "
        "sorts them only as JSON text, give ", type_option(Name, Field, "json")] || Field <- Fields, Field#field.place =:= Place]]
     || Place <- index_places(Def), ordered_columns(Place, Table) =:= []].

-spec name_warnings(#table{}) -> [text()].
name_warnings(#table{name = Table, new_name = NewTable, fields = Fields}) ->
    [["it gets the name ", NewTable] || atom_to_binary(Table) =/= NewTable]
        ++ [text("field ~tp gets the name ~s", [Name, NewName]) || #field{name = Name, new_name = NewName} <- Fields, atom_to_binary(Name) =/= NewName].

-spec type_warnings(#table{}) -> [text()].
type_warnings(#table{records = 0}) -> [];
type_warnings(#table{name = Table, fields = Fields, columns = Columns}) ->
    [["field ", Field#field.new_name, " ", Warning] || Field <- Fields, Warning <- field_warnings(Table, Field, Columns)].

-spec field_warnings(atom(), #field{}, [#column{}]) -> [text()].
field_warnings(Table, #field{type = Type, place = Place} = Field, Columns) ->
    IsText = lists:any(fun(#column{path = Path, type = Its}) -> {Path, Its} =:= {[Place], json_text} end, Columns),
    Form = if IsText -> "arrives in the canonical text of its JSON form"; true -> "arrives in its JSON form" end,
    Arrived = if IsText -> Field#field{type = json}; true -> Field end,

    [[Form, Reason] || Arrived#field.type =:= json, Reason <- json_reasons(Table, Field)]
        ++ guess_warnings(Table, Arrived) ++ missing_warnings(Table, Field)
        ++ [["has lists that look like the bytes of UTF-8; if they are, give ", field_option("--as-utf8", Table, Field)]
            || is_map_key(utf8_list, Field#field.signs)]
        ++ [["has a ", atom_to_list(Kind), " of the standard library, which arrives in its internal form; for a list, convert the field with to_list before the export"]
            || {collection, Kind} <- maps:keys(Field#field.signs)]
        ++ ["nests too deeply for a json field, so its JSON form is in a string" || Type =:= json, is_map_key(deep, Field#field.signs)].

-spec json_reasons(atom(), #field{}) -> [text()].
json_reasons(Table, #field{signs = #{opaque := _}, place = Place} = Field) ->
    [[", where its pids, ports, references, functions or bitstrings stay in Erlang's external format",
      [["; to leave the field out, give ", field_option("--skip-field", Table, Field)] || Place > 2]]];
json_reasons(_, #field{chosen = "json"}) -> [];
json_reasons(Table, #field{type = Type, misfit = Misfit} = Field) ->
    Cause = if Misfit =:= false -> ["a key cannot be a ", type_name(logical, Type)]; true -> Misfit end,
    [[", because ", Cause, "; to accept that form, give ", type_option(Table, Field, "json")]].

%% Only an inferred type can be a wrong guess.
-spec guess_warnings(atom(), #field{}) -> [text()].
guess_warnings(_, #field{chosen = [_ | _]}) -> [];
guess_warnings(Table, #field{type = Type, signs = Signs, text_lists = TextLists} = Field) ->
    Parts = parts(Type),
    TextKinds = [Kinds || {text, Kinds} <- Parts],
    HasText = fun(Kind) -> lists:member(Kind, lists:append(TextKinds)) end,
    MayBeText = lists:any(fun is_number_list/1, Parts) andalso is_map_key(chars, Signs) andalso not HasText(chars),
    WithBytes = type_name(logical, replaced(fun(Part) -> Part =:= {text, [binary]} end, bytes, Type)),
    [AsList, AsJson] = [field_option("--as-list", Table, Field), type_option(Table, Field, "json")],

    [["shows no type where it is always missing or empty, so it becomes ", type_name(logical, Type), "; give ",
      type_option(Table, Field, type_name(logical, Type)), " with the right type"] || lists:member(none, Parts)]
        ++ [["has lists that are taken for text; if they are numbers, such as ids, give ", AsList]
            || TextLists =:= printable, HasText(chars) orelse (Type =:= json andalso is_map_key(chars, Signs))]
        ++ [["has lists that become numbers, although some look like text; ", ways_to_text(Table, Field)] || MayBeText]
        ++ [["mixes atoms, binaries or strings, which all become text; to keep them apart, give ", AsJson]
            || lists:any(fun(Kinds) -> length(Kinds -- [bool]) > 1 end, TextKinds)]
        ++ [["has true or false beside other text, so they become text too; to keep them, give ", AsJson] || HasText(bool)]
        ++ [["is a tree, whose type fits only the shapes of today's records; for any shape, give ", AsJson] || is_map_key(tree, Signs), Type =/= json]
        ++ [["has integers beside floats, which all become floats; to keep them apart, give ", AsJson] || lists:member(number, Parts)]
        ++ [["has binaries with control characters that are taken for text; if they are no text, give ",
             type_option(Table, Field, WithBytes)] || lists:member([binary], TextKinds), is_map_key(control_bytes, Signs), not lists:member(bytes, Parts)].

%% Only a type without lists makes text of each list; see `text_lists'.
-spec ways_to_text(atom(), #field{}) -> text().
ways_to_text(Table, #field{text_lists = utf8} = Field) ->
    ["not all are printable UTF-8; to get text wherever possible, add ", type_option(Table, Field, "json")];
ways_to_text(Table, #field{type = Type} = Field) ->
    WithText = replaced(fun is_number_list/1, {text, [chars]}, Type),
    Advised = case lists:keymember(list, 1, parts(WithText)) of true -> json; false -> WithText end,
    ["give ", field_option("--as-list", Table, Field), ", or ", type_option(Table, Field, type_name(logical, Advised)), " for text"].

-spec is_number_list(type()) -> boolean().
is_number_list({list, {int, _, _}}) -> true;
is_number_list(_) -> false.

%% A chosen type does not settle this: `string?' would take `nil' for text.
-spec missing_warnings(atom(), #field{}) -> [text()].
missing_warnings(Table, #field{name = Name, signs = Signs, missing = Missing}) ->
    [text("has the atom ~p, but only ~tp is taken for a missing value; if ~p is the missing value, give --missing ~ts, or --missing ~p "
          "for all fields", [Word, Missing, Word, shell_word([field_name(Table, Name), "=", atom_to_list(Word)]), Word])
     || {missing_word, Word} <- maps:keys(Signs)].

-spec field_option(string(), atom(), #field{}) -> text().
field_option(Option, Table, #field{name = Name}) -> [Option, " ", shell_word(field_name(Table, Name))].

-spec type_option(atom(), #field{}, text()) -> text().
type_option(Table, #field{name = Name}, Type) -> ["--type ", shell_word([field_name(Table, Name), "=", Type])].


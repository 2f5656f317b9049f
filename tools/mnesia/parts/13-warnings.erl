%% The warnings. Each value arrives as it is, but its type may surprise, or an order, an index or a name may differ from Mnesia.

%% A real database has many empty tables. They share one warning, so that the other warnings stand out.
-spec report([#table{}]) -> ok.
report(Tables) ->
    lists:foreach(fun report_table/1, Tables),

    case [Name || #table{name = Name, fields = Fields, records = 0} <- Tables, lists:keymember(none, #field.type, Fields)] of
        [] -> ok;
        Untyped -> say("warning: these tables have no records, so their fields become strings, unless you give --type TABLE.FIELD=TYPE: ~ts",
                       [table_names(Untyped)])
    end.

-spec report_table(#table{}) -> ok.
report_table(#table{name = Name, records = Records} = Table) ->
    Warnings = order_warnings(Table) ++ index_warnings(Table) ++ name_warnings(Table) ++ type_warnings(Table),

    say("table ~tp: ~b records", [Name, Records]),
    lists:foreach(fun(Warning) -> say("warning: table ~tp: ~ts", [Name, Warning]) end, Warnings).

-spec order_warnings(#table{}) -> [text()].
order_warnings(#table{def = Def, columns = Columns, records = Records, has_repeated_key = HasRepeatedKey}) ->
    SortsOtherwise = [Name || #column{name = Name, path = [2 | _], type = Type} <- Columns, not sorts_as_in_erlang(Type)],

    ["the records of a key lose the order of their insertion; if that order matters, first give the records a field with their position"
     || kind(Def) =:= "bag", HasRepeatedKey]
        ++ [["the key ", Name, " sorts in another order than in Erlang; if that order matters, sort in your program, or index a field that has the order"]
            || kind(Def) =:= "ordered-set", Records > 1, Name <- SortsOtherwise].

%% The store sorts a missing value first. Erlang sorts its atom after numbers, among atoms, and before lists and binaries.
-spec sorts_as_in_erlang(type()) -> boolean().
sorts_as_in_erlang({optional, {text, Kinds}}) -> not lists:member(atom, Kinds);
sorts_as_in_erlang({optional, Type}) -> Type =:= none orelse Type =:= bytes;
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
type_warnings(#table{name = Name, fields = Fields} = Table) ->
    [["field ", Field#field.new_name, " ", Warning] || Field <- Fields, Warning <- field_warnings(Name, Field, is_json_text(Field, Table))].

-spec field_warnings(atom(), #field{}, IsJsonText :: boolean()) -> [text()].
field_warnings(Table, #field{type = Type} = Field, IsText) ->
    Form = if IsText -> "arrives in the canonical text of its JSON form"; true -> "arrives in its JSON form" end,
    Arrived = if IsText -> Field#field{type = json}; true -> Field end,

    [[Form, Reason] || Arrived#field.type =:= json, Reason <- json_reasons(Table, Field)]
        ++ inference_warnings(Table, Arrived) ++ missing_warnings(Table, Field)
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

-spec inference_warnings(atom(), #field{}) -> [text()].
inference_warnings(_, #field{chosen = [_ | _]}) -> [];
inference_warnings(Table, #field{type = Type, signs = Signs, answered = Answered, text_lists = TextLists} = Field) ->
    Parts = parts(Type),
    HasText = fun(Kind) -> lists:member(Kind, text_kinds(Type)) end,
    MayBeText = lists:any(fun is_number_list/1, Parts) andalso is_map_key(chars, Signs) andalso not HasText(chars),
    WithBytes = type_name(logical, replaced(fun(Part) -> Part =:= {text, [binary]} end, bytes, Type)),
    [AsList, AsJson] = [field_option("--as-list", Table, Field), type_option(Table, Field, "json")],

    [["shows no type where it is always missing or empty, so it becomes ", type_name(logical, Type), "; give ",
      type_option(Table, Field, type_name(logical, Type)), " with the right type"] || lists:member(none, Parts)]
        ++ [["has lists of ASCII that are taken for text; if they are numbers, such as ids, give ", AsList]
            || TextLists =:= ascii orelse not lists:member(list, Answered),
               HasText(chars) orelse (Type =:= json andalso is_map_key(chars, Signs))]
        ++ [["has lists that become numbers, although some look like text; ", ways_to_text(Table, Field)] || MayBeText]
        ++ [["is a tree, whose type fits only the shapes of today's records; for any shape, give ", AsJson] || is_map_key(tree, Signs), Type =/= json]
        ++ [["has binaries with control characters that are taken for text; if they are no text, give ",
             type_option(Table, Field, WithBytes)] || HasText(binary), is_map_key(control_bytes, Signs), not lists:member(bytes, Parts)].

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

%% The atom arrives in the JSON form, or as text by the user's --missing.
-spec missing_warnings(atom(), #field{}) -> [text()].
missing_warnings(Table, #field{signs = Signs, missing = Missing} = Field) ->
    [text("keeps the atom ~p, because only ~tp is taken for a missing value; if ~p is the missing value, give ~ts, or --missing ~p "
          "for all fields", [Word, Missing, Word, missing_option(Table, Field, Word), Word])
     || {missing_word, Word} <- maps:keys(Signs)].


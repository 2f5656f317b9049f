%% The tables and fields that the options select

%% The Mnesia tables to read. All mistakes in the options are refused at once.
-spec selected(schema(), options()) -> schema().
selected(Schema, Options) ->
    All = maps:remove(schema, Schema),
    Whole = maps:filter(fun(Name, Def) -> base_table(Name, Def) =:= Name end, All),
    Named = [{Option, list_to_atom(Name)} || {Option, Name} <- Options, lists:member(Option, ?TABLE_OPTIONS)],
    refuse_all([text("there is no table ~tp; the tables are ~0tp", [Name, maps:keys(Whole)]) || {_, Name} <- Named, not is_map_key(Name, All)]
               ++ option_mistakes(Whole, Options)),

    [Only, Skipped] = [[base_table(Name, map_get(Name, All)) || {Its, Name} <- Named, Its =:= Option] || Option <- ?TABLE_OPTIONS],
    Kept = [Name || Name <- maps:keys(Whole), Only =:= [] orelse lists:member(Name, Only), not lists:member(Name, Skipped)],
    maps:filter(fun(Name, Def) -> lists:member(base_table(Name, Def), Kept) end, All).

-spec option_mistakes(schema(), options()) -> [text()].
option_mistakes(Schema, Options) ->
    Fields = [field_name(Table, Field) || {Table, Def} <- maps:to_list(Schema), Field <- setting(attributes, Def)],
    Types = field_values("--type", Options),
    Named = [{"--type", Name} || {Name, _} <- Types] ++ [{"--missing", Name} || {Name, [_ | _]} <- field_values("--missing", Options)]
        ++ [Given || {Option, _} = Given <- Options, lists:member(Option, ?FIELD_OPTIONS)],

    [text("~s ~ts names no field; write TABLE.FIELD", [Option, shell_word(Name)])
     || {Option, Name} <- Named -- answers_for_all(Options), not lists:member(Name, Fields)]
        ++ ["only one atom can be missing in all fields; for a field with another atom, give --missing TABLE.FIELD=ATOM"
            || length(common_missing_words(Options)) > 1]
        ++ [text("--type ~ts names no type; write TABLE.FIELD=TYPE, with json, or with a type of bool, i64, u64, i128, u128, f64, "
                 "string, bytes, T?, list<T>, map<T>, map<i64,T> and tuple<T,...>", [shell_word(Name ++ "=" ++ Type)])
            || {Name, Type} <- Types, parsed_type(Type) =:= error]
        ++ [text("~ts has both ~s and ~s; give one of the two", [shell_word(Name), One, Other])
            || {One, Other} <- [{"--type", "--as-bytes"} | [{One, Other} || One <- ?LIST_OPTIONS, Other <- ?LIST_OPTIONS, One < Other]],
               {Option, Name} <- Named, Option =:= One, lists:member({Other, Name}, Named)].

-spec answers_for_all(options()) -> options().
answers_for_all(Options) -> [Given || {Option, "all"} = Given <- Options, lists:member(Option, ?LIST_OPTIONS)].

%% The values of an option in the form TABLE.FIELD=VALUE.
-spec field_values(string(), options()) -> [{Field :: string(), Value :: string()}].
field_values(Option, Options) ->
    [case string:split(Given, "=", trailing) of
         [Field, Value] -> {Field, [Character || Character <- Value, Character =/= $\s]};
         [Field] -> {Field, ""}
     end || {Name, Given} <- Options, Name =:= Option].

-spec common_missing_words(options()) -> [string()].
common_missing_words(Options) -> lists:usort([Word || {Word, ""} <- field_values("--missing", Options)]).

%% The table in which the records of a Mnesia table arrive.
-spec base_table(atom(), def()) -> atom().
base_table(Name, Def) -> proplists:get_value(base_table, setting(frag_properties, Def), Name).

-spec new_tables(schema(), options()) -> tables().
new_tables(Schema, Options) ->
    Whole = [Table || {Name, Def} = Table <- lists:sort(maps:to_list(Schema)), base_table(Name, Def) =:= Name],
    refuse_all([text("the key of ~tp cannot be skipped", [Name])
                || {Name, Def} <- Whole, has_option("--skip-field", Name, hd(setting(attributes, Def)), Options)]),

    maps:from_list([{Name, #table{name = Name, new_name = NewName, def = Def, fields = new_fields(Name, Def, Options),
                                  sources = maps:filter(fun(Source, Its) -> base_table(Source, Its) =:= Name end, Schema)}}
                    || {{Name, Def}, NewName} <- lists:zip(Whole, valid_names([Name || {Name, _} <- Whole], ".-"))]).

-spec new_fields(atom(), def(), options()) -> [#field{}].
new_fields(Table, Def, Options) ->
    Kept = [Field || {_, Name} = Field <- lists:enumerate(2, setting(attributes, Def)), not has_option("--skip-field", Table, Name, Options)],

    [begin
         Has = fun(Option) -> has_option(Option, Table, Name, Options) end,
         Chosen = proplists:get_value(field_name(Table, Name), field_values("--type", Options), false),
         Words = [Word || {Field, Word} <- field_values("--missing", Options), Field =:= field_name(Table, Name)] ++ common_missing_words(Options),
         Answers = [Answer || Option <- ?LIST_OPTIONS, Answer <- [Option, Option ++ " all"], Has(Answer)],
         TextLists = text_lists(Answers, Chosen),
         #field{name = Name, new_name = NewName, place = Place, chosen = Chosen, type = first_type(Has("--as-bytes"), Chosen),
                merges = merges(Chosen, Place =:= 2 orelse kind(Def) =:= "bag"), text_lists = TextLists,
                missing = missing_word(Words, atom_to_list(Table)),
                answered = [list || TextLists =:= none orelse Answers =/= []] ++ [missing_word || Words =/= []]}
     end || {{Place, Name}, NewName} <- lists:zip(Kept, valid_names([Name || {_, Name} <- Kept], ""))].

-spec first_type(AsBytes :: boolean(), Chosen :: string() | false) -> type().
first_type(true, _) -> term;
first_type(_, false) -> none;
first_type(_, Chosen) -> {ok, Type} = parsed_type(Chosen), Type.

-spec merges(Chosen :: string() | false, IsKeyOrInBag :: boolean()) -> merges().
merges(false, _) -> nothing;
merges(_, true) -> booleans_with_atoms;
merges(_, false) -> texts_and_numbers.

-spec missing_word(Given :: [string()], Table :: string()) -> atom().
missing_word([Word | _], _) -> list_to_atom(Word);
missing_word([], "Elixir." ++ _) -> nil;
missing_word([], _) -> undefined.

-spec text_lists(Answers :: [string()], Chosen :: string() | false) -> text_lists().
text_lists(["--as-list"], _) -> none;
text_lists(["--as-list all"], _) -> ascii;
text_lists(["--as-utf8" ++ _], _) -> utf8;
text_lists(_, Chosen) when Chosen =:= false; Chosen =:= "json" -> printable;
text_lists(_, Chosen) ->
    case {string:find(Chosen, "list"), string:find(Chosen, "string")} of
        {nomatch, _} -> code_points;
        {_, nomatch} -> none;
        _ -> printable
    end.

-spec has_flag(string(), options()) -> boolean().
has_flag(Flag, Options) -> lists:keymember(Flag, 1, Options).

-spec has_option(string(), atom(), atom(), options()) -> boolean().
has_option(Option, Table, Field, Options) -> lists:member({Option, field_name(Table, Field)}, Options).


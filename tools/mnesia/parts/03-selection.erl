%% The tables and fields that the options select

%% The Mnesia tables to read. All mistakes in the options are refused at once.
-spec selected(schema(), options()) -> schema().
selected(Schema, Options) ->
    All = maps:remove(schema, Schema),
    Names = [list_to_atom(Name) || {"--table", Name} <- Options],
    Whole = maps:filter(fun(Name, Def) -> target(Name, Def, Options) =:= Name end, All),
    refuse_all([text("there is no table ~tp; the tables are ~0tp", [Name, maps:keys(Whole)]) || Name <- Names, not is_map_key(Name, All)]
               ++ option_mistakes(Whole, Options)),

    Targets = [target(Name, map_get(Name, All), Options) || Name <- Names],
    maps:filter(fun(Name, Def) -> Names =:= [] orelse lists:member(target(Name, Def, Options), Targets) end, All).

-spec option_mistakes(schema(), options()) -> [text()].
option_mistakes(Schema, Options) ->
    Fields = [field_name(Table, Field) || {Table, Def} <- maps:to_list(Schema), Field <- setting(attributes, Def)],
    Types = field_values("--type", Options),
    Named = [{"--type", Name} || {Name, _} <- Types] ++ [{"--missing", Name} || {Name, [_ | _]} <- field_values("--missing", Options)]
        ++ [Given || {Option, _} = Given <- Options, lists:member(Option, ?FIELD_OPTIONS)],

    [text("~s ~ts names no field; write TABLE.FIELD", [Option, shell_word(Name)]) || {Option, Name} <- Named, not lists:member(Name, Fields)]
        ++ [text("--type ~ts names no type; write TABLE.FIELD=TYPE, with json, or with a type of bool, i64, u64, i128, u128, f64, "
                 "string, bytes, T?, list<T>, map<T>, map<i64,T> and tuple<T,...>", [shell_word(Name ++ "=" ++ Type)])
            || {Name, Type} <- Types, parsed_type(Type) =:= error]
        ++ [text("~ts has both ~s and ~s; give one of the two", [shell_word(Name), One, Other])
            || {One, Other} <- [{"--type", "--as-bytes"}, {"--as-list", "--as-utf8"}], {Option, Name} <- Named,
               Option =:= One, lists:member({Other, Name}, Named)].

%% The values of an option in the form TABLE.FIELD=VALUE.
-spec field_values(string(), options()) -> [{Field :: string(), Value :: string()}].
field_values(Option, Options) ->
    [case string:split(Given, "=", trailing) of
         [Field, Value] -> {Field, [Character || Character <- Value, Character =/= $\s]};
         [Field] -> {Field, ""}
     end || {Name, Given} <- Options, Name =:= Option].

%% The last word of the command line comes first.
-spec common_missing_words(options()) -> [string()].
common_missing_words(Options) -> [Word || {Word, ""} <- field_values("--missing", Options)].

%% The table in which the records of a Mnesia table arrive.
-spec target(atom(), def(), options()) -> atom().
target(Name, Def, Options) ->
    case lists:keymember("--merge-fragments", 1, Options) of
        true -> base_table(Name, Def);
        false -> Name
    end.

-spec base_table(atom(), def()) -> atom().
base_table(Name, Def) -> proplists:get_value(base_table, setting(frag_properties, Def), Name).

-spec new_tables(schema(), options()) -> tables().
new_tables(Schema, Options) ->
    Whole = [Table || {Name, Def} = Table <- lists:sort(maps:to_list(Schema)), target(Name, Def, Options) =:= Name],
    refuse_all([text("the key of ~tp cannot be skipped", [Name])
                || {Name, Def} <- Whole, has_option("--skip-field", Name, hd(setting(attributes, Def)), Options)]),

    maps:from_list([{Name, #table{name = Name, new_name = NewName, def = Def, fields = new_fields(Name, Def, Options),
                                  sources = maps:filter(fun(Source, Its) -> target(Source, Its, Options) =:= Name end, Schema)}}
                    || {{Name, Def}, NewName} <- lists:zip(Whole, valid_names([Name || {Name, _} <- Whole], ".-"))]).

-spec new_fields(atom(), def(), options()) -> [#field{}].
new_fields(Table, Def, Options) ->
    Kept = [Field || {_, Name} = Field <- lists:enumerate(2, setting(attributes, Def)), not has_option("--skip-field", Table, Name, Options)],

    [begin
         Has = fun(Option) -> has_option(Option, Table, Name, Options) end,
         Chosen = proplists:get_value(field_name(Table, Name), field_values("--type", Options), false),
         Missing = proplists:get_value(field_name(Table, Name), field_values("--missing", Options), hd(common_missing_words(Options) ++ ["undefined"])),
         #field{name = Name, new_name = NewName, place = Place, strict = Place =:= 2 orelse kind(Def) =:= "bag",
                chosen = Chosen, type = first_type(Has("--as-bytes"), Chosen),
                text_lists = text_lists(Has("--as-list"), Has("--as-utf8"), Chosen),
                missing = list_to_atom(Missing)}
     end || {{Place, Name}, NewName} <- lists:zip(Kept, valid_names([Name || {_, Name} <- Kept], ""))].

-spec first_type(AsBytes :: boolean(), Chosen :: string() | false) -> type().
first_type(true, _) -> term;
first_type(_, false) -> none;
first_type(_, Chosen) -> {ok, Type} = parsed_type(Chosen), Type.

-spec text_lists(AsList :: boolean(), AsUtf8 :: boolean(), Chosen :: string() | false) -> text_lists().
text_lists(true, _, _) -> none;
text_lists(_, true, _) -> utf8;
text_lists(_, _, Chosen) when Chosen =:= false; Chosen =:= "json" -> printable;
text_lists(_, _, Chosen) ->
    case {string:find(Chosen, "list"), string:find(Chosen, "string")} of
        {nomatch, _} -> code_points;
        {_, nomatch} -> none;
        _ -> printable
    end.

-spec has_option(string(), atom(), atom(), options()) -> boolean().
has_option(Option, Table, Field, Options) -> lists:member({Option, field_name(Table, Field)}, Options).


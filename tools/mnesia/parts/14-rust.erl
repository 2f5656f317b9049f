%% The Rust structs that read the tables

-define(RUST_KEYWORDS, "abstract as async await become box break const continue do dyn else enum extern false final fn for gen if "
    "impl in let loop macro match mod move mut override priv pub ref return static struct trait true try type typeof unsafe "
    "unsized use virtual where while yield").
%% Rust has no raw form of these names.
-define(UNUSABLE_FIELD_NAMES, [<<"_">>, <<"crate">>, <<"self">>, <<"Self">>, <<"super">>]).
%% The structs need these names themselves.
-define(UNUSABLE_STRUCT_NAMES, [<<"Deserialize">>, <<"Option">>, <<"Record">>, <<"Self">>, <<"Serialize">>, <<"String">>, <<"Vec">>]).

-spec rust_structs([#table{}]) -> text().
rust_structs(Tables) ->
    Names = rust_names([camel_case(Name) || #table{new_name = Name} <- Tables], ?UNUSABLE_STRUCT_NAMES, <<"Row">>),
    [rust_struct(Table, Name) || {Table, Name} <- lists:zip(Tables, Names)].

-spec camel_case(binary()) -> binary().
camel_case(Name) ->
    Words = [string:titlecase(Word) || Word <- string:lexemes(Name, "_.-")],
    re:replace(Words, "^(?![A-Z])", "Table", [{return, binary}]).

%% Each name becomes valid in Rust, and differs from the other names.
-spec rust_names([binary()], Unusable :: [binary()], Suffix :: binary()) -> [binary()].
rust_names(Names, Unusable, Suffix) ->
    Usable = [case lists:member(Name, Unusable) of true -> {<<Name/binary, Suffix/binary>>, false}; false -> {Name, true} end || Name <- Names],
    Keywords = string:lexemes(<<?RUST_KEYWORDS>>, " "),
    [iolist_to_binary([["r#" || lists:member(Name, Keywords)], Name]) || Name <- distinct(Usable)].

-spec rust_struct(#table{}, binary()) -> text().
rust_struct(#table{new_name = Name, def = Def, columns = Columns} = Table, Struct) ->
    Stored = [Column#column.name || Column <- Columns],
    InRust = maps:from_list(lists:zip(Stored, rust_names(Stored, ?UNUSABLE_FIELD_NAMES, <<"_">>))),
    Indexes = indexes(Table),

    [text("#[derive(Record, Serialize, Deserialize)]\n#[record(table = \"~s\", kind = \"~s\", copy = \"~s\"~s)]\n",
          [Name, kind(Def), copy_mode(Def), [", read_only" || setting(access_mode, Def) =:= read_only]]),
     [text("#[record(index(name = \"~s\", fields(~s)))]\n", [Index, lists:join(", ", [map_get(Column, InRust) || Column <- Over])])
      || {Index, Over} <- Indexes, Over =/= [Index]],
     "struct ", Struct, " {\n", [rust_field(Column, map_get(Column#column.name, InRust), Indexes) || Column <- Columns], "}\n\n"].

-spec rust_field(#column{}, binary(), [{binary(), [binary()]}]) -> text().
rust_field(#column{name = Name, path = [Place | _], type = Type}, InRust, Indexes) ->
    [["    #[key]\n" || Place =:= 2],
     ["    #[index]\n" || lists:member({Name, [Name]}, Indexes)],
     [["    #[serde(rename = \"", Name, "\")]\n"] || not lists:member(InRust, [Name, <<"r#", Name/binary>>])],
     "    ", InRust, ": ", type_name(rust, Type), ",\n"].


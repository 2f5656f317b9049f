%% The definition of a table

-spec with_columns(#table{}) -> #table{}.
with_columns(#table{def = Def, fields = Fields} = Table) ->
    Columns = lists:flatmap(fun(Field) -> columns(Field, Def) end, Fields),
    Names = distinct([{Name, length(Path) =:= 1} || #column{name = Name, path = Path} <- Columns]),
    Table#table{columns = [Column#column{name = Name} || {Column, Name} <- lists:zip(Columns, Names)]}.

%% A key and an index need values with an order. Text has an order, and JSON has none.
-spec columns(#field{}, def()) -> [#column{}].
columns(#field{new_name = Name, place = Place, type = Type, signs = Signs} = Field, Def) ->
    Whole = #column{name = Name, path = [Place], type = Type, field = Field},
    Parts = elements(Whole),
    NeedsOrder = lists:member(Place, [2 | index_places(Def)]),
    HasOrder = length(Parts) =< (if Place =:= 2 -> 8; true -> 4 end) andalso lists:all(fun has_order/1, Parts),

    if NeedsOrder, HasOrder -> Parts;
       Place =:= 2; Type =:= json, NeedsOrder; Type =:= json, is_map_key(deep, Signs) -> [Whole#column{type = json_text}];
       true -> [Whole]
    end.

-spec elements(#column{}) -> [#column{}].
elements(#column{name = Name, path = Path, type = {tuple, Types}} = Column) ->
    lists:append([elements(Column#column{name = <<Name/binary, "_", (integer_to_binary(Place))/binary>>, path = Path ++ [Place], type = Type})
                  || {Place, Type} <- lists:enumerate(Types)]);
elements(Column) -> [Column].

-spec has_order(#column{}) -> boolean().
has_order(#column{type = json}) -> false;
has_order(#column{type = Type}) -> is_atom(required(Type)) orelse lists:member(element(1, required(Type)), [int, text]).

-spec is_json_text(#field{}, #table{}) -> boolean().
is_json_text(#field{place = Place}, #table{columns = Columns}) ->
    lists:any(fun(#column{path = Path, type = Type}) -> {Path, Type} =:= {[Place], json_text} end, Columns).

-spec index_places(def()) -> [term()].
index_places(Def) -> [case Index of {Place, _Kind} -> Place; Place -> Place end || Index <- setting(index, Def)].

-spec ordered_columns(term(), #table{}) -> [binary()].
ordered_columns(Place, #table{columns = Columns}) ->
    [Name || #column{name = Name, path = [First | _]} = Column <- Columns, First =:= Place, has_order(Column)].

-spec indexes(#table{}) -> [{binary(), [binary()]}].
indexes(#table{def = Def, fields = Fields} = Table) ->
    [{Name, Columns} || #field{new_name = Name, place = Place} <- Fields, lists:member(Place, index_places(Def)),
                        [_ | _] = Columns <- [ordered_columns(Place, Table)]].

-spec kind(def()) -> string().
kind(Def) -> case setting(type, Def) of ordered_set -> "ordered-set"; bag -> "bag"; _ -> "set" end.

%% A table in none of Mnesia's own modes has a storage backend.
-spec copy_mode(def()) -> string().
copy_mode(Def) ->
    Modes = [{disc_copies, "disc"}, {disc_only_copies, "disc-only"}, {ram_copies, "ram"}],
    hd([Mode || {Key, Mode} <- Modes, setting(Key, Def) =/= []] ++ ["disc-only"]).

-spec definition(#table{}) -> text().
definition(#table{new_name = Name, def = Def, columns = Columns} = Table) ->
    [Stored, Logical] = [array([object([{"name", string(Column)}, {"type", string(type_name(Form, Type))}])
                                || #column{name = Column, type = Type} <- Columns]) || Form <- [stored, logical]],
    Indexes = [object([{"name", string(Index)}, {"unique", "false"},
                       case Over of [One] -> {"field", string(One)}; _ -> {"fields", array(lists:map(fun string/1, Over))} end])
               || {Index, Over} <- indexes(Table)],
    Options = [{"owned", "false"}, {"local_content", "false"}, {"load_order", "0"},
               {"read_only", atom_to_list(setting(access_mode, Def) =:= read_only)}],
    object([{"name", string(Name)}, {"kind", string(kind(Def))}, {"copy", string(copy_mode(Def))},
            {"shape", object([{"version", "1"}, {"fields", Stored}])},
            {"key", array(lists:map(fun string/1, ordered_columns(2, Table)))},
            {"indexes", array(Indexes)}, {"options", object(Options)},
            {"layout", object([{"version", "1"}, {"oldest", "1"}, {"fields", Logical}])}]).

-spec setting(atom(), def()) -> term().
setting(Key, Def) -> proplists:get_value(Key, Def, []).


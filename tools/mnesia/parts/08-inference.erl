%% What the records show about their table

%% JSON takes up to three levels for each level of a term, and `serde_json' reads 128 levels.
-define(TERM_DEPTH_MAX, 32).

%% An answer for all fields reaches only the fields that would be refused, which a first pass has to find.
%% The second pass has that answer as an option of each such field, such as `{"--as-list all", "team.members"}'.
-spec typed_tables(string(), schema(), options()) -> [#table{}].
typed_tables(Backup, Schema, Options) ->
    must(dets:delete_all_objects(merged_keys), "the list of keys"),
    Untyped = new_tables(Schema, Options),
    Tables = [with_columns(Table) || Table <- lists:sort(maps:values(fold_records(Backup, maps:values(Untyped), fun infer/3, Untyped)))],

    ForAll = answers_for_all(Options),
    case [{Option ++ " all", field_name(Table#table.name, Field#field.name)}
          || {Option, _} <- lists:usort(ForAll), Table <- Tables, Field <- Table#table.fields, doubtful_lists(Field, Table) =/= []] of
        [] -> Tables;
        Answers -> typed_tables(Backup, Schema, Answers ++ (Options -- ForAll))
    end.

-spec infer(tuple(), pos_integer(), tables()) -> tables().
infer(Record, Position, Tables) ->
    #table{name = Name, def = Def, fields = Fields} = Table = map_get(element(1, Record), Tables),
    Key = element(2, Record),

    Tables#{Name := case tuple_size(Record) =:= length(setting(attributes, Def)) + 1 of
        false -> Table#table{misshapen_key = [Key]};
        true -> Table#table{fields = [widened(Field, Record) || Field <- Fields], records = Table#table.records + 1,
                            last_position = Position, last_key = [Key],
                            has_repeated_key = Table#table.has_repeated_key orelse Table#table.last_key =:= [Key],
                            doubled_key = case is_in_earlier_fragment(Record, Table) of true -> [Key]; false -> Table#table.doubled_key end}
    end}.

%% A write that bypasses `mnesia_frag' can put a key into two fragments. Beyond the size that dets allows, only `load' notices that.
-spec is_in_earlier_fragment(tuple(), #table{}) -> boolean().
is_in_earlier_fragment(_, #table{sources = Sources}) when map_size(Sources) =:= 1 -> false;
is_in_earlier_fragment(Record, #table{name = Name, def = Def}) ->
    Identity = case kind(Def) of "bag" -> Record; _ -> {Name, element(2, Record)} end,
    dets:insert_new(merged_keys, {erlang:md5(external_form(Identity))}) =:= false.

-spec widened(#field{}, tuple()) -> #field{}.
widened(#field{type = term} = Field, _) -> Field;
widened(#field{place = Place, signs = Signs} = Before, Record) ->
    Term = element(Place, Record),
    Field = Before#field{signs = signs(Term, [], Before, Signs)},

    try Field#field{type = type_with(Term, Field)}
    catch {unfit, Why} -> Field#field{type = json, misfit = text("with the key ~0tP it ~ts", [element(2, Record), 12, Why])}
    end.

-spec type_with(term(), #field{}) -> type().
type_with(_, #field{type = json}) -> json;
type_with(Term, #field{type = Type, chosen = Chosen, merges = Merges} = Field) ->
    case join(Type, type_of(Term, Field), Merges) of
        Type -> Type;
        Wider ->
            is_shallow(Wider) orelse throw({unfit, "nests too deeply for a type"}),
            Chosen =:= false orelse string:equal(type_name(logical, Wider), Chosen) orelse throw({unfit, ["needs ", type_name(logical, Wider)]}),
            Wider
    end.

%% `Outer' has an item for each term around this term: the tag of a record, or `[]'.
-spec signs(term(), Outer :: [term()], #field{}, signs()) -> signs().
signs(Term, Outer, Field, Signs) when length(Outer) >= ?TERM_DEPTH_MAX -> signs(Term, [], Field, Signs#{deep => true});
signs(Missing, _, #field{missing = Missing}, Signs) -> Signs;
signs(Word, _, _, Signs) when is_atom(Word) -> with_sign({missing_word, Word}, is_missing_word(Word), Signs);
signs(Term, _, _, Signs) when is_number(Term); Term =:= [] -> Signs;
signs(Bytes, _, _, Signs) when is_binary(Bytes) -> with_sign(control_bytes, has_control_byte(Bytes), Signs);
signs({Kind, Size, _, _, _, _, _, _, Buckets} = Tuple, Outer, Field, Signs) when Kind =:= dict orelse Kind =:= set, is_integer(Size), is_tuple(Buckets) ->
    signs_of_items(tuple_to_list(Tuple), [[] | Outer], Field, Signs#{{collection, Kind} => true});
signs(Record, Outer, Field, Signs) when is_atom(element(1, Record)) ->
    Tag = {element(1, Record), tuple_size(Record)},
    signs_of_items(tuple_to_list(Record), [Tag | Outer], Field, with_sign(tree, lists:member(Tag, Outer), Signs));
signs(Tuple, Outer, Field, Signs) when is_tuple(Tuple) -> signs_of_items(tuple_to_list(Tuple), [[] | Outer], Field, Signs);
signs(Map, Outer, Field, Signs) when is_map(Map) -> signs_of_items(maps:keys(Map) ++ maps:values(Map), [[] | Outer], Field, Signs);
signs(List, Outer, Field, Signs) when is_list(List) ->
    case {doubts(List, Field), is_text(List, Field#field.text_lists)} of
        {[Doubt], _} -> Signs#{chars => true, Doubt => List};
        {[], true} -> Signs#{chars => true};
        {[], false} -> signs_of_items(List, [[] | Outer], Field, Signs)
    end;
signs(_, _, _, Signs) -> Signs#{opaque => true}.

-spec signs_of_items(term(), Outer :: [term()], #field{}, signs()) -> signs().
signs_of_items([], _, _, Signs) -> Signs;
signs_of_items([Item | Rest], Outer, Field, Signs) -> signs_of_items(Rest, Outer, Field, signs(Item, Outer, Field, Signs));
signs_of_items(ImproperTail, Outer, Field, Signs) -> signs(ImproperTail, Outer, Field, Signs).

-spec with_sign(sign(), boolean(), signs()) -> signs().
with_sign(Sign, true, Signs) -> Signs#{Sign => true};
with_sign(_, false, Signs) -> Signs.

-spec has_control_byte(binary()) -> boolean().
has_control_byte(<<Byte, Rest/binary>>) when Byte >= 32; Byte =:= $\t; Byte =:= $\n; Byte =:= $\r -> has_control_byte(Rest);
has_control_byte(Rest) -> Rest =/= <<>>.


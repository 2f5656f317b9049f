%% What the records show about their table

%% JSON takes up to three levels for each level of a term, and `serde_json' reads 128 levels.
-define(TERM_DEPTH_MAX, 32).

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
type_with(Term, #field{type = Type, chosen = Chosen, strict = Strict} = Field) ->
    case join(Type, type_of(Term, Field), Strict) of
        Type -> Type;
        Wider ->
            is_shallow(Wider) orelse throw({unfit, "nests too deeply for a type"}),
            Chosen =:= false orelse string:equal(type_name(logical, Wider), Chosen) orelse throw({unfit, ["needs ", type_name(logical, Wider)]}),
            Wider
    end.

%% `Outer' has an item for each term around this term: the tag of a record, or `[]'.
-spec signs(term(), Outer :: [term()], #field{}, Signs) -> Signs when Signs :: #{sign() => true}.
signs(Term, Outer, Field, Signs) when length(Outer) >= ?TERM_DEPTH_MAX -> signs(Term, [], Field, Signs#{deep => true});
signs(Missing, _, #field{missing = Missing}, Signs) -> Signs;
signs(Word, _, _, Signs) when Word =:= nil; Word =:= null; Word =:= undefined -> Signs#{{missing_word, Word} => true};
signs(Term, _, _, Signs) when is_atom(Term); is_number(Term); Term =:= [] -> Signs;
signs(Bytes, _, _, Signs) when is_binary(Bytes) -> with_sign(control_bytes, has_control_byte(Bytes), Signs);
signs({Kind, Size, _, _, _, _, _, _, Buckets}, Outer, Field, Signs) when Kind =:= dict orelse Kind =:= set, is_integer(Size), is_tuple(Buckets) ->
    signs(Buckets, [[] | Outer], Field, Signs#{{collection, Kind} => true});
signs(Record, Outer, Field, Signs) when is_atom(element(1, Record)) ->
    Tag = {element(1, Record), tuple_size(Record)},
    signs_of_items(tuple_to_list(Record), [Tag | Outer], Field, with_sign(tree, lists:member(Tag, Outer), Signs));
signs(Tuple, Outer, Field, Signs) when is_tuple(Tuple) -> signs_of_items(tuple_to_list(Tuple), [[] | Outer], Field, Signs);
signs(Map, Outer, Field, Signs) when is_map(Map) -> signs_of_items(maps:keys(Map) ++ maps:values(Map), [[] | Outer], Field, Signs);
signs(List, Outer, #field{text_lists = TextLists} = Field, Signs) when is_list(List) ->
    MayBeUtf8 = TextLists =/= none andalso TextLists =/= utf8 andalso looks_like_utf8(List),
    case is_text(List, TextLists) of
        true -> with_sign(utf8_list, MayBeUtf8, Signs#{chars => true});
        false -> signs_of_items(List, [[] | Outer], Field, with_sign(utf8_list, MayBeUtf8, Signs))
    end;
signs(_, _, _, Signs) -> Signs#{opaque => true}.

-spec signs_of_items(term(), Outer :: [term()], #field{}, Signs) -> Signs when Signs :: #{sign() => true}.
signs_of_items([], _, _, Signs) -> Signs;
signs_of_items([Item | Rest], Outer, Field, Signs) -> signs_of_items(Rest, Outer, Field, signs(Item, Outer, Field, Signs));
signs_of_items(ImproperTail, Outer, Field, Signs) -> signs(ImproperTail, Outer, Field, Signs).

-spec with_sign(sign(), boolean(), Signs) -> Signs when Signs :: #{sign() => true}.
with_sign(Sign, true, Signs) -> Signs#{Sign => true};
with_sign(_, false, Signs) -> Signs.

-spec has_control_byte(binary()) -> boolean().
has_control_byte(<<Byte, Rest/binary>>) when Byte >= 32; Byte =:= $\t; Byte =:= $\n; Byte =:= $\r -> has_control_byte(Rest);
has_control_byte(Rest) -> Rest =/= <<>>.

-spec looks_like_utf8(maybe_improper_list()) -> boolean().
looks_like_utf8(List) -> not has_only_integers_below(128, List) andalso is_text(List, utf8).

%% What needs the user's choice before the table can be written.
-spec unfit_records(#table{}) -> [text()].
unfit_records(#table{name = Table, fields = Fields, misshapen_key = Misshapen, doubled_key = Doubled}) ->
    [text("table ~tp, key ~0tP: the record does not have the table's attributes; finish the table's transformation first",
          [Table, Key, 20]) || Key <- Misshapen]
        ++ [text("table ~tp has the key ~0tP in two fragments; delete the wrong record in Mnesia, or leave out --merge-fragments",
                 [Table, Key, 20]) || Key <- Doubled]
        ++ [text("table ~tp: field ~tp does not fit ~s, because ~ts; give another type, or leave out --type", [Table, Name, Chosen, Why])
            || #field{name = Name, chosen = [_ | _] = Chosen, misfit = [_ | _] = Why} <- Fields].


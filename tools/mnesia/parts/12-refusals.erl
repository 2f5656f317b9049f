%% The refusals of what could lose or change a value. Each names its answer, and one run lists them all.

-spec refusals([#table{}], Writer :: node(), options()) -> [text()].
refusals(Tables, Writer, Options) ->
    FromRam = [Name || #table{name = Name, sources = Sources} <- Tables,
                       lists:any(fun(Def) -> may_come_from_ram(Def, Writer) end, maps:values(Sources))],
    Local = [Name || #table{name = Name, def = Def} <- Tables, setting(local_content, Def) =:= true],
    HasDoubtfulLists = [Field || Table <- Tables, Field <- Table#table.fields, doubtful_lists(Field, Table) =/= []] =/= [],

    [["the source may lack the records of these ram tables: ", table_names(FromRam), "; if the source is ", ?GUIDES_BACKUP,
      ", or if the tables may arrive empty or outdated, give --has-ram-tables; to leave them out, give ", skip_options(FromRam)]
     || FromRam =/= [], not has_flag("--has-ram-tables", Options)]
        ++ [["each node has its own records in these tables with local content: ", table_names(Local), "; to bring the source node's "
             "records to all nodes, give --replicate-local-content; to leave the tables out, give ", skip_options(Local)]
            || Local =/= [], not has_flag("--replicate-local-content", Options)]
        ++ lists:flatmap(fun table_refusals/1, Tables)
        ++ ["each field with such lists needs an answer, which may also be its --type; to answer for all fields that have no answer "
            "of their own, give --as-list all, --as-text all or --as-utf8 all" || HasDoubtfulLists].

%% A node without a copy reads its backup from any other node.
-spec may_come_from_ram(def(), Writer :: node()) -> boolean().
may_come_from_ram(Def, Writer) ->
    setting(ram_copies, Def) =/= [] andalso not lists:member(Writer, setting(disc_copies, Def) ++ setting(disc_only_copies, Def)).

-spec directory_refusals(string(), #{atom() => absent | unclosed | damaged | unloaded}, schema(), options()) -> [text()].
directory_refusals(Source, Faults, Schema, Options) ->
    Unclean = ["the node still runs, or was not stopped cleanly, so its last writes may be missing" || is_unclosed(filename:join(Source, "LATEST.LOG"))]
        ++ [text("table ~tp needs a repair, which may drop records", [Name]) || {Name, unclosed} <- maps:to_list(Faults)],

    [[Cause, "; export ", ?GUIDES_BACKUP, ", or the directory after init:stop/0; to export what Mnesia can recover, give --accept-unclean-stop"]
     || not has_flag("--accept-unclean-stop", Options), Cause <- Unclean]
        ++ [[lost_table(Fault, Name, Source), "; to leave the table out, give ", skip_options([base_table(Name, map_get(Name, Schema))])]
            || {Name, Fault} <- maps:to_list(Faults), Fault =/= unclosed].

-spec lost_table(absent | damaged | unloaded, atom(), Source :: string()) -> text().
lost_table(absent, Name, _) -> text("this directory lacks the records of table ~tp; export another node's directory or ~s", [Name, ?GUIDES_BACKUP]);
lost_table(damaged, Name, Source) -> text("~ts.DAT is damaged or cut short; export an intact copy", [filename:join(Source, Name)]);
lost_table(unloaded, Name, _) -> text("table ~tp does not load; start the node, and take ~s", [Name, ?GUIDES_BACKUP]).

-spec table_refusals(#table{}) -> [text()].
table_refusals(#table{name = Name, fields = Fields, misshapen_key = Misshapen, doubled_key = Doubled} = Table) ->
    [text("table ~tp, key ~0tP: the record does not have the table's attributes; finish the table's transformation first, or give ~ts",
          [Name, Key, 20, skip_options([Name])]) || Key <- Misshapen]
        ++ [text("table ~tp has the key ~0tP in two fragments; delete the wrong record in Mnesia, or give ~ts",
                 [Name, Key, 20, skip_options([Name])]) || Key <- Doubled]
        ++ [text("table ~tp: field ~tp ~ts", [Name, Field#field.name, Cause]) || Field <- Fields, Cause <- field_refusals(Field, Table)].

-spec field_refusals(#field{}, #table{}) -> [text()].
field_refusals(#field{chosen = [_ | _] = Chosen, misfit = [_ | _] = Why}, _) ->
    [["does not fit ", Chosen, ", because ", Why, "; give another type, or leave out --type"]];
field_refusals(#field{type = Type, missing = Missing} = Field, #table{name = Name} = Table) ->
    [list_refusal(List, Name, Field) || List <- lists:sublist(doubtful_lists(Field, Table), 1)]
        ++ [text("has the atom ~p, which may be a missing value; if it is, give ~ts, or --missing ~p for all fields; for the text \"~p\", "
                 "give ~ts, or --missing ~p for all fields",
                 [Word, missing_option(Name, Field, Word), Word, Word, missing_option(Name, Field, Missing), Missing])
            || {missing_word, Word} <- text_kinds(Type), not is_json_text(Field, Table)].

%% An example of each kind of list that would become text on a guess, the bytes of UTF-8 first.
%% A `string' of --type says that the lists are text, but not whether they are its characters or its bytes.
-spec doubtful_lists(#field{}, #table{}) -> [[char()]].
doubtful_lists(#field{chosen = [_ | _], misfit = [_ | _]}, _) -> [];
doubtful_lists(#field{type = Type, chosen = Chosen, signs = Signs} = Field, Table) ->
    Doubts = case Type =:= json orelse is_json_text(Field, Table) of
        true -> maps:keys(Signs);
        false -> text_kinds(Type) -- [{list, printable} || Chosen =/= false]
    end,
    [map_get(Doubt, Signs) || Doubt <- [{list, utf8}, {list, printable}], lists:member(Doubt, Doubts)].

-spec list_refusal([char()], atom(), #field{}) -> text().
list_refusal(List, Table, Field) ->
    Reading = fun(Option, Characters) -> [", or ", field_option(Option, Table, Field), " for the text ", io_lib:write_string(string:slice(Characters, 0, 60))] end,

    [text("has the list ~W, which may be numbers or text; give ~ts for numbers", [List, 12, field_option("--as-list", Table, Field)]),
     [Reading("--as-utf8", unicode:characters_to_list(list_to_binary(List))) || not has_only_integers_below(128, List), is_text(List, utf8)],
     [Reading("--as-text", List) || is_text(List, Field#field.text_lists)]].

-spec skip_options([atom()]) -> text().
skip_options(Tables) -> lists:join(" ", [["--skip-table ", shell_word(atom_to_list(Table))] || Table <- Tables]).


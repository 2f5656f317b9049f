%% The command: its arguments and its steps

-define(USAGE,
    "usage: mnesia-export.escript SOURCE OUTPUT [OPTIONS]\n\n"
    "SOURCE is a Mnesia backup, or the directory of a stopped node. Load OUTPUT with `store-admin load --all`.\n"
    "The matching Rust structs go to stdout. Repeat an option for several tables or fields.\n\n"
    "  --table TABLE               export only this table\n"
    "  --skip-table TABLE          leave the table out\n"
    "  --has-ram-tables            SOURCE has the records of its ram tables, as the guide's backup has\n"
    "  --replicate-local-content   give all nodes the source node's records of tables with local content\n"
    "  --accept-unclean-stop       export what Mnesia can recover from the directory of a killed node\n"
    "  --missing ATOM              the atom for a missing value [default: nil in tables named Elixir.*, else undefined]\n"
    "  --missing TABLE.FIELD=ATOM  that atom for one field\n"
    "  --type 'TABLE.FIELD=TYPE'   give the field this type, such as i64?, list<i64>, bytes or json\n"
    "  --as-list TABLE.FIELD       take the field's lists for numbers, even if they are printable\n"
    "  --as-text TABLE.FIELD       take the field's printable lists for characters\n"
    "  --as-utf8 TABLE.FIELD       take the field's lists for the bytes of UTF-8 text\n"
    "  --as-bytes TABLE.FIELD      keep the field as the bytes of term_to_binary\n"
    "  --skip-field TABLE.FIELD    leave the field out\n\n"
    "--as-list, --as-text and --as-utf8 also take the word `all`, which answers for all lists that would be refused.\n").
-define(FLAGS, ["--has-ram-tables", "--replicate-local-content", "--accept-unclean-stop"]).
-define(TABLE_OPTIONS, ["--table", "--skip-table"]).
-define(LIST_OPTIONS, ["--as-list", "--as-text", "--as-utf8"]).
-define(FIELD_OPTIONS, ["--skip-field", "--as-bytes" | ?LIST_OPTIONS]).

-spec main([string()]) -> ok.
main([Help]) when Help =:= "--help"; Help =:= "-h" -> io:put_chars(?USAGE);
main(Words) ->
    ok = io:setopts(standard_error, [{encoding, unicode}]),
    try arguments(Words, [], []) of
        {[Source, Output], Options} -> export(Source, Output, Options);
        _ -> io:put_chars(standard_error, ?USAGE), halt(2)
    catch {unknown, Word} -> say("error: ~tp is unknown, or lacks its value\n\n~s", [Word, ?USAGE]), halt(2)
    end.

-spec arguments([string()], [string()], options()) -> {[string()], options()}.
arguments([], Paths, Options) -> {Paths, Options};
%% The guide of 0.1.6 has this option in its command.
arguments(["--merge-fragments" | Rest], Paths, Options) -> arguments(Rest, Paths, Options);
arguments(["-" ++ _ = Name | Rest], Paths, Options) ->
    case {lists:member(Name, ?FLAGS), lists:member(Name, ["--missing", "--type"] ++ ?TABLE_OPTIONS ++ ?FIELD_OPTIONS), Rest} of
        {true, _, _} -> arguments(Rest, Paths, [{Name, ""} | Options]);
        {_, true, [Value | More]} -> arguments(More, Paths, [{Name, Value} | Options]);
        _ -> throw({unknown, Name})
    end;
arguments([Path | Rest], Paths, Options) -> arguments(Rest, Paths ++ [Path], Options).

-spec export(string(), string(), options()) -> ok.
export(Source, Output, Options) ->
    Scratch = Output ++ ".part-" ++ os:getpid(),
    try
        filelib:is_file(Output) andalso refuse("~ts exists and is not overwritten; name another file", [Output]),
        must(file:make_dir(Scratch), Output),
        must(file:change_mode(Scratch, 8#700), Output),
        try convert(Source, Scratch, Output, Options) after application:stop(mnesia), file:del_dir_r(Scratch) end
    catch {refused, Causes} -> [say("error: ~ts", [Cause]) || Cause <- Causes], halt(1)
    end.

-spec convert(string(), string(), string(), options()) -> ok.
convert(Source, Scratch, Output, Options) ->
    is_unclosed(Source) andalso refuse("~ts is unfinished; take the backup again", [Source]),
    {Backup, OriginalSchema, Writer, Gaps} = case filelib:is_dir(Source) of
        true -> back_up_directory(Source, Scratch, Options);
        false -> {Source, #{}, writing_node(Source), []}
    end,
    [must(dets:open_file(List, [{file, filename:join(Scratch, List)}]), Scratch) || List <- [deletions, merged_keys]],
    Schema = maps:merge(fold_backup(Backup, fun survey/3, #{}), OriginalSchema),

    Typed = typed_tables(Backup, selected(Schema, Options), Options),
    refuse_all(Gaps ++ refusals(Typed, Writer, Options)),
    Passes = passes(Typed),

    Dump = filename:join(Scratch, "dump"),
    Written = write_dump(Dump, Backup, Passes),
    must(file:rename(Dump, Output), Output),

    Tables = lists:append(Passes),
    report(Tables),
    io:put_chars(rust_structs(Tables)),
    Merged = lists:sum([Table#table.records || Table <- Tables]) - Written,
    Merged > 0 andalso say("warning: ~b records of bags differ only in a skipped field, and are left out", [Merged]),
    say("wrote ~b records; load them with: store-admin load --all ~ts", [Written, shell_word(Output)]).


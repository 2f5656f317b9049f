%% The command: its arguments and its steps

-define(USAGE,
    "usage: mnesia-export.escript SOURCE OUTPUT [OPTIONS]\n\n"
    "SOURCE is a Mnesia backup, or the directory of a stopped node. Load OUTPUT with `store-admin load --all`.\n"
    "The matching Rust structs go to stdout. Repeat an option for several tables or fields.\n\n"
    "  --table TABLE               export only this table\n"
    "  --merge-fragments           export each fragmented table as one table\n"
    "  --missing ATOM              the atom for a missing value; nil for Elixir [default: undefined]\n"
    "  --missing TABLE.FIELD=ATOM  that atom for one field\n"
    "  --type 'TABLE.FIELD=TYPE'   give the field this type, such as i64?, list<i64>, bytes or json\n"
    "  --as-list TABLE.FIELD       take the field's lists for numbers, even if they are printable\n"
    "  --as-utf8 TABLE.FIELD       take the field's lists for the bytes of UTF-8 text\n"
    "  --as-bytes TABLE.FIELD      keep the field as the bytes of term_to_binary\n"
    "  --skip-field TABLE.FIELD    leave the field out\n").
-define(FIELD_OPTIONS, ["--skip-field", "--as-bytes", "--as-list", "--as-utf8"]).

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
arguments(["--merge-fragments" = Name | Rest], Paths, Options) -> arguments(Rest, Paths, [{Name, ""} | Options]);
arguments(["-" ++ _ = Name | Rest], Paths, Options) ->
    Rest =/= [] andalso lists:member(Name, ["--table", "--missing", "--type" | ?FIELD_OPTIONS]) orelse throw({unknown, Name}),
    arguments(tl(Rest), Paths, [{Name, hd(Rest)} | Options]);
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
    {Backup, OriginalSchema} = case filelib:is_dir(Source) of
        true -> back_up_directory(Source, Scratch, Options);
        false -> {Source, #{}}
    end,
    is_unclosed(Backup) andalso refuse("~ts is unfinished; take the backup again", [Backup]),
    [must(dets:open_file(List, [{file, filename:join(Scratch, List)}]), Scratch) || List <- [deletions, merged_keys]],
    Schema = maps:merge(fold_backup(Backup, fun survey/3, #{}), OriginalSchema),
    Origin = if Backup =:= Source -> {backup_of, writing_node(Backup)}; true -> directory end,

    length(lists:usort(common_missing_words(Options))) > 1 andalso
        say("warning: only the last --missing ATOM counts; for a field with another atom, give --missing TABLE.FIELD=ATOM", []),
    Untyped = new_tables(selected(Schema, Options), Options),
    Typed = lists:sort(maps:values(fold_records(Backup, maps:values(Untyped), fun infer/3, Untyped))),
    refuse_all(lists:flatmap(fun unfit_records/1, Typed)),
    Passes = passes([with_columns(Table) || Table <- Typed]),

    Dump = filename:join(Scratch, "dump"),
    Written = write_dump(Dump, Backup, Passes),
    must(file:rename(Dump, Output), Output),

    Tables = lists:append(Passes),
    report(Tables, Schema, Origin),
    io:put_chars(rust_structs(Tables)),
    Merged = lists:sum([Table#table.records || Table <- Tables]) - Written,
    Merged > 0 andalso say("warning: ~b records of bags differ only in a skipped field, and are left out", [Merged]),
    say("wrote ~b records; load them with: store-admin load --all ~ts", [Written, shell_word(Output)]).


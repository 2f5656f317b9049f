%% Messages

-spec field_name(atom(), atom()) -> string().
field_name(Table, Field) -> lists:concat([Table, ".", Field]).

-spec table_names([atom()]) -> text().
table_names(Tables) -> lists:join(", ", [text("~tp", [Name]) || Name <- lists:sort(Tables)]).

-spec field_option(string(), atom(), #field{}) -> text().
field_option(Option, Table, #field{name = Name}) -> [Option, " ", shell_word(field_name(Table, Name))].

-spec type_option(atom(), #field{}, text()) -> text().
type_option(Table, #field{name = Name}, Type) -> ["--type ", shell_word([field_name(Table, Name), "=", Type])].

-spec missing_option(atom(), #field{}, atom()) -> text().
missing_option(Table, #field{name = Name}, Word) -> ["--missing ", shell_word([field_name(Table, Name), "=", atom_to_list(Word)])].

%% A word that a user can copy into a command.
-spec shell_word(text()) -> text().
shell_word(Text) ->
    Printable = re:replace(Text, "[[:cntrl:]\\x{80}-\\x{9f}]", "?", [global, unicode, {return, list}]),
    case re:run(Printable, "^[A-Za-z0-9_./=@-]+$", [unicode]) of
        nomatch -> [$', string:replace(Printable, "'", "'\\''", all), $'];
        _ -> Printable
    end.

-spec must(term(), Subject :: string()) -> term().
must(ok, _) -> ok;
must({ok, Value}, _) -> Value;
must(Failure, Subject) -> refuse("~ts: ~ts", [Subject, cause(Failure)]).

-spec cause(term()) -> text().
cause({error, Reason}) -> cause(Reason);
cause({file_error, _, Reason}) -> cause(Reason);
cause({not_a_log_file, _}) -> "damaged, or no Mnesia backup; name a file of mnesia:backup/1, or a node's directory";
cause(Reason) when is_atom(Reason) -> file:format_error(Reason);
cause(Reason) -> io_lib:format("~0tP", [Reason, 30]).

-spec refuse(string(), [term()]) -> no_return().
refuse(Format, Values) -> throw({refused, [text(Format, Values)]}).

-spec refuse_all([text()]) -> ok.
refuse_all([]) -> ok;
refuse_all(Causes) -> throw({refused, Causes}).

-spec text(string(), [term()]) -> text().
text(Format, Values) -> io_lib:format(Format, Values).

-spec say(string(), [term()]) -> ok.
say(Format, Values) -> io:format(standard_error, Format ++ "\n", Values).

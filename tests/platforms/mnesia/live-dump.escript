#!/usr/bin/env escript
%% Prints the checkpoints and the tables of a running node as JSON, as Mnesia's readers see the tables.
%% This script is the test's independent witness, so it must share no code with the export.
-mode(compile).

main([Name]) ->
    %% A name among the emulator's flags would start an epmd even when the script is only linted.
    {ok, _} = net_kernel:start(list_to_atom("dump" ++ os:getpid() ++ "@localhost"), #{name_domain => shortnames, hidden => true}),
    Node = list_to_atom(Name),
    Mnesia = fun(Function, Arguments) -> erpc:call(Node, mnesia, Function, Arguments) end,

    Tables = [table(Mnesia, Table) || Table <- lists:sort(Mnesia(system_info, [tables])), is_whole(Mnesia, Table)],
    Checkpoints = length(Mnesia(system_info, [checkpoints])),
    io:put_chars(array([integer_to_list(Checkpoints), array(Tables)])).

%% A reader sees the further fragments through the first fragment.
is_whole(_, schema) ->
    false;
is_whole(Mnesia, Table) ->
    proplists:get_value(base_table, Mnesia(table_info, [Table, frag_properties]), Table) =:= Table.

table(Mnesia, Table) ->
    Info = fun(Item) -> Mnesia(table_info, [Table, Item]) end,
    Records = Mnesia(activity, [transaction, fun mnesia:select/2, [Table, [{'_', [], ['$_']}]], mnesia_frag]),
    tagged({Table, Info(type), Info(storage_type), Info(attributes), lists:sort(Records)}).

%% Each term is [KIND, CONTENT]. The content is a list of terms, or hexadecimal digits.
tagged(Term) when is_atom(Term) -> leaf("atom", atom_to_binary(Term));
tagged(Term) when is_integer(Term) -> leaf("integer", integer_to_binary(Term));
tagged(Term) when is_float(Term) -> leaf("float", <<Term/float>>);
tagged(Term) when is_binary(Term) -> leaf("binary", Term);
tagged(Term) when is_tuple(Term) -> branch("tuple", tuple_to_list(Term));
tagged(Term) when is_map(Term) -> branch("map", maps:to_list(Term));
tagged(Term) when length(Term) >= 0 -> branch("list", Term);
tagged(Term) when is_list(Term) -> branch("improper", with_tail(Term));
tagged(Term) when is_pid(Term) -> leaf("pid", external(Term));
tagged(Term) when is_port(Term) -> leaf("port", external(Term));
tagged(Term) when is_reference(Term) -> leaf("reference", external(Term));
tagged(Term) when is_function(Term) -> leaf("function", external(Term)).

%% From Erlang/OTP 26 on, this version of the format is the default.
external(Term) -> term_to_binary(Term, [{minor_version, 2}]).

with_tail([Head | Tail]) -> [Head | with_tail(Tail)];
with_tail(Tail) -> [Tail].

leaf(Kind, Bytes) -> array([quoted(Kind), quoted(binary:encode_hex(Bytes))]).

branch(Kind, Terms) -> array([quoted(Kind), array([tagged(Term) || Term <- Terms])]).

quoted(Text) -> [$", Text, $"].

array(Items) -> [$[, lists:join($,, Items), $]].

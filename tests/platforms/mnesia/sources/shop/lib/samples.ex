defmodule Shop.Samples do
  @moduledoc "The shop's records, with the values that Elixir programs store."

  alias Shop.{Address, Customer, Job, Line, Order, Price, Session, Setting, Step, Stock}

  def write do
    records = customers() ++ orders() ++ steps() ++ prices() ++ sessions() ++ stock() ++ settings() ++ jobs()
    :mnesia.activity(:transaction, fn -> Enum.each(records, &:mnesia.write/1) end, [], :mnesia_frag)
  end

  defp customers do
    [
      {Customer, 1, "ann@example.org", ~D[1990-02-28], true, :company, %Address{city: "Zürich", zip: 8001}, MapSet.new([:new, :vip])},
      {Customer, 2, "bo@example.org", nil, nil, :person, nil, MapSet.new()},
      {Customer, 3, "chen@example.org", ~D[2001-12-31], false, :person, %Address{city: "上海", floor: 3}, MapSet.new(["a", 1])}
    ]
  end

  defp orders do
    tea = %Line{article: "tea", count: 2, price: 4.5}

    [
      {Order, 1001, 1, ~U[2026-03-01 12:00:00.123456Z], [tea, %{tea | article: "cup"}], 18, %{"gift" => true, "floor" => 3}},
      {Order, 1002, 3, ~U[2026-03-02 08:30:00Z], [], 0.1, %{}},
      {Order, 1003, 1, ~U[1969-12-31 23:59:59Z], [tea], 9.0, %{:by => "phone", "text" => nil, 7 => [wrap: :paper]}}
    ]
  end

  defp steps do
    for {state, hour} <- [ordered: 9, paid: 10, cancelled: 11], order <- [1001, 1003] do
      {Step, order, state, NaiveDateTime.new!(2026, 3, 1, hour, 0, 0)}
    end
  end

  defp prices do
    for article <- ["tea", "cup"], day <- [9, 10], do: {Price, {article, Date.new!(2026, 3, day)}, 400 + day}
  end

  defp sessions do
    [
      {Session, <<255, 0, 1>>, 1, {{127, 0, 0, 1}, 4000}, [locale: "de", cart: [1001, 1002]]},
      {Session, "plain", nil, nil, []}
    ]
  end

  # Only one fragment has a record with a shelf, so the fragments alone would get different types.
  defp stock do
    for article <- 1..40, do: {Stock, article, article * 3, if(article == 17, do: "B2")}
  end

  defp settings do
    [
      {Setting, :timeout, :infinity},
      {Setting, "timeout", 5000},
      {Setting, 1, 2 ** 70},
      {Setting, 1.0, -1.0e-7},
      {Setting, 1.5e15, 2 ** 64 - 1},
      {Setting, {:feature, "chat"}, 1..10},
      {Setting, %{region: :eu, level: 2}, %{"$ref" => "a\t\"b\"\\"}},
      {Setting, [:log, :path], ~c"logs/shop"},
      {Setting, "greeting\n\u007F", ["Hello, " | "you"]},
      {Setting, %{10 => :a, 9 => :b, "c" => 1}, <<200, 201>>},
      {Setting, :url, URI.parse("https://example.org/a?b=1")},
      {Setting, nil, :undefined}
    ]
  end

  defp jobs do
    [{Job, 1, Process.whereis(:init), make_ref(), &String.upcase/1}]
  end
end

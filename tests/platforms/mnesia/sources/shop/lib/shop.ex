defmodule Shop.Address do
  defstruct [:city, :zip, floor: nil]
end

defmodule Shop.Line do
  defstruct [:article, :count, :price]
end

defmodule Shop do
  @moduledoc "The tables of a small shop: each kind of table, and each copy mode."

  def create_tables do
    :stopped = :mnesia.stop()
    Application.put_env(:mnesia, :dir, String.to_charlist(System.fetch_env!("SHOP_DATA")))
    :ok = :mnesia.create_schema([node()])
    :ok = :mnesia.start()

    here = [node()]
    fragments = [n_fragments: 4, node_pool: here, n_disc_copies: 1]

    create(Shop.Customer, [:id, :email, :born, :admin?, :type, :address, :tags], disc_copies: here, index: [:email])
    create(Shop.Order, [:id, :customer, :placed_at, :lines, :total, :notes], disc_only_copies: here)
    create(Shop.Step, [:order, :state, :at], disc_copies: here, type: :bag)
    create(Shop.Price, [:article_and_day, :cents], disc_copies: here, type: :ordered_set)
    create(Shop.Session, [:token, :customer, :peer, :assigns], ram_copies: here)
    create(Shop.Stock, [:article, :count, :shelf], frag_properties: fragments)
    create(Shop.Setting, [:key, :value], disc_copies: here)
    create(Shop.Job, [:id, :owner, :monitor, :run], ram_copies: here)
  end

  defp create(table, attributes, options) do
    {:atomic, :ok} = :mnesia.create_table(table, [attributes: attributes] ++ options)
  end
end

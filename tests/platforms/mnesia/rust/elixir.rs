/// Finds a price by a key that holds a `Date`.
async fn look_up(client: &Client) -> Outcome<String> {
    let day = json!({
        "year": 2026,
        "month": 3,
        "day": 9,
        "calendar": {"$atom": "Elixir.Calendar.ISO"},
        "__struct__": {"$atom": "Elixir.Date"},
    });

    let prices = client.table::<ElixirShopPrice>().await?;
    let price =
        prices.get(canonical_text(json!({"$tuple": ["tea", day]}))).await?.ok_or("tea has no price")?;

    assert_eq!(price.cents, 409);
    Ok(format!("the price of tea on a date, {} cents", price.cents))
}

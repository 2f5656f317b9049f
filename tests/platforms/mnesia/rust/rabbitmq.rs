/// Finds a binding by its key, which has the source, the routing key, the destination and the arguments.
async fn look_up(client: &Client) -> Outcome<String> {
    let resource = |kind, name| json!({"$tuple": [{"$atom": "resource"}, "shop", {"$atom": kind}, name]});
    let binding = |pages: i64| {
        let arguments = json!([
            {"$tuple": ["pages", {"$atom": "long"}, pages]},
            {"$tuple": ["rate", {"$atom": "double"}, 0.5]},
            {"$tuple": ["x-match", {"$atom": "longstr"}, "all"]},
        ]);
        let (source, destination) = (resource("exchange", "documents"), resource("queue", "invoices"));
        canonical_text(json!({"$tuple": [{"$atom": "binding"}, source, "", destination, arguments]}))
    };

    let routes = client.table::<RabbitDurableRoute>().await?;
    let route = routes.get(binding(2)).await?.ok_or("the binding is missing")?;

    assert!(routes.get(binding(3)).await?.is_none());
    Ok(format!("the binding {}", route.binding))
}

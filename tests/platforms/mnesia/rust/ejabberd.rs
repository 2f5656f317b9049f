/// Finds a vCard by its user and host, and reads the full name from the XML.
async fn look_up(client: &Client) -> Outcome<String> {
    let vcards = client.table::<Vcard>().await?;
    let card = vcards.get(("ann".to_owned(), "localhost".to_owned())).await?.ok_or("ann has no vCard")?;

    // An element is `{xmlel, Name, Attributes, Children}`, and its text is `{xmlcdata, Text}`.
    let children = card.vcard["$tuple"][3].as_array().ok_or("the vCard is no element")?;
    let element = children.iter().find(|child| child["$tuple"][1] == "FN").ok_or("the vCard has no name")?;
    let full_name = &element["$tuple"][3][0]["$tuple"][1];

    assert_eq!(full_name, "Ann Müller");
    Ok(format!("the vCard of {full_name}"))
}

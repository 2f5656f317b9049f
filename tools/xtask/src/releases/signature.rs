//! A part of rustdoc's JSON as one line of text, which is equal for two builds if users see no difference.

use serde_json::Value;

/// Members that say nothing about how an item is used, or that are compared by themselves.
const LEFT_OUT: [&str; 9] = [
    "id",
    "items",
    "impls",
    "implementations",
    "has_body",
    "is_const",
    "provided_trait_methods",
    "value",
    "const",
];

/// Ends a name that rustdoc has not resolved with the last segment of the path in the source.
fn completed(name: String, written: &Value) -> String {
    let last = written.as_str().and_then(|path| path.rsplit("::").next()).unwrap_or_default();
    if name.ends_with("::") { name + last } else { name }
}

/// Renders types, generics and signatures. `name` gives the public name of the type or trait with an id.
pub(super) fn render(value: &Value, name: &dyn Fn(&Value) -> String) -> String {
    let list =
        |parts: Vec<String>| parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(", ");
    match value {
        Value::Null | Value::Bool(false) => String::new(),
        Value::String(text) => text.clone(),
        Value::Bool(true) | Value::Number(_) => value.to_string(),
        // The empty tuple must not look like nothing.
        Value::Object(members)
            if members.get("tuple").is_some_and(|parts| *parts == Value::Array(Vec::new())) =>
        {
            "()".into()
        }
        Value::Array(parts) => list(parts.iter().map(|part| render(part, name)).collect()),
        Value::Object(members) => {
            let member = |(key, value): (&String, &Value)| match (key.as_str(), value) {
                ("path", _) => completed(members.get("id").map(name).unwrap_or_default(), value),
                // Callers do not name parameters.
                ("inputs", Value::Array(inputs)) if members.contains_key("is_c_variadic") => {
                    let types = inputs.iter().filter_map(|input| input.get(1));
                    format!("({})", list(types.map(|input| render(input, name)).collect()))
                }
                (_, Value::Bool(true)) if !LEFT_OUT.contains(&key.as_str()) => key.clone(),
                ("resolved_path" | "type" | "args" | "primitive" | "generic" | "sig" | "header", _) => {
                    render(value, name)
                }
                _ if LEFT_OUT.contains(&key.as_str()) => String::new(),
                _ => Some(render(value, name))
                    .filter(|inner| !inner.is_empty())
                    .map_or_else(String::new, |inner| format!("{key}({inner})")),
            };
            members.iter().map(member).filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
        }
    }
}

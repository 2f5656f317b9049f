//! `openapi.json` describes what the server does.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;
use tabularaft::internal::wire::AdminRequest;
use tabularaft::services::Service;
use tabularaft_tests::{PATIENCE, eventually};

use super::support::{in_tools, one_node, put_word};

/// Each method and path of the description, with the table `disc_word` and the key `a`.
pub(super) fn operations(description: &Value) -> Vec<(String, String, &Value)> {
    let paths = description["paths"].as_object().unwrap().iter();
    let all = paths
        .flat_map(|(path, methods)| methods.as_object().unwrap().iter().map(move |method| (path, method)));
    let filled = |path: &str| path.replace("{table}", "disc_word").replace("{key}", "a");
    all.map(|(path, (method, operation))| (method.to_uppercase(), filled(path), operation)).collect()
}

fn resolved<'a>(description: &'a Value, item: &'a Value) -> &'a Value {
    item["$ref"].as_str().map_or(item, |path| description.pointer(&path[1..]).expect(path))
}

/// Checks the keywords of JSON Schema that the description uses for answers.
fn check(description: &Value, schema: &Value, value: &Value, at: &str) {
    let schema = resolved(description, schema);
    if let Some([inner, _null]) = schema["anyOf"].as_array().map(Vec::as_slice) {
        return if !value.is_null() {
            check(description, inner, value, at)
        };
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    assert!(schema["type"].is_null() || schema["type"].to_string().contains(kind), "{at} is {value}");
    for item in value.as_array().into_iter().flatten() {
        check(description, &schema["items"], item, at);
    }
    let Some(fields) = value.as_object() else { return };
    for name in schema["required"].as_array().into_iter().flatten() {
        assert!(fields.contains_key(name.as_str().unwrap()), "{at} lacks {name}");
    }
    for (name, field) in fields {
        let of_field = schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
        check(description, of_field, field, &format!("{at}.{name}"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_operation_takes_its_parameters_and_answers_as_described() {
    let (node, http) = one_node().await;
    node.serve("a-service", Service::builder().build()).await.unwrap().keep();
    let _guard = node.lock("a-lock").acquire(Duration::from_secs(30)).await.unwrap();
    let _singleton = node.singleton("a-singleton", async |_| std::future::pending().await).unwrap();
    eventually("the singleton runs", PATIENCE, || node.locks().unwrap().len() == 2).await;
    let (description, http) =
        (http.get("/api/v1/openapi.json").ok(), http.with("accept", "application/json"));
    for (method, path, operation) in operations(&description) {
        let content = &operation["responses"]["200"]["content"];
        let named =
            operation["parameters"].as_array().into_iter().flatten().map(|it| resolved(&description, it));
        let queries =
            named.filter(|it| it["in"] == "query").map(|it| format!("?{}=", it["name"].as_str().unwrap()));
        for query in queries.filter(|_| !path.ends_with("watch")) {
            assert!(!http.get(&format!("{path}{query}")).body.contains("unknown field"), "{path}{query}");
        }
        put_word(&http, "a", "before").ok();
        if content.get("text/event-stream").is_some() {
            let mut watch = http.watch(&path);
            put_word(&http, "a", "after").ok();
            check(
                &description,
                &description["components"]["schemas"]["Change"],
                &watch.next("change").1,
                &path,
            );
            continue;
        }
        let body = match method.as_str() {
            "PUT" | "PATCH" => r#"{"key":"a","word":"w"}"#.into(),
            "POST" if path.ends_with("batch") => {
                r#"{"operations":[{"op":"delete","table":"disc_word","key":"a"}]}"#.into()
            }
            "POST" => AdminRequest::Status.encode(),
            _ => Default::default(),
        };
        let path = if method != "GET" && path.ends_with("records") { path + "?key=a" } else { path };
        let taken = operation["requestBody"]["content"].as_object().and_then(|types| types.keys().next());
        let reply = http.with("content-type", taken.map_or("", String::as_str)).send(&method, &path, body);
        let is_described = |kind: &String| reply.head.contains(&format!("content-type: {kind}"));
        assert!(
            reply.status == 200 && content.as_object().unwrap().keys().any(is_described),
            "{method} {path}: {reply:?}"
        );
        if let Some(json) = content.get("application/json") {
            assert_ne!(reply.json()["items"], Value::Array(Vec::new()), "{path} shows no item");
            check(&description, &json["schema"], &reply.json(), &path);
        }
        let refusal = http.token("wrong").send(&method, &path, "");
        assert_eq!(
            refusal.status == 200,
            operation["security"] == Value::Array(Vec::new()),
            "{method} {path} is open exactly if it says so"
        );
        if refusal.status != 200 {
            check(&description, &description["components"]["schemas"]["Error"], &refusal.json(), &path);
        }
    }
}

#[test]
fn each_route_of_the_api_is_described() {
    let read = |path| std::fs::read_to_string(in_tools(path)).unwrap();
    let (source, description) =
        (read("http/src/api/mod.rs"), read("http/openapi.json").parse::<Value>().unwrap());
    let routes = source.split(".route(\"").skip(1).map(|rest| rest.split('"').next().unwrap());
    let routes: BTreeSet<_> =
        routes.filter(|path| !path.ends_with('/')).map(|path| path.replace('*', "")).collect();
    let paths =
        description["paths"].as_object().unwrap().keys().filter_map(|path| path.strip_prefix("/api/v1"));
    assert_eq!(routes, paths.filter(|path| *path != "/openapi.json").map(str::to_owned).collect());
}

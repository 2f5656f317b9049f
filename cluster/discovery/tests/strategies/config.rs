//! Settings and flags.

use futures::FutureExt as _;
use tabularaft_discovery::{Discovery, DiscoveryConfig, DiscoveryFuture, Form, LocalNode};

use crate::harness::{assert_fails, config, node};

/// EK-40, EK-41
#[test]
fn manual_and_singleton_open_no_discovery() {
    assert_eq!(config("manual", ""), DiscoveryConfig::default());
    assert!(["manual", "singleton"].iter().all(|flag| config(flag, "").open().unwrap().is_none()));
}

/// EK-48
#[test]
fn a_custom_discovery_needs_only_discover() {
    struct Custom;
    impl Discovery for Custom {
        fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
            Box::pin(async { Ok(vec![node.address.clone()]) })
        }
    }
    let node = &node("red", "a:1");
    for call in [Custom.lock(node), Custom.register(node), Custom.unlock(node), Custom.unregister(node)] {
        assert_eq!(call.now_or_never(), Some(Ok(())));
    }
}

#[test]
fn a_flag_means_the_same_as_its_settings_and_first_seed_needs_an_order() {
    for (flag, settings, ordered) in [
        ("static:h:1,[::1]:2", "seeds = ['h:1', '[::1]:2']", true),
        ("file:a:b", "file.path = 'a:b'", true),
        ("command:echo h:1", "command.line = 'echo h:1'", true),
        ("multicast:239.1.1.1:5", "multicast = {group = '239.1.1.1', port = 5}", false),
        ("dns:db.:5", "dns = {name = 'db.', port = 5}", false),
        ("dns-srv:_db._tcp.a", "dns.name = '_db._tcp.a'", false),
        ("etcd:http://a:1,http://[::1]/", "etcd.endpoints = ['http://a:1', 'http://[::1]/']", false),
        ("kubernetes:prod/db", "kubernetes = {namespace = 'prod', service = 'db'}", false),
    ] {
        let parsed = config(flag, "");
        assert_eq!(parsed, toml::from_str(&format!("strategy = '{}'\n{settings}", parsed.strategy)).unwrap());
        assert!(parsed.open().unwrap().is_some());
        assert_eq!(config(flag, "form = 'first-seed'").validate().is_ok(), ordered, "{flag}");
    }
}

#[test]
fn bad_flags_and_settings_are_refused_by_name() {
    for (flag, text) in [("consul", "dns-srv"), ("manual:x", "no argument"), ("dns:a:65536", "PORT")] {
        assert_fails(DiscoveryConfig::default().set_strategy(flag), text);
    }
    for (flag, text) in [
        ("static", "seeds"),
        ("static:h", "HOST:PORT"),
        ("static:h:0", "HOST:PORT"),
        ("file", "file.path"),
        ("command", "command.line"),
        ("dns", "dns.name"),
        ("multicast:10.0.0.1:5", "multicast.group"),
        ("etcd", "etcd.endpoints"),
        ("etcd:https://a", "ca_file"),
        ("etcd:http://u:p@a:1", "without user"),
        ("kubernetes", "kubernetes.service"),
    ] {
        assert_fails(config(flag, "").validate(), text);
    }
    assert_fails(config("kubernetes:a", "kubernetes.api_server = 'http://a'").validate(), "https");
    assert_fails(config("etcd:http://a", "etcd.ca_file = 'ca'").validate(), "https");
    assert_fails(config("etcd:http://a", "etcd.user = 'u'").validate(), "password_file");
    assert_fails(config("manual", "").open_lease().map(drop), "etcd.endpoints");
    assert!(toml::from_str::<DiscoveryConfig>("etcd.password = 'x'").is_err());
    assert!(!format!("{:?}", config("command:login hunter2", "")).contains("hunter2"));
}

#[test]
fn ranges_end_at_their_limits() {
    for (setting, low, high) in [
        ("retry_ms", 10, 5_000),
        ("retry_max_ms", 500, 86_400_000),
        ("refresh_ms", 10, 86_400_000),
        ("give_up_ms", 1, 86_400_000),
        ("etcd.ttl_ms", 1_000, 86_400_000),
        ("etcd.timeout_ms", 10, 25_000),
    ] {
        let check = |value| config("etcd:http://a", &format!("{setting} = {value}")).validate();
        check(low).and(check(high)).unwrap();
        assert_fails(check(low - 1), setting);
        assert_fails(check(high + 1), setting);
    }
}

#[test]
fn a_form_is_read_in_each_spelling() {
    for text in ["alone", "never", "first-seed", "ordinal", "expect(1)", "expect(256)"] {
        assert_eq!(text.parse::<Form>().unwrap().to_string(), text);
    }
    assert!(["expect:3", "expect=3", "expect 3"].iter().all(|text| text.parse() == Ok(Form::Expect(3))));
    for text in ["", "expect", "expect3", "expect(3", "expect(0)", "expect(257)"] {
        assert_fails(text.parse::<Form>(), "1 to 256");
    }
    assert_fails(
        DiscoveryConfig { form: Some(Form::Expect(0)), ..Default::default() }.validate(),
        "1 to 256",
    );
}

//! The setting that the examples of the client's methods share.

/// An example that starts as those of a `Table` do, and with a client `admin` of the node at `address`.
macro_rules! admin_example {
    ($($line:literal)+) => {
        crate::node::example::example!(
            "# use tabularaft::admin::AdminClient;"
            "# let address = node.listen_address().to_string();"
            "# let timeout = std::time::Duration::from_secs(15);"
            "# let admin = AdminClient::connect(&address, None, timeout).await?;"
            $($line)+
        )
    };
}

pub(super) use admin_example;

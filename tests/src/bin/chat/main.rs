//! The chat example under load, in two versions, for the test of a rolling deployment.
//!
//! `chat 1|2 NAME DATA_DIR [PEER]` prints its address. It answers each line on stdin with the number of messages of the
//! other version that it has edited and the number of its rounds. At the end of stdin it prints its likes, and stops. It
//! fails at the first failed operation, lost field or gap in its feed.

use std::error::Error;

use tabularaft::{Node, NodeConfig};

#[expect(clippy::duplicate_mod, reason = "the same code is compiled with the records of each version")]
#[path = "."]
mod first {
    #[path = "../../../../cluster/examples/chat/backend.rs"]
    mod backend;
    pub(crate) mod load;
    #[path = "../../../../cluster/examples/chat/records.rs"]
    pub(crate) mod records;

    const VERSION: &str = "1";

    fn author(name: String) -> records::Author {
        records::Author { id: uuid::Uuid::new_v4(), nick: name }
    }

    /// The author's name, and whether the fields that only this version has are as their writer left them.
    fn inspect(message: &records::Message) -> (&str, bool) {
        let name = &message.author.nick;
        (name, message.client == if name.starts_with(VERSION) { "web" } else { "" })
    }
}

#[path = "."]
mod second {
    #[path = "../../../../cluster/examples/chat/backend.rs"]
    mod backend;
    pub(crate) mod load;
    mod records;

    const VERSION: &str = "2";

    fn author(name: String) -> records::Author {
        records::Author { id: uuid::Uuid::new_v4(), avatar: Some(format!("{name}.png")), name }
    }

    /// As in the first version.
    fn inspect(message: &records::Message) -> (&str, bool) {
        let (name, avatar) = (&message.author.name, &message.author.avatar);
        let expected = name.starts_with(VERSION).then(|| (format!("{name}.png"), message.sent));
        (name, (avatar.clone(), message.seen) == expected.unzip())
    }
}

#[tokio::main(worker_threads = 2)]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [version, name, dir, peer @ ..] = args.as_slice() else {
        return Err("usage: chat 1|2 NAME DATA_DIR [PEER]".into());
    };
    // A write may wait for an election on a loaded machine.
    let config = NodeConfig { write_timeout_ms: 60_000, ..NodeConfig::default() };
    let builder = Node::builder(name).data_dir(dir).listen("127.0.0.1:0").config(config);
    let node = peer.iter().fold(builder, |builder, peer| builder.join(peer)).start().await?;
    let ended = if version == "1" { first::load::run(&node).await } else { second::load::run(&node).await };
    node.shutdown().await;
    ended
}

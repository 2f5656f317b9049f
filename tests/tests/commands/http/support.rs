//! A plain HTTP client, and nodes in this process that serve HTTP.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;

use serde_json::Value;
use tabularaft::Node;
use tabularaft::admin::{AdminClient, TokenRole};
use tabularaft_http::{Server, Settings};
use tabularaft_tests::PATIENCE;

pub(super) fn in_tools(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tools").join(path)
}

/// The stdout of a command that must succeed.
pub(super) fn succeeds(command: &mut Command) -> String {
    let Output { status, stdout, stderr } = command.output().unwrap();
    let stdout = String::from_utf8(stdout).unwrap();
    assert!(status.success(), "{command:?}: {stdout}{}", String::from_utf8_lossy(&stderr));
    stdout
}

/// It speaks HTTP/1.0, so that a body ends with its connection.
#[derive(Clone)]
pub(super) struct Http {
    pub(super) address: String,
    headers: Vec<(String, String)>,
}

#[derive(Debug)]
pub(super) struct Reply {
    pub(super) status: u16,
    /// In lower case.
    pub(super) head: String,
    pub(super) body: String,
}

impl Reply {
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|_| panic!("{self:?}"))
    }

    /// The message of a refusal with this status.
    #[track_caller]
    pub(super) fn refused(&self, status: u16) -> String {
        assert_eq!(self.status, status, "{self:?}");
        self.json()["error"]["message"].as_str().unwrap().to_owned()
    }

    #[track_caller]
    pub(super) fn ok(&self) -> Value {
        assert_eq!(self.status, 200, "{self:?}");
        self.json()
    }
}

impl Http {
    pub(super) fn at(url: &str) -> Self {
        let address = url.rsplit('/').next().unwrap().to_owned();
        Self { headers: vec![("host".to_owned(), address.clone())], address }
    }

    /// Serves a node on a free port until the runtime ends.
    pub(super) async fn serving(node: &Node, change: impl FnOnce(&mut Settings)) -> Self {
        let mut settings = Settings::default();
        settings.listen.set_port(0);
        change(&mut settings);
        let (server, node) = (Server::bind(settings).await.unwrap(), node.clone());
        let http = Self::at(&server.url());
        tokio::spawn(async move { server.serve(&node).await });
        http
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) fn with(&self, name: &str, value: &str) -> Self {
        let mut next = self.clone();
        next.headers.retain(|(other, _)| other != name);
        next.headers.push((name.to_owned(), value.to_owned()));
        next
    }

    pub(super) fn token(&self, token: &str) -> Self {
        self.with("authorization", &format!("Bearer {token}"))
    }

    /// Sends a request, and reads nothing.
    pub(super) fn begin(&self, method: &str, path: &str, body: &[u8]) -> TcpStream {
        self.try_begin(method, path, body).unwrap()
    }

    pub(super) fn try_begin(&self, method: &str, path: &str, body: &[u8]) -> std::io::Result<TcpStream> {
        let mut head = format!("{method} {path} HTTP/1.0\r\n");
        head.extend(self.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
        if !head.contains("content-length") {
            head += &format!("content-length: {}\r\n", body.len());
        }
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let (first, rest) = body.split_at(body.len().min(1 << 20));
        stream.write_all(&[head.as_bytes(), b"\r\n", first].concat())?;
        stream.write_all(rest)?;
        Ok(stream)
    }

    pub(super) fn send(&self, method: &str, path: &str, body: impl AsRef<[u8]>) -> Reply {
        let mut stream = Events::of(self.begin(method, path, body.as_ref()));
        let mut body = Vec::new();
        stream.lines.read_to_end(&mut body).unwrap();
        Reply { status: stream.status, head: stream.head, body: String::from_utf8_lossy(&body).into_owned() }
    }

    pub(super) fn get(&self, path: &str) -> Reply {
        self.send("GET", path, "")
    }

    pub(super) fn watch(&self, path: &str) -> Events {
        Events::of(self.begin("GET", path, b""))
    }
}

/// An answer whose head has been read.
pub(super) struct Events {
    pub(super) status: u16,
    pub(super) head: String,
    lines: BufReader<TcpStream>,
}

impl Events {
    pub(super) fn of(stream: TcpStream) -> Self {
        let (mut lines, mut head) = (BufReader::new(stream), String::new());
        while lines.read_line(&mut head).unwrap() > 2 {}
        Self {
            status: head.split(' ').nth(1).expect("an answer").parse().unwrap(),
            head: head.to_lowercase(),
            lines,
        }
    }

    /// The id and the data of each event that has an id, until the stream ends or breaks.
    pub(super) fn until_end(mut self) -> impl Iterator<Item = (String, Value)> {
        std::iter::from_fn(move || {
            let mut text = String::new();
            while self.lines.read_line(&mut text).ok()? > 1 {}
            let whole = text.strip_suffix("\n\n")?;
            let field = |name: &str| whole.lines().find_map(|line| line.strip_prefix(name));
            Some((field("id: ")?.to_owned(), field("data: ")?.parse().unwrap()))
        })
    }

    /// The id and the data of the next event, which must have this name. Positions are skipped.
    pub(super) fn next(&mut self, name: &str) -> (String, Value) {
        loop {
            let mut text = String::new();
            while self.lines.read_line(&mut text).unwrap() > 1 {}
            let field =
                |name: &str| text.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
            if field("event: ") != "position" || name == "position" {
                assert_eq!(field("event: "), name, "{text}");
                return (field("id: ").to_owned(), serde_json::from_str(field("data: ")).unwrap());
            }
        }
    }
}

pub(super) async fn admin(node: &Node) -> AdminClient {
    AdminClient::connect(&node.listen_address().to_string(), None, PATIENCE).await.unwrap()
}

/// A token that is named after its role.
pub(super) async fn token(node: &Node, role: TokenRole) -> String {
    admin(node).await.create_token(&role.to_string(), role).await.unwrap()
}

/// One node with the table `disc_word`, and a client with a token for writes.
pub(super) async fn one_node() -> (Node, Http) {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    node.create_table::<tabularaft_tests::tables::DiscWord>().await.unwrap();
    let http = Http::serving(&node, |_| {}).await.token(&token(&node, TokenRole::Write).await);
    (node, http)
}

pub(super) const WORDS: &str = "/api/v1/tables/disc_word/records";

pub(super) fn put_word(http: &Http, key: &str, word: &str) -> Reply {
    http.send("PUT", &format!("{WORDS}/{key}"), serde_json::json!({ "key": key, "word": word }).to_string())
}

/// Runs `work` while each of `count` threads repeats `step` with its number.
pub(super) fn under_load(count: usize, step: impl Fn(usize) + Sync, work: impl FnOnce()) {
    std::thread::scope(|scope| {
        // It is dropped at a panic too.
        let working = Arc::new(());
        for number in 0..count {
            let working = Arc::downgrade(&working);
            let step = &step;
            scope.spawn(move || {
                while working.strong_count() > 0 {
                    step(number);
                }
            });
        }
        work();
    });
}

//! A real etcd with one member.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tabularaft_processes::has_program;
use tempfile::TempDir;

use crate::harness::{Process, command, free_address, open, wait_for_list};

/// Patient enough for a busy machine.
pub(crate) const PATIENT: &str = "etcd.timeout_ms = 25000";

pub(crate) struct EtcdServer {
    pub(crate) process: Option<Process>,
    pub(crate) address: SocketAddr,
    pub(crate) dir: TempDir,
}

impl EtcdServer {
    pub(crate) fn new() -> Option<Self> {
        (has_program("etcd")).then(|| Self {
            process: None,
            address: free_address(),
            dir: TempDir::new().unwrap(),
        })
    }

    pub(crate) async fn started() -> Option<Self> {
        let mut server = Self::new()?;
        server.start("http", "");
        wait_for_list(&open(&server.flag(), ""), &[]).await;
        Some(server)
    }

    pub(crate) fn start(&mut self, scheme: &str, options: &str) {
        let url = format!("{scheme}://{}", self.address);
        let mut etcd = command(&format!(
            "etcd --data-dir data --listen-client-urls {url} --advertise-client-urls {url} --bcrypt-cost 4 \
             --listen-peer-urls http://127.0.0.1:0 --heartbeat-interval 20 --election-timeout 200 {options}"
        ));
        self.process = Some(Process(
            etcd.current_dir(&self.dir).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap(),
        ));
    }

    pub(crate) fn flag(&self) -> String {
        format!("etcd:http://{}", self.address)
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process.as_ref().unwrap().0), signal).unwrap();
    }

    /// A call by an operator.
    pub(crate) fn call(&self, method: &str, body: Value) -> Value {
        let (mut stream, body) = (TcpStream::connect(self.address).unwrap(), body.to_string());
        write!(stream, "POST /v3/{method} HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        println!("{method}: {answer}");
        serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap()
    }

    pub(crate) fn leases(&self) -> Vec<Value> {
        self.call("lease/leases", serde_json::json!({}))["leases"].as_array().cloned().unwrap_or_default()
    }

    pub(crate) fn revoke_leases(&self) {
        for lease in self.leases() {
            self.call("lease/revoke", lease);
        }
    }
}

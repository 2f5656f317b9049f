//! The `main` for production forms a cluster of three processes, serves, stops cleanly at SIGTERM, and keeps its data.
//!
//! Each process is this test program again, in which the test runs the page's `main`.

include!("programs/production_main.rs");

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use rustix::process::Signal;
use tabularaft_processes::binary::store_admin;
use tabularaft_processes::network::reserved_port::ReservedPort;
use tabularaft_processes::{OwnedChild, PATIENCE, poll};
use tempfile::TempDir;

const TEST: &str = "under_faults::production_main::three_processes_serve_stop_at_sigterm_and_keep_their_data";
/// Set in the processes that run `main`.
const IS_INSTANCE: &str = "TABULARAFT_RUN_PRODUCTION_MAIN";

/// The files and the ports of three instances.
struct Deployment {
    dir: TempDir,
    node_ports: [ReservedPort; 3],
    http_ports: [ReservedPort; 3],
}

impl Deployment {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut new_secret = Command::new(store_admin());
        new_secret.args(["secret", "new", "cluster.secret"]).current_dir(&dir);
        assert!(new_secret.output().unwrap().status.success());

        let ports = || std::array::from_fn(|_| ReservedPort::take().unwrap());
        Self { dir, node_ports: ports(), http_ports: ports() }
    }

    fn start(&self, at: usize) -> OwnedChild {
        let seeds = self.node_ports.each_ref().map(|port| port.address().to_string());
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", TEST, "--include-ignored", "--nocapture"]).current_dir(&self.dir).envs([
            (IS_INSTANCE, "1"),
            ("NODE_NAME", &format!("n{at}@localhost")),
            ("NODE_ADDRESS", &seeds[at]),
            ("HTTP_ADDRESS", &self.http_ports[at].address().to_string()),
            ("DATA_DIR", &format!("n{at}")),
            ("SECRET_FILE", "cluster.secret"),
            ("SEEDS", &seeds.join(",")),
        ]);
        OwnedChild::spawn(&mut command).unwrap()
    }

    /// Returns the status and the body, as in `200 milk`.
    fn ask(&self, at: usize, request: &str, body: &str) -> std::io::Result<String> {
        let mut stream = TcpStream::connect(self.http_ports[at].address())?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let headers = format!("Host: localhost\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{request} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes())?;

        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
        Ok(format!("{} {body}", head.split(' ').nth(1).unwrap_or_default()).trim_end().to_owned())
    }

    fn await_answer(&self, at: usize, request: &str, start: &str) {
        poll(&format!("instance {at} answers {request} with {start}"), || match self.ask(at, request, "") {
            Ok(answer) if answer.starts_with(start) => Ok(()),
            other => Err(format!("{other:?}")),
        });
    }
}

/// All get the signal together, as when a platform stops the whole service.
fn stop_all(instances: [OwnedChild; 3]) {
    for instance in &instances {
        instance.signal(Signal::TERM);
    }
    for mut instance in instances {
        assert!(instance.await_exit().success());
        assert!(!instance.stderr().contains("stopping anyway"));
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn three_processes_serve_stop_at_sigterm_and_keep_their_data() {
    if std::env::var_os(IS_INSTANCE).is_some() {
        return main().unwrap();
    }
    let deployment = Deployment::new();

    // Without a cluster, an instance is alive and not ready, and obeys SIGTERM.
    let alone = deployment.start(0);
    deployment.await_answer(0, "GET /store/livez", "200");
    assert_eq!(deployment.ask(0, "GET /readyz", "").unwrap(), "503");
    assert_eq!(deployment.ask(0, "PUT /notes/shopping", "tea").unwrap(), "503");
    alone.stop();

    let [mut first, second, third] = [0, 1, 2].map(|at| deployment.start(at));
    (0..3).for_each(|at| deployment.await_answer(at, "GET /readyz", "200"));
    assert_eq!(deployment.ask(1, "PUT /notes/shopping", "tea").unwrap(), "200");
    deployment.await_answer(2, "GET /notes/shopping", "200 tea");

    // After the signal, an instance is not ready and still serves.
    first.signal(Signal::TERM);
    deployment.await_answer(0, "GET /readyz", "503");
    assert_eq!(deployment.ask(0, "PUT /notes/shopping", "milk").unwrap(), "200");
    assert!(first.await_exit().success());
    assert_eq!(deployment.ask(1, "PUT /notes/work", "call Ann").unwrap(), "200");

    let first = deployment.start(0);
    deployment.await_answer(0, "GET /readyz", "200");
    assert_eq!(deployment.ask(0, "GET /notes/work", "").unwrap(), "200 call Ann");
    stop_all([first, second, third]);

    let _instances = [0, 1, 2].map(|at| deployment.start(at));
    deployment.await_answer(2, "GET /readyz", "200");
    assert_eq!(deployment.ask(2, "GET /notes/shopping", "").unwrap(), "200 milk");
}

//! A real S3 server on loopback.

use std::fs;
use std::process::Command;

use serde_json::json;
use tempfile::TempDir;

use crate::child::OwnedChild;
use crate::cluster::on_loopback;
use crate::network::reserved_port::ReservedPort;
use crate::node::NodeProcess;
use crate::skipped::has_program;
use crate::wait::{PATIENCE, wait_for_blocking};

/// SeaweedFS, with the bucket `backups`.
pub struct S3Server {
    /// Its URL.
    pub endpoint: String,
    _process: OwnedChild,
    _ports: Vec<ReservedPort>,
    _dir: TempDir,
}

impl S3Server {
    /// The id of the only access key.
    pub const KEY_ID: &str = "the-key-id";
    /// The secret of that key.
    pub const KEY: &str = "the-secret-key";

    /// `None`: a program is missing, and the test is reported as skipped.
    pub fn start() -> Option<Self> {
        if !has_program("weed") || !has_program("curl") {
            return None;
        }

        let dir = TempDir::new().expect("a temporary folder can be made");
        let credentials = json!([{ "accessKey": Self::KEY_ID, "secretKey": Self::KEY }]);
        let identity = json!({ "name": "test", "credentials": credentials, "actions": ["Admin"] });
        fs::write(dir.path().join("s3.json"), json!({ "identities": [identity] }).to_string())
            .expect("the folder is writable");

        let mut command = Command::new("weed");
        command.current_dir(&dir).env("TMPDIR", dir.path());
        command.args(["server", "-ip=127.0.0.1", "-dir=.", "-master.telemetry=false"]);
        command.args(["-master.volumeSizeLimitMB=256", "-volume.max=40", "-volume.minFreeSpace=0"]);
        command.args(["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"]);
        let mut ports = Vec::new();
        for part in ["s3", "master", "volume", "filer"] {
            for flag in ["port", "port.grpc"] {
                let port = ReservedPort::take().expect("a port is free");
                command.arg(format!("-{part}.{flag}={}", port.address().port()));
                ports.push(port);
            }
        }

        let server = Self {
            endpoint: format!("http://{}", ports.first().expect("S3 has the first port").address()),
            _process: OwnedChild::spawn(&mut command).expect("the program starts"),
            _ports: ports,
            _dir: dir,
        };
        wait_for_blocking("the bucket is made", 4 * PATIENCE, || server.request("PUT", "backups").is_some());
        Some(server)
    }

    /// Whether an upload in parts has begun and not ended.
    pub fn has_unfinished_upload(&self) -> bool {
        self.request("GET", "backups?uploads=").expect("the server lists its uploads").contains("<UploadId>")
    }

    /// The words before a program whose environment names this server and no other; see [`command_on`](crate::command_on).
    pub fn runner(&self) -> Vec<String> {
        let unset = std::env::vars()
            .filter(|(name, _)| name.starts_with("AWS_"))
            .map(|(name, _)| format!("--unset={name}"));
        let set = [
            format!("AWS_ENDPOINT_URL={}", self.endpoint),
            format!("AWS_ACCESS_KEY_ID={}", Self::KEY_ID),
            format!("AWS_SECRET_ACCESS_KEY={}", Self::KEY),
        ];
        ["env".to_owned()].into_iter().chain(unset).chain(set).collect()
    }

    /// Stopped nodes with that [`runner`](Self::runner).
    pub fn nodes(&self, count: usize) -> Vec<NodeProcess> {
        let mut nodes = on_loopback(count);
        for node in &mut nodes {
            node.runner = self.runner();
        }
        nodes
    }

    fn request(&self, method: &str, path: &str) -> Option<String> {
        let user = format!("{}:{}", Self::KEY_ID, Self::KEY);
        let mut curl = Command::new("curl");
        curl.args(["--fail", "--noproxy", "*", "--max-time", "30", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
        curl.args(["-X", method, "--user", &user, &format!("{}/{path}", self.endpoint)]);

        let output = curl.output().expect("the program starts");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

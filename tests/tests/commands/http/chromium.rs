//! Chromium, driven through its debugging pipe.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use base64::Engine as _;
use serde_json::{Value, json};
use tabularaft_tests::{PATIENCE, wait_for_blocking};

/// It resolves no name, so it reaches nothing but the addresses that a test gives it.
const START: &str = "exec chromium --headless --remote-debugging-pipe --disable-gpu --no-first-run --disable-quic \
    --disable-background-networking --disable-component-update --disable-sync --no-proxy-server \
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1' \"$@\" 3<&0 4>&1 >/dev/null";

pub(super) struct Chromium {
    child: Child,
    answers: BufReader<ChildStdout>,
    session: Option<Value>,
    /// Errors on the browser's console, and requests to other hosts.
    pub(super) complaints: Vec<String>,
    _profile: tempfile::TempDir,
}

impl Chromium {
    pub(super) fn start() -> Self {
        let (profile, mut command) = (tempfile::tempdir().unwrap(), Command::new("sh"));
        command.args(["-c", START, "sh", &format!("--user-data-dir={}", profile.path().display())]);
        // Its sandbox refuses to run as root.
        command.args(rustix::process::geteuid().is_root().then_some("--no-sandbox"));
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let answers = BufReader::new(child.stdout.take().unwrap());
        let mut browser = Self { child, answers, session: None, complaints: Vec::new(), _profile: profile };
        let target = browser.call("Target.createTarget", json!({ "url": "about:blank" }))["targetId"].take();
        browser.session = Some(browser.call("Target.attachToTarget", json!({ "targetId": target, "flatten": true }))["sessionId"].take());
        for domain in ["Runtime", "Log", "Network", "Page"] {
            browser.call(&format!("{domain}.enable"), json!({}));
        }
        browser.call("Emulation.setFocusEmulationEnabled", json!({ "enabled": true }));
        let metrics = json!({ "width": 1240, "height": 800, "deviceScaleFactor": 1, "mobile": false });
        browser.call("Emulation.setDeviceMetricsOverride", metrics);
        browser
    }

    pub(super) fn call(&mut self, method: &str, params: Value) -> Value {
        let mut request = json!({ "id": 1, "method": method, "params": params });
        request.as_object_mut().unwrap().extend(self.session.clone().map(|id| ("sessionId".to_owned(), id)));
        self.child.stdin.as_mut().unwrap().write_all(format!("{request}\0").as_bytes()).unwrap();
        loop {
            let mut bytes = Vec::new();
            self.answers.read_until(0, &mut bytes).unwrap();
            let mut message: Value =
                serde_json::from_slice(bytes.strip_suffix(b"\0").expect("Chromium runs")).unwrap();
            let params = &message["params"];
            let is_complaint = match message["method"].as_str() {
                None => return message["result"].take(),
                Some("Runtime.exceptionThrown" | "Runtime.consoleAPICalled") => true,
                Some("Log.entryAdded") => params["entry"]["level"] == "error",
                Some("Network.requestWillBeSent") => {
                    !params["request"]["url"].as_str().unwrap().starts_with("http://127.0.0.1:")
                }
                Some(_) => false,
            };
            self.complaints.extend(is_complaint.then(|| params.to_string()));
        }
    }

    pub(super) fn evaluate(&mut self, expression: &str) -> Value {
        self.call("Runtime.evaluate", json!({ "expression": expression, "returnByValue": true }))["result"]["value"].take()
    }

    pub(super) fn open(&mut self, url: &str) {
        self.call("Page.navigate", json!({ "url": url }));
    }

    /// Opens the address that `demo --keep` prints.
    pub(super) fn sign_in(&mut self, url: &str, token: &str) {
        self.open(&format!("{url}/console/#token={token}"));
        self.shows("Write latency");
    }

    /// Waits until the page has this text.
    pub(super) fn shows(&mut self, text: &str) {
        self.wait_for(text, true);
    }

    /// Waits until the page no longer has this text.
    pub(super) fn lacks(&mut self, text: &str) {
        self.wait_for(text, false);
    }

    fn wait_for(&mut self, text: &str, is_there: bool) {
        let mut page = String::new();
        let waited = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            wait_for_blocking(text, PATIENCE, || {
                std::thread::sleep(std::time::Duration::from_millis(40));
                page =
                    self.evaluate("document.body?.innerText ?? ''").as_str().unwrap_or_default().to_owned();
                page.contains(text) == is_there
            });
        }));
        assert!(waited.is_ok(), "the page has:\n{page:.2000}\n{:#?}", self.complaints);
    }

    /// Presses Tab until the element has the focus.
    pub(super) fn tab_to(&mut self, selector: &str) {
        let is_there = (0..40).any(|_| {
            self.press("Tab", 9, "");
            self.evaluate(&format!("document.activeElement.matches({})", json!(selector))) == true
        });
        assert!(is_there, "the keyboard does not reach {selector}");
    }

    pub(super) fn enter(&mut self) {
        self.press("Enter", 13, "\r");
    }

    fn press(&mut self, key: &str, code: u8, text: &str) {
        for kind in ["keyDown", "keyUp"] {
            self.call(
                "Input.dispatchKeyEvent",
                json!({ "type": kind, "key": key, "windowsVirtualKeyCode": code, "text": text }),
            );
        }
    }

    pub(super) fn type_text(&mut self, text: &str) {
        self.call("Input.insertText", json!({ "text": text }));
    }

    pub(super) fn set_scheme(&mut self, scheme: &str) {
        self.call(
            "Emulation.setEmulatedMedia",
            json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] }),
        );
    }

    /// Does nothing unless `SCREENSHOT_DIR` names a folder.
    pub(super) fn screenshot(&mut self, name: &str) {
        let Some(dir) = std::env::var_os("SCREENSHOT_DIR") else { return };
        let picture = self.call("Page.captureScreenshot", json!({}));
        let bytes =
            base64::engine::general_purpose::STANDARD.decode(picture["data"].as_str().unwrap()).unwrap();
        std::fs::write(Path::new(&dir).join(format!("{name}.png")), bytes).unwrap();
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        // It ends, with its helper processes, when its pipe does.
        drop(self.child.stdin.take());
        let _ = self.child.wait();
    }
}

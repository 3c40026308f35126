//! A headless Chromium, driven through ChromeDriver.

use super::{curl, free_port};
use crate::sandbox::{Daemon, eventually};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;

pub(crate) const TAB: &str = "\u{e004}";
pub(crate) const ENTER: &str = "\u{e007}";

pub(crate) struct Browser {
    session: String,
    _driver: Daemon,
}

impl Browser {
    pub(crate) fn start() -> Self {
        let port = free_port();
        let driver = Daemon::spawn(Command::new("chromedriver").args(["--silent", &format!("--port={port}")]));
        eventually("ChromeDriver listens", || curl(&format!("http://127.0.0.1:{port}/status"), &[]));
        let mut browser = Self { session: format!("http://127.0.0.1:{port}"), _driver: driver };
        let flags = "--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking \
                     --disable-component-update --disable-sync --no-proxy-server --hide-scrollbars";
        // Chromium refuses to start as root with its sandbox.
        let as_root = rustix::process::geteuid().is_root().then_some("--no-sandbox");
        let options = json!({ "goog:chromeOptions": { "args": flags.split(' ').chain(as_root).collect::<Value>() } });
        let session = browser.post("session", &json!({ "capabilities": { "alwaysMatch": options } }));
        browser.session += &format!("/session/{}", session["sessionId"].as_str().expect("a session"));
        browser.emulate(1200, "light");
        browser
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        let answer = curl(&format!("{}/{path}", self.session), &["--data-raw", &body.to_string()]).expect(path);
        assert!(answer["value"]["error"].is_null(), "{body}: {answer}");
        answer["value"].clone()
    }

    fn devtools(&self, command: &str, parameters: &Value) -> Value {
        self.post("goog/cdp/execute", &json!({ "cmd": command, "params": parameters }))
    }

    pub(crate) fn open(&self, url: &str) {
        self.post("url", &json!({ "url": url }));
    }

    pub(crate) fn emulate(&self, width: u32, scheme: &str) {
        let screen = json!({ "width": width, "height": 980, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", &screen);
        let features = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.devtools("Emulation.setEmulatedMedia", &features);
    }

    pub(crate) fn evaluate(&self, expression: &str) -> Value {
        self.post("execute/sync", &json!({ "script": format!("return {expression}"), "args": [] }))
    }

    pub(crate) fn press(&self, key: &str) {
        let actions = ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key }));
        self.post("actions", &json!({ "actions": [{ "type": "key", "id": "keyboard", "actions": actions }] }));
    }

    /// Waits until the first element that the selector finds contains the text, and returns all its text.
    pub(crate) fn shows(&self, selector: &str, text: &str) -> String {
        eventually(&format!("{selector} shows `{text}`"), || {
            let found = self.evaluate(&format!("document.querySelector({selector:?})?.textContent"));
            let found = found.as_str().filter(|found| found.contains(text)).map(str::to_owned);
            found.ok_or_else(|| self.evaluate("document.body.innerText").to_string())
        })
    }

    /// Saves `target/tmp/page-NAME.png`.
    pub(crate) fn screenshot(&self, name: &str) {
        let image = self.devtools("Page.captureScreenshot", &json!({}));
        let image = BASE64_STANDARD.decode(image["data"].as_str().expect("an image")).expect("base64");
        std::fs::write(Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("page-{name}.png")), image)
            .expect("written");
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        if let Err(error) = curl(&self.session, &["-X", "DELETE"]) {
            eprintln!("cannot close the browser: {error}");
        }
    }
}

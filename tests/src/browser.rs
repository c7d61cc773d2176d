//! Drives headless Chromium for tests of the HTML reports. It speaks the DevTools protocol over two
//! pipes, so it needs no port and no driver. Each message is a JSON object terminated by a zero
//! byte.
//!
//! Script errors, content security policy violations and console errors are collected in
//! [`Browser::errors`].

use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use tempfile::TempDir;
use zabsim_programs::find_command;

/// The executable names to search for. The headless shell is first because it is the lightest.
const EXECUTABLE_NAMES: [&str; 5] = [
    "chromium-headless-shell",
    "chromium",
    "chromium-browser",
    "google-chrome",
    "chrome",
];

/// The environment variable that names the browser and makes it mandatory.
const BROWSER_VARIABLE: &str = "ZABSIM_BROWSER";

/// A browser process with one open page.
pub struct Browser {
    child: Child,
    commands: ChildStdin,
    responses: BufReader<ChildStdout>,
    /// The DevTools session ID of the page.
    session: String,
    /// The ID of the last command sent.
    last_id: u64,
    /// The errors that the page has reported so far.
    errors: Vec<String>,
    /// The browser's profile directory, which is deleted on drop.
    _profile: TempDir,
}

impl Browser {
    /// Starts a browser. If none is installed, prints a notice that names `test` and returns
    /// `None`. Panics if `ZABSIM_BROWSER` names a browser that does not work.
    pub fn start(test: &str) -> Option<Browser> {
        let named = std::env::var_os(BROWSER_VARIABLE).map(PathBuf::from);
        let Some(program) =
            named.or_else(|| EXECUTABLE_NAMES.iter().find_map(|name| find_on_path(name)))
        else {
            // Write directly to stderr, because the test harness hides the output of passing tests.
            let notice = format!("{test}: NOT RUN, there is no chromium on the PATH\n");
            let _ = std::io::stderr().write_all(notice.as_bytes());
            return None;
        };
        Some(Browser::launch(&program))
    }

    /// Starts the browser executable `program`, and attaches to a new blank page.
    fn launch(program: &Path) -> Browser {
        let profile = tempfile::tempdir().expect("a directory for the browser's profile");
        // Chromium reads commands from file descriptor 3 and responds on 4. A shell sets up these
        // descriptors, because doing so in Rust would need `unsafe`.
        let mut command = Command::new("sh");
        command.args(["-c", "exec \"$0\" \"$@\" 3<&0 4>&1 >/dev/null </dev/null"]);
        command.arg(program).args([
            "--headless",
            "--remote-debugging-pipe",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--hide-scrollbars",
            "--window-size=1500,1000",
        ]);
        if is_root() {
            // Chromium refuses to run as root with its sandbox enabled.
            command.arg("--no-sandbox");
        }
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("a shell");
        let commands = child.stdin.take().expect("the stream is piped");
        let responses = BufReader::new(child.stdout.take().expect("the stream is piped"));
        let mut browser = Browser {
            child,
            commands,
            responses,
            session: String::new(),
            last_id: 0,
            errors: Vec::new(),
            _profile: profile,
        };
        let page = browser.send_command("Target.createTarget", json!({ "url": "about:blank" }));
        let target = json!({ "targetId": page["targetId"], "flatten": true });
        let attached = browser.send_command("Target.attachToTarget", target);
        browser.session = expect_string(&attached["sessionId"]);
        for domain in ["Page", "Runtime", "Log"] {
            browser.send_command(&format!("{domain}.enable"), json!({}));
        }
        browser
    }

    /// Sends a DevTools command and waits for its result.
    ///
    /// # Panics
    /// Panics if the browser returns an error or has exited.
    pub fn send_command(&mut self, method: &str, parameters: Value) -> Value {
        self.last_id += 1;
        let id = self.last_id;
        let mut message = json!({ "id": id, "method": method, "params": parameters });
        if !self.session.is_empty() {
            message["sessionId"] = self.session.as_str().into();
        }
        let sent = write!(self.commands, "{message}\0").and_then(|()| self.commands.flush());
        sent.expect("the browser accepts commands");
        loop {
            let response = self.receive();
            if response["id"] == id {
                assert!(
                    response["error"].is_null(),
                    "{method}: {}",
                    response["error"]
                );
                return response["result"].clone();
            }
        }
    }

    /// Reads the next message from the browser and records any error that it reports.
    fn receive(&mut self) -> Value {
        let mut bytes = Vec::new();
        let read = self.responses.read_until(0, &mut bytes);
        assert!(
            read.is_ok_and(|length| length > 0),
            "the browser has exited"
        );
        bytes.pop();
        let message: Value = serde_json::from_slice(&bytes).expect("the text is valid JSON");
        let parameters = &message["params"];
        match message["method"].as_str() {
            Some("Runtime.exceptionThrown") => {
                self.errors.push(parameters["exceptionDetails"].to_string());
            }
            Some("Runtime.consoleAPICalled") if parameters["type"] == "error" => {
                self.errors.push(parameters["args"].to_string());
            }
            Some("Log.entryAdded") if parameters["entry"]["level"] == "error" => {
                self.errors.push(parameters["entry"].to_string());
            }
            _ => {}
        }
        message
    }

    /// Opens a file and waits until the JavaScript expression `ready` is true.
    pub fn open(&mut self, file: &Path, ready: &str) {
        self.open_at(file, "", ready);
    }

    /// Like [`Browser::open`], but appends `fragment` to the URL. `fragment` includes the `#`.
    pub fn open_at(&mut self, file: &Path, fragment: &str, ready: &str) {
        // Navigate away first, because changing only the fragment does not reload the page.
        self.send_command("Page.navigate", json!({ "url": "about:blank" }));
        let url = format!("file://{}{fragment}", file.display());
        self.send_command("Page.navigate", json!({ "url": url }));
        self.wait_for(ready);
    }

    /// Waits until a JavaScript expression is true, evaluating it on every animation frame.
    pub fn wait_for(&mut self, expression: &str) {
        let poll_script = format!(
            "new Promise((done) => {{ const look = () => {{ let is; try {{ is = {expression}; }} catch {{ is = false; }} \
             is ? done(true) : requestAnimationFrame(look); }}; look(); }})"
        );
        // The polling script runs in the page. If the page is unloaded in the meantime, the script
        // never returns a result.
        let parameters = json!({ "expression": poll_script, "awaitPromise": true, "returnByValue": true, "timeout": 30_000 });
        let response = self.send_command("Runtime.evaluate", parameters);
        assert_eq!(
            response["result"]["value"], true,
            "{expression}: {response}"
        );
    }

    /// Evaluates a JavaScript expression on the page.
    pub fn value(&mut self, expression: &str) -> Value {
        let parameters =
            json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        let response = self.send_command("Runtime.evaluate", parameters);
        assert!(
            response["exceptionDetails"].is_null(),
            "{expression}: {response}"
        );
        response["result"]["value"].clone()
    }

    /// Returns the rendered text of the element that `selector` matches.
    pub fn text(&mut self, selector: &str) -> String {
        let value = self.value(&format!("document.querySelector({selector:?}).innerText"));
        expect_string(&value)
    }

    /// Clicks the center of the element that `selector` matches.
    pub fn click(&mut self, selector: &str) {
        let middle = self.value(&format!(
            "(() => {{ const e = document.querySelector({selector:?}); e.scrollIntoView({{ block: 'center' }}); \
             const r = e.getBoundingClientRect(); return [r.x + r.width / 2, r.y + r.height / 2]; }})()"
        ));
        let at = |index: usize| middle[index].as_f64().expect("a number");
        self.click_at(at(0), at(1));
    }

    /// Clicks at these window coordinates.
    pub fn click_at(&mut self, x: f64, y: f64) {
        for (kind, buttons) in [("mouseMoved", 0), ("mousePressed", 1), ("mouseReleased", 0)] {
            let event = json!({
                "type": kind, "x": x, "y": y, "button": "left", "buttons": buttons, "clickCount": 1
            });
            self.send_command("Input.dispatchMouseEvent", event);
        }
    }

    /// Presses a key, given as a character or as a name such as `Enter`.
    pub fn press(&mut self, key: &str) {
        let mut event = json!({ "type": "keyDown", "key": key });
        if key.chars().count() == 1 {
            event["text"] = key.into();
        }
        if key == "Enter" {
            event["text"] = "\r".into();
        }
        self.send_command("Input.dispatchKeyEvent", event);
        self.send_command(
            "Input.dispatchKeyEvent",
            json!({ "type": "keyUp", "key": key }),
        );
    }

    /// Returns the errors that the browser has reported so far.
    pub fn errors(&mut self) -> &[String] {
        // Make a round trip, so that all pending error events have been read.
        self.value("0");
        &self.errors
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn expect_string(value: &Value) -> String {
    value.as_str().map(String::from).expect("a string")
}

fn find_on_path(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    find_command(name, &path.to_string_lossy(), Path::new(".")).ok()
}

#[cfg(unix)]
fn is_root() -> bool {
    use std::os::unix::fs::MetadataExt;
    std::fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0)
}

#[cfg(not(unix))]
fn is_root() -> bool {
    false
}

//! A real browser for the tests of pages: headless Chromium, told what to do in its DevTools protocol over two pipes. No port
//! is opened and no driver is needed; a message is a JSON object that ends with a zero byte.
//!
//! What the browser reports as an error (of a script, of the page's policy, in its console) is kept, and a test that looks at
//! [`Browser::errors`] fails of it.

use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use tempfile::TempDir;

/// Names that a Chromium goes by. The first has no windows, and is the lightest.
const NAMES: [&str; 5] = [
    "chromium-headless-shell",
    "chromium",
    "chromium-browser",
    "google-chrome",
    "chrome",
];

/// Says where the browser is, and that there must be one.
const SETTING: &str = "ZABSIM_BROWSER";

/// A browser with one page.
pub struct Browser {
    child: Child,
    orders: ChildStdin,
    answers: BufReader<ChildStdout>,
    /// The page, as the protocol names it.
    session: String,
    last_id: u64,
    errors: Vec<String>,
    _profile: TempDir,
}

impl Browser {
    /// Starts the browser, if there is one; says so where there is none. Where `ZABSIM_BROWSER` names one, it must work.
    pub fn start(test: &str) -> Option<Browser> {
        let named = std::env::var_os(SETTING).map(PathBuf::from);
        let Some(program) = named.or_else(|| NAMES.iter().find_map(|name| on_path(name))) else {
            // Past the test harness, which keeps the words of a test that passes to itself.
            let told = format!("{test}: NOT RUN, there is no chromium on the PATH\n");
            let _ = std::io::stderr().write_all(told.as_bytes());
            return None;
        };
        Some(Browser::of(&program))
    }

    fn of(program: &Path) -> Browser {
        let profile = tempfile::tempdir().expect("a directory for the browser's profile");
        // It reads orders from descriptor 3 and answers to 4, which only a shell hands over without `unsafe`.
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
            // Chromium does not start as root otherwise.
            command.arg("--no-sandbox");
        }
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("a shell");
        let orders = child.stdin.take().expect("piped");
        let answers = BufReader::new(child.stdout.take().expect("piped"));
        let mut browser = Browser {
            child,
            orders,
            answers,
            session: String::new(),
            last_id: 0,
            errors: Vec::new(),
            _profile: profile,
        };
        let page = browser.order("Target.createTarget", json!({ "url": "about:blank" }));
        let target = json!({ "targetId": page["targetId"], "flatten": true });
        let attached = browser.order("Target.attachToTarget", target);
        browser.session = text(&attached["sessionId"]);
        for domain in ["Page", "Runtime", "Log"] {
            browser.order(&format!("{domain}.enable"), json!({}));
        }
        browser
    }

    /// Gives an order and waits for its answer.
    ///
    /// # Panics
    /// Where the browser refuses it, or is gone.
    pub fn order(&mut self, method: &str, parameters: Value) -> Value {
        self.last_id += 1;
        let id = self.last_id;
        let mut message = json!({ "id": id, "method": method, "params": parameters });
        if !self.session.is_empty() {
            message["sessionId"] = self.session.as_str().into();
        }
        let sent = write!(self.orders, "{message}\0").and_then(|()| self.orders.flush());
        sent.expect("the browser listens");
        loop {
            let answer = self.heard();
            if answer["id"] == id {
                assert!(answer["error"].is_null(), "{method}: {}", answer["error"]);
                return answer["result"].clone();
            }
        }
    }

    /// The next thing that the browser says; errors are kept.
    fn heard(&mut self) -> Value {
        let mut bytes = Vec::new();
        let read = self.answers.read_until(0, &mut bytes);
        assert!(read.is_ok_and(|length| length > 0), "the browser is gone");
        bytes.pop();
        let message: Value = serde_json::from_slice(&bytes).expect("JSON");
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

    /// Opens a file, and waits until `ready`, an expression, is true.
    pub fn open(&mut self, file: &Path, ready: &str) {
        self.open_at(file, "", ready);
    }

    /// Opens a file anew at a place in it, which begins with `#`.
    pub fn open_at(&mut self, file: &Path, place: &str, ready: &str) {
        // Another place alone would not load it again.
        self.order("Page.navigate", json!({ "url": "about:blank" }));
        let url = format!("file://{}{place}", file.display());
        self.order("Page.navigate", json!({ "url": url }));
        self.wait_for(ready);
    }

    /// Waits until an expression is true. The page looks for itself, each time that it is drawn.
    pub fn wait_for(&mut self, expression: &str) {
        let looked = format!(
            "new Promise((done) => {{ const look = () => {{ let is; try {{ is = {expression}; }} catch {{ is = false; }} \
             is ? done(true) : requestAnimationFrame(look); }}; look(); }})"
        );
        // A page that is left while it looks cannot answer; the next one can.
        let parameters = json!({ "expression": looked, "awaitPromise": true, "returnByValue": true, "timeout": 30_000 });
        let answer = self.order("Runtime.evaluate", parameters);
        assert_eq!(answer["result"]["value"], true, "{expression}: {answer}");
    }

    /// What an expression is on the page.
    pub fn value(&mut self, expression: &str) -> Value {
        let parameters =
            json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        let answer = self.order("Runtime.evaluate", parameters);
        assert!(
            answer["exceptionDetails"].is_null(),
            "{expression}: {answer}"
        );
        answer["result"]["value"].clone()
    }

    /// The text of an element, as a reader sees it.
    pub fn text(&mut self, selector: &str) -> String {
        let value = self.value(&format!("document.querySelector({selector:?}).innerText"));
        text(&value)
    }

    /// Clicks into the middle of an element.
    pub fn click(&mut self, selector: &str) {
        let middle = self.value(&format!(
            "(() => {{ const e = document.querySelector({selector:?}); e.scrollIntoView({{ block: 'center' }}); \
             const r = e.getBoundingClientRect(); return [r.x + r.width / 2, r.y + r.height / 2]; }})()"
        ));
        let at = |place: usize| middle[place].as_f64().expect("a number");
        self.click_at(at(0), at(1));
    }

    /// Clicks at a point of the window.
    pub fn click_at(&mut self, x: f64, y: f64) {
        for (kind, buttons) in [("mouseMoved", 0), ("mousePressed", 1), ("mouseReleased", 0)] {
            let event = json!({
                "type": kind, "x": x, "y": y, "button": "left", "buttons": buttons, "clickCount": 1
            });
            self.order("Input.dispatchMouseEvent", event);
        }
    }

    /// Types a text, or presses a key by its name.
    pub fn press(&mut self, key: &str) {
        let mut event = json!({ "type": "keyDown", "key": key });
        if key.chars().count() == 1 {
            event["text"] = key.into();
        }
        if key == "Enter" {
            event["text"] = "\r".into();
        }
        self.order("Input.dispatchKeyEvent", event);
        self.order(
            "Input.dispatchKeyEvent",
            json!({ "type": "keyUp", "key": key }),
        );
    }

    /// What went wrong on the page so far, as the browser says it.
    pub fn errors(&mut self) -> &[String] {
        // Whatever was on its way comes before this answer.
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

fn text(value: &Value) -> String {
    value.as_str().map(String::from).expect("a text")
}

fn on_path(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    let mut places = std::env::split_paths(&path).map(|dir| dir.join(name));
    places.find(|place| place.is_file())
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

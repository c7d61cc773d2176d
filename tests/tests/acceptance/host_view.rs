//! Tests the HTML report's *host view*, which shows the state and output of each program's machine.
//! The tests open reports of small scripts in a real browser. They print a notice and pass if no
//! browser is installed.

use super::run_page::{Page, READY, assert_no_errors, page_of, parse_seconds};
use serde_json::json;
use zabsim_tests::browser::Browser;

/// `old` leads from about 10 s to 14 s, and `new` from about 12 s.
const TWO_LEADERS: &str = r#"
name = 'two-leaders'
duration = '20s'
fault = [{ at = '9s', do = { pause = 's1' }, for = '1s' }]

[[program]]
name = 'old'
run = ['sh', '-c', 'sleep 10; echo leads; sleep 4; echo resigns; sleep 5']
claims = { what = 'office', from = '^leads$', until = '^resigns$' }

[[program]]
name = 'new'
run = ['sh', '-c', 'sleep 12; echo "<img src=x> (sic)" >&2; echo leads; sleep 5']
claims = { what = 'office', from = '^leads$' }
"#;

/// Ten hosts that print 100 lines each.
const MANY_HOSTS: &str = r#"
name = 'many'
servers = 0
duration = '5s'

[[program]]
name = 'node'
run = ['sh', '-c', 'sleep 1; for i in $(seq 100); do echo "$0 line $i"; done', '{name}']
copies = 10
"#;

/// `caller` is refused at about 1 s, and is connected to `web` from 3 s until a reset at about 5 s.
const CONNECTED: &str = r#"
name = 'connected'
servers = 0
duration = '8s'
fault = [{ at = '5s', do = { reset = { between = 'caller', and = 'web' } } }]

[[program]]
name = 'web'
run = ['python3', '-BSc', '''
import socket, time
time.sleep(2)
caller = socket.create_server(("", 8080)).accept()
time.sleep(6)''']

[[program]]
name = 'caller'
run = ['python3', '-BSc', '''
import socket, time
for delay in 1, 2:
    time.sleep(delay)
    web = socket.socket()
    web.connect_ex(("web", 8080))
time.sleep(5)''']
"#;

/// Hosts with several threads each. The default seed never has preemptions.
const THREADS: &str = r#"
name = 'threads'
seed = 2
servers = 0
duration = '8s'

[[program]]
name = 'pool'
copies = 4
run = ['python3', '-BSc', '''
import concurrent.futures, time
list(concurrent.futures.ThreadPoolExecutor(3).map(time.sleep, [0.1] * 100))''']
"#;

/// Runs `scenario`, and opens its report at the initial view.
fn open(browser: &mut Browser, scenario: &str) -> Page {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("scenario.toml");
    std::fs::write(&file, scenario).expect("the directory is writable");
    let page = page_of(file.to_str().expect("a UTF-8 path"), None);
    browser.open(&page.file, READY);
    browser.wait_for("document.getElementById('host-window').textContent !== ''");
    page
}

fn is_visible(browser: &mut Browser, id: &str) -> bool {
    browser.value(&format!(
        "document.getElementById('{id}').checkVisibility()"
    )) == true
}

fn count(browser: &mut Browser, selector: &str) -> u64 {
    let count = browser.value(&format!("document.querySelectorAll({selector:?}).length"));
    count.as_u64().expect("a number")
}

/// Searches the log by keyboard, and visits the first match.
fn search(browser: &mut Browser, text: &str) {
    browser.press("/");
    for letter in text.chars() {
        browser.press(&letter.to_string());
    }
    browser.press("Enter");
}

#[test]
fn a_run_with_programs_opens_on_its_hosts() {
    let Some(mut browser) = Browser::start("a_run_with_programs_opens_on_its_hosts") else {
        return;
    };
    let page = open(&mut browser, TWO_LEADERS);
    assert!(is_visible(&mut browser, "hosts") && !is_visible(&mut browser, "details"));
    assert_eq!(count(&mut browser, "#host-names button"), 2);
    let states = browser.text("#host-states");
    assert_eq!(states.matches("holds \"office\"").count(), 2, "{states}");

    // The window spans the fault, both claims and the end of their overlap.
    let window = browser.text("#host-window");
    let (from, to) = window.split_once(" to ").expect("two times");
    assert!((7.0..9.0).contains(&parse_seconds(from)), "{window}");
    assert!((14.0..17.0).contains(&parse_seconds(to)), "{window}");

    // The search text is not a regular expression, and a program's output is not parsed as HTML.
    search(&mut browser, "X> (");
    assert_eq!(browser.text("#log-count"), "1 line");
    assert_eq!(browser.text("#log .text"), "<img src=x> (sic)");
    assert_eq!(browser.text("#log mark"), "x> (");
    assert_eq!(count(&mut browser, "img"), 0);

    // The details show the same time, and the URL remembers the view.
    let clock = browser.text("#host-clock");
    browser.click("#to-details");
    assert!(is_visible(&mut browser, "details") && !is_visible(&mut browser, "hosts"));
    assert_eq!(browser.text("#clock"), clock);
    browser.wait_for("location.hash.endsWith('&view=details')");
    browser.open_at(&page.file, "#at=5&view=details", READY);
    assert!(is_visible(&mut browser, "details"));
    browser.press("z");
    assert!(is_visible(&mut browser, "hosts"));
    assert_eq!(browser.text("#host-clock"), "5.000 s");
    assert_no_errors(&mut browser, "two leaders");
}

#[test]
fn random_preemptions_appear_only_on_request() {
    let Some(mut browser) = Browser::start("random_preemptions_appear_only_on_request") else {
        return;
    };
    let _page = open(&mut browser, THREADS);
    assert!(!browser.text("#log").contains("is preempted"));
    browser.click("#log-categories [value=preemptions]");
    browser.wait_for("document.getElementById('log').textContent.includes('is preempted')");
}

#[test]
fn many_hosts_and_long_logs_are_paged() {
    let Some(mut browser) = Browser::start("many_hosts_and_long_logs_are_paged") else {
        return;
    };
    let size = json!({ "width": 400, "height": 800, "deviceScaleFactor": 1, "mobile": false });
    browser.send_command("Emulation.setDeviceMetricsOverride", size);
    let _page = open(&mut browser, MANY_HOSTS);
    assert!(!is_visible(&mut browser, "views"), "there are no servers");
    assert_eq!(browser.text("#host-range"), "Hosts 1 to 8 of 10");
    assert_eq!(count(&mut browser, "#log li"), 200);
    let fits = browser.value("document.documentElement.scrollWidth <= innerWidth");
    assert_eq!(fits, true);

    // The End key reaches the last page of the log.
    browser.value("document.getElementById('log').focus()");
    browser.press("End");
    assert_eq!(count(&mut browser, "#log li:last-child[aria-selected]"), 1);
    assert_eq!(count(&mut browser, "#log-later:disabled"), 1);

    // The search covers all pages of the log. Visiting a match also turns the host list to the page
    // with the host that printed the line.
    browser.press("Home");
    search(&mut browser, "node-10 line 77");
    assert_eq!(browser.text("#log .text"), "node-10 line 77");
    assert_eq!(browser.text("#host-range"), "Hosts 9 to 10 of 10");
    assert_no_errors(&mut browser, "many hosts");
}

#[test]
fn connections_between_programs_are_shown() {
    let Some(mut browser) = Browser::start("connections_between_programs_are_shown") else {
        return;
    };
    let page = open(&mut browser, CONNECTED);
    let log = browser.text("#log");
    assert!(log.contains("is refused by web:8080"), "{log}");
    assert!(log.contains("until a reset"), "{log}");
    assert!(
        browser
            .text("#host-legend")
            .contains("connection to a host")
    );
    for (at, is_connected) in [(2, false), (4, true), (6, false)] {
        browser.open_at(&page.file, &format!("#at={at}"), READY);
        let states = browser.text("#host-states");
        for phrase in ["connected to web:8080", "connections from caller"] {
            assert_eq!(states.contains(phrase), is_connected, "{at} s: {states}");
        }
    }
    assert_no_errors(&mut browser, "connected");
}

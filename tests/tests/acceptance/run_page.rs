//! Tests the HTML report of a run in a real browser. It must open at the failure, agree with
//! `run.json`, treat run data as text and render large runs cheaply. The tests print a notice and
//! pass if no browser is installed.

use super::replay::run_of_a_failed_test;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use zabsim_format::library;
use zabsim_tests::browser::Browser;
use zabsim_tests::zabsim;
use zabsim_types::run::{RunReport, Topic, Verdict};

/// A saved run and its HTML report.
pub(super) struct Page {
    report: RunReport,
    pub(super) file: PathBuf,
    _dir: TempDir,
}

/// Runs a scenario, optionally with an injected bug, and generates its report.
pub(super) fn page_of(scenario: &str, bug: Option<&str>) -> Page {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().to_str().expect("a UTF-8 path");
    let injected = bug.map_or(vec![], |bug| vec!["--bug", bug]);
    zabsim([vec!["run", scenario, "--out", path], injected].concat());
    let made = zabsim(["report", path]);
    assert_eq!(made.code, 0, "{}", made.err);
    let report = std::fs::read(dir.path().join("run.json")).expect("run.json was saved");
    Page {
        report: serde_json::from_slice(&report).expect("a report"),
        file: dir.path().join("report.html"),
        _dir: dir,
    }
}

/// Generates the report of the scenario that exposes `bug`, with the bug injected.
fn page_of_bug(bug: &str) -> Page {
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/bugs");
    let script = scripts.join(format!("{}.toml", bug.replace('#', "-")));
    page_of(script.to_str().expect("a UTF-8 path"), Some(bug))
}

/// A JavaScript expression that is true once the report has loaded.
pub(super) const READY: &str = "document.documentElement.dataset.ready === 'yes'";

fn open(browser: &mut Browser, page: &Page) {
    browser.open(&page.file, READY);
}

pub(super) fn assert_no_errors(browser: &mut Browser, what: &str) {
    let errors = browser.errors();
    assert!(errors.is_empty(), "{what}: {errors:?}");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[test]
fn a_report_without_servers_shows_no_zookeeper_state() {
    let Some(mut browser) = Browser::start("a_report_without_servers_shows_no_zookeeper_state")
    else {
        return;
    };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("alone.toml");
    let scenario = "name = 'alone'\nservers = 0
program = [{ name = 'node', run = ['sh', '-c', 'sleep 2; false'] }]
fault = [{ at = '1s', do = { disk_full = 'node' }, for = '5s' }]";
    std::fs::write(&file, scenario).expect("the directory is writable");
    let page = page_of(file.to_str().expect("a UTF-8 path"), None);
    open(&mut browser, &page);
    let shown = browser
        .value("document.body.innerText")
        .to_string()
        .to_lowercase();
    for word in ["leader", " election", "zxid", "data tree"] {
        assert!(!shown.contains(word), "{word}: {shown}");
    }
    let states = browser.text("#host-states");
    assert!(states.contains("fills the disk of node"), "{states}");
    assert_no_errors(&mut browser, "no servers");
}

/// A run that a Rust test saved has no scenario, so the report must find the clients in the saved
/// files.
#[test]
fn a_cargo_test_has_an_html_report() {
    let Some(mut browser) = Browser::start("a_cargo_test_has_an_html_report") else {
        return;
    };
    let saved = run_of_a_failed_test();
    let ran = zabsim(["report", &saved]);
    assert_eq!(ran.code, 0, "{ran:?}");
    browser.open(&Path::new(&saved).join("report.html"), READY);
    assert_eq!(browser.text("#verdict"), "fail");
    assert!(
        browser.text("#what").contains(" led"),
        "{}",
        browser.text("#what")
    );
    assert!(
        !browser.text("#what").contains("there was no leader"),
        "{}",
        browser.text("#what")
    );
    // The clients' claims are shown although no recipe made them.
    let clients = browser.text("#clients");
    assert_eq!(clients.matches("holds \"office\"").count(), 2, "{clients}");
    assert_no_errors(&mut browser, "a test");
}

/// JavaScript numbers represent zxids exactly only up to about two million epochs. The report must
/// show the zxids of higher epochs exactly too.
#[test]
fn zxids_of_high_epochs_keep_their_precision() {
    let situations = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/situations");
    let scenario = situations.join("numbers-run-over.toml");
    let page = page_of(scenario.to_str().expect("a UTF-8 path"), None);
    let Some(mut browser) = Browser::start("zxids_of_high_epochs_keep_their_precision") else {
        return;
    };
    open(&mut browser, &page);
    let shown = browser.text("#servers");
    let (_, counter) = shown.split_once("2147483646,").expect(&shown);
    assert!(!counter.starts_with('0'), "{shown}");
    assert_no_errors(&mut browser, "high epochs");
}

#[test]
fn the_report_opens_at_each_kind_of_violation() {
    let Some(mut browser) = Browser::start("the_report_opens_at_each_kind_of_violation") else {
        return;
    };
    for (violation_kind, bug) in [
        ("agreement", "ZOOKEEPER-1154"),
        ("durability", "fear#19"),
        ("linearizability", "fear#34"),
        ("a lost watch", "fear#32"),
        ("a double lock", "fear#41"),
        ("stuck", "fear#3"),
    ] {
        let page = page_of_bug(bug);
        open(&mut browser, &page);
        let report = &page.report;
        assert_ne!(report.verdict, Verdict::Pass, "{violation_kind}");
        assert_eq!(
            browser.text("#verdict"),
            report.verdict.word(),
            "{violation_kind}"
        );
        let seed = u64::from_str_radix(&report.seed[2..], 16).expect("a seed");
        let facts = browser.text("#facts");
        assert!(
            facts.starts_with(&format!("seed {seed} ")),
            "{violation_kind}: {facts}"
        );
        let violation = report.violation.as_ref().expect("the run has a violation");
        let checks = browser.value("[...document.querySelectorAll('#checks .behind + td')].map((cell) => cell.textContent)");
        let violated: Vec<&str> = report
            .checks
            .iter()
            .filter(|check| !check.ok)
            .map(|check| check.name.as_str())
            .collect();
        assert_eq!(checks, serde_json::json!(violated), "{violation_kind}");
        // The report opens at the violation, with the window around it.
        let clock = parse_seconds(&browser.text("#clock"));
        assert!(
            clock <= violation.at_ms as f64 / 1e3 + 0.002,
            "{violation_kind}: {clock}"
        );
        let window = browser.text("#window");
        let (from, to) = window
            .split_once(" to ")
            .expect("the window has a start and an end");
        assert!(
            parse_seconds(from) <= clock && clock <= parse_seconds(to) + 0.001,
            "{violation_kind}: {window}"
        );
        let explanation = browser.text("#what");
        assert!(
            explanation.contains("Guarantee: "),
            "{violation_kind}: {explanation}"
        );
        let injected = browser.text("#planted");
        let names_the_bug = injected.starts_with(&format!("Injected bugs: {bug}, "));
        assert!(names_the_bug, "{violation_kind}: {injected}");
        assert_no_errors(&mut browser, violation_kind);
    }
}

/// Parses the number at the start of `text`.
pub(super) fn parse_seconds(text: &str) -> f64 {
    let number = text.split(' ').next().unwrap_or_default();
    number
        .parse()
        .unwrap_or_else(|_| panic!("expected a number of seconds: {text}"))
}

#[test]
fn the_controls_show_the_data_of_the_run() {
    let Some(mut browser) = Browser::start("the_controls_show_the_data_of_the_run") else {
        return;
    };
    let page = page_of("leader-crash", None);
    open(&mut browser, &page);

    // A run without programs has no host view.
    let host_view =
        "document.querySelectorAll('#hosts:not([hidden]), #views:not([hidden])').length";
    assert_eq!(browser.value(host_view), 0);

    // Slider: just after each election, the new leader is shown.
    let leaders = page
        .report
        .timeline
        .iter()
        .filter(|line| line.topic == Topic::Leader);
    let leaders: Vec<_> = leaders
        .filter(|line| line.text().starts_with("leads epoch"))
        .collect();
    assert!(leaders.len() > 1, "the leader crashed");
    for leader in leaders {
        browser.value(&format!(
            "(() => {{ const slider = document.getElementById('moment'); slider.value = {}; \
             slider.dispatchEvent(new Event('input')); }})()",
            leader.at.0 + 1
        ));
        let now = browser.text("#now-words");
        let reported = format!("{} {}.", leader.who, leader.text());
        assert!(now.starts_with(&reported), "{now:?} is not {reported:?}");
    }

    // Zoom: each step halves the window.
    let window = |browser: &mut Browser| {
        let legend = browser.text("#window");
        let (from, to) = legend
            .split_once(" to ")
            .expect("the window has a start and an end");
        parse_seconds(to) - parse_seconds(from)
    };
    browser.click("#whole");
    browser.wait_for("document.getElementById('window').textContent.startsWith('0.000 s')");
    let whole = window(&mut browser);
    assert!((whole - page.report.virtual_ms as f64 / 1e3).abs() < 0.01);
    browser.click("#zoom-in");
    browser.wait_for("!document.getElementById('window').textContent.startsWith('0.000 s')");
    assert!((window(&mut browser) * 2.0 - whole).abs() < 0.01);

    // Search: finds the first transaction of the first epoch.
    browser.click("#search");
    for key in ["1", ",", "1"] {
        browser.press(key);
    }
    browser.press("Enter");
    let title = browser.text("#chosen-title");
    assert!(
        title.contains(" to s") || title.contains("operation"),
        "{title}"
    );
    assert!(browser.text("#hits").starts_with("1 of "));
    assert!(browser.text("#chosen-body").contains("1,1"));

    browser.press("Escape");

    // Filter: with a message kind and a lane selected, stepping visits only matching messages.
    browser.value(
        "(() => { const kind = document.getElementById('kind'); \
         kind.value = [...kind.options].find((option) => option.text === 'COMMIT').value; \
         kind.dispatchEvent(new Event('change')); document.querySelector('.of-server').click(); })()",
    );
    for _ in 0..3 {
        browser.press("]");
        let title = browser.text("#chosen-title");
        let link = title.strip_prefix("COMMIT, ");
        assert!(link.is_some_and(|link| link.contains("s1")), "{title}");
    }
    browser.press("Escape");

    // Tree: at the end of the run, all servers have the same tree and none is lagging.
    browser.click("#tree-part summary");
    let servers = page.report.servers;
    let trees = browser.value(&format!(
        "(() => {{ const [slider, of] = ['moment', 'tree-of'].map((id) => document.getElementById(id)); \
         slider.value = slider.max; slider.dispatchEvent(new Event('input')); \
         return Array.from({{ length: {servers} }}, (_, i) => {{ of.value = i + 1; of.dispatchEvent(new Event('change')); \
         return [...document.querySelectorAll('#tree tr')].map((row) => row.textContent); }}); }})()"
    ));
    let trees = trees.as_array().expect("a tree of each server");
    assert!(
        trees[0].as_array().is_some_and(|rows| rows.len() > 2),
        "{trees:?}"
    );
    assert!(trees.iter().all(|tree| *tree == trees[0]), "{trees:?}");
    let lagging_rows = browser.value("document.querySelectorAll('#tree .behind').length");
    assert_eq!(lagging_rows, 0);

    // Click: a bar in a client's lane selects its operation.
    browser.click("#whole");
    let lane = browser.value(
        "(() => { const r = document.querySelector('.of-client').getBoundingClientRect(); \
         const d = document.getElementById('diagram').getBoundingClientRect(); return [d.left + 80, d.right, r.top + 2]; })()",
    );
    let [left, right, y] = [0_usize, 1, 2].map(|index| lane[index].as_f64().expect("a number"));
    let mut x = left;
    while !browser.text("#chosen-title").starts_with("Operation of c1") {
        assert!(x < right, "there is no operation in the lane");
        browser.click_at(x, y);
        x += 5.0;
    }
    assert!(browser.text("#chosen-body").contains("Causal chain"));
    assert_no_errors(&mut browser, "leader-crash");
}

/// A passing run opens at its first failover, and the URL fragment selects any other time.
#[test]
fn the_report_opens_at_a_failover_or_its_url_fragment() {
    let Some(mut browser) = Browser::start("the_report_opens_at_a_failover_or_its_url_fragment")
    else {
        return;
    };
    let page = page_of("leader-crash", None);
    open(&mut browser, &page);
    let mut leaders = page.report.timeline.iter();
    let second = leaders.find(|line| line.text() == "leads epoch 2");
    let second = second.expect("the first leader crashes");
    assert_eq!(
        browser.text("#clock").replace(" s", "s"),
        second.at.to_string()
    );
    let reported = browser.text("#what");
    assert!(
        reported.ends_with(&format!("the failover from s3 to {}.", second.who)),
        "{reported}"
    );
    let legend_entries = browser.value("document.querySelectorAll('#legend .sample').length");
    assert!(legend_entries.as_u64() > Some(5), "{legend_entries}");

    // No timeline entry is taller than one line, even if it names five processes.
    let wrapped = "[...document.querySelectorAll('#timeline .who')].filter((who) => who.offsetHeight > 30).length";
    assert_eq!(browser.value(wrapped), 0);

    browser.value("location.hash = '#at=20.5'");
    browser.wait_for("document.getElementById('clock').textContent === '20.500 s'");
    browser.press(".");
    browser.wait_for("!location.hash.startsWith('#at=20.5&') && location.hash.includes('&from=')");
    assert_no_errors(&mut browser, "leader-crash");
}

/// The opening view includes the session expiries that the first fault caused, and reconnections do
/// not flood the timeline.
#[test]
fn the_initial_view_includes_the_effects_of_the_first_fault() {
    let Some(mut browser) =
        Browser::start("the_initial_view_includes_the_effects_of_the_first_fault")
    else {
        return;
    };
    let page = page_of("session-expiry-storm", None);
    open(&mut browser, &page);
    let mut timeline = page.report.timeline.iter();
    let expiry = timeline.find(|line| line.topic == Topic::Expiry);
    let expiry = expiry.expect("sessions expire").at.0 as f64 / 1e6;
    let window = browser.text("#window");
    let (from, to) = window
        .split_once(" to ")
        .expect("the window has a start and an end");
    assert!(
        parse_seconds(from) < 6.0 && parse_seconds(to) > expiry + 0.5,
        "{window}"
    );
    let timeline_text = browser.text("#timeline");
    assert_eq!(timeline_text.matches("open new sessions\n").count(), 2);
    assert!(timeline_text.lines().count() < 100, "{timeline_text}");
}

/// The run's data has markup, bidirectional overrides, control characters and a very long path.
#[test]
fn run_data_is_escaped() {
    let Some(mut browser) = Browser::start("run_data_is_escaped") else {
        return;
    };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let scenario = dir.path().join("hostile.toml");
    let long = "x".repeat(5_000);
    let text = format!(
        r#"name = "hostile"
about = "</script><script>document.title = 'owned'</script><img src=x onerror=\"document.title = 'owned'\">"
servers = 3
clients = 1
duration = "3s"

[[op]]
client = 1
at = "1s"
do = {{ create = "/<img src=x onerror=document.title=1>", data = "</script><script>document.title = 'owned'</script>" }}

[[op]]
client = 1
at = "2s"
do = {{ create = "/{long}", data = "\u202Egnihton\u0007\u0000" }}
"#
    );
    std::fs::write(&scenario, text).expect("the file is writable");
    let page = page_of(scenario.to_str().expect("a UTF-8 path"), None);
    assert_eq!(page.report.client_ops.ok, 2, "{:?}", page.report.violation);
    open(&mut browser, &page);
    browser.click("#search");
    for letter in "owned".chars() {
        browser.press(&letter.to_string());
    }
    browser.press("Enter");
    let shown = browser.text("#chosen-body");
    assert!(
        shown.contains("</script><script>document.title = 'owned'</script>"),
        "{shown}"
    );
    assert!(browser.text("#about").contains("<img src=x"));
    let title = browser.value("document.title");
    assert_eq!(title, "hostile, pass: zabsim run");
    assert_eq!(
        browser.value("document.images.length + document.scripts.length"),
        2
    );
    // No control or bidirectional character is rendered as is, and nothing overflows the window.
    let has_control_characters =
        r"/[\u0000-\u0008\u202a-\u202e\u2066-\u2069]/.test(document.body.innerText)";
    assert_eq!(browser.value(has_control_characters), false);
    assert_eq!(
        browser.value("document.documentElement.scrollWidth <= innerWidth"),
        true
    );
    assert_no_errors(&mut browser, "hostile");
}

/// With over 200,000 events, the number of canvas calls ("strokes") depends on the window size
/// rather than on the number of events. `cargo bench --profile night -p zabsim-tests` measures the
/// rendering time.
#[test]
fn a_large_run_renders_with_few_strokes() {
    let Some(mut browser) = Browser::start("a_large_run_renders_with_few_strokes") else {
        return;
    };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut scenario = library::find("standard").expect("a library scenario");
    scenario.plan.safety_us = 110_000_000;
    let long = dir.path().join("long.toml");
    std::fs::write(&long, scenario.to_toml()).expect("the file is writable");
    let page = page_of(long.to_str().expect("a UTF-8 path"), None);
    assert!(page.report.events > 200_000, "{}", page.report.events);
    let bytes = std::fs::metadata(&page.file)
        .expect("the page exists")
        .len();
    assert!(bytes < 5 << 20, "{bytes} bytes");
    open(&mut browser, &page);
    browser.click("#whole");
    let strokes = browser.value(
        "(async () => { const pen = CanvasRenderingContext2D.prototype; let strokes = 0; \
         for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(pen))) \
         if (typeof value === 'function') pen[name] = function (...given) { strokes++; return value.apply(this, given); }; \
         document.body.dispatchEvent(new KeyboardEvent('keydown', { key: '-', bubbles: true })); \
         await new Promise(requestAnimationFrame); await new Promise(requestAnimationFrame); return strokes; })()",
    );
    let strokes = strokes.as_u64().expect("a number");
    assert!((100..20_000).contains(&strokes), "{strokes}");
    assert_no_errors(&mut browser, "standard");
}

/// Both the text and the client's row in the diagram state what the last client is waiting for.
#[test]
fn a_stuck_run_shows_what_each_client_waits_for() {
    let Some(mut browser) = Browser::start("a_stuck_run_shows_what_each_client_waits_for") else {
        return;
    };
    let page = page_of("article-lock-holder-dies", None);
    open(&mut browser, &page);
    let waits = "has waited to hold /articles/lock-0 since ";
    let clients = browser.text("#clients");
    let last = clients.lines().last().unwrap_or_default();
    assert!(last.starts_with("c5") && last.contains(waits), "{clients}");
    assert!(clients.contains("held /articles/lock-0 when it crashed"));
    assert!(browser.text("#evidence").contains(waits));
    let about = browser.text("#about");
    assert!(about.starts_with(&page.report.about), "{about}");
    assert!(about.ends_with("is expected to get stuck."), "{about}");
    // Both the short and the full timeline name the last holder.
    let last_holder = "holds /articles/lock-0 until it crashes";
    assert!(browser.text("#timeline").contains(last_holder));
    browser.click("#more");
    assert!(browser.text("#timeline").contains(last_holder));
    let lines = browser.value("document.querySelectorAll('#timeline li').length");
    assert_eq!(lines, page.report.timeline.len());
}

/// The explanation is not duplicated, and a waiting client's row names only its request.
#[test]
fn a_split_brain_is_explained_once() {
    let Some(mut browser) = Browser::start("a_split_brain_is_explained_once") else {
        return;
    };
    let page = page_of("article-lock-deleted-by-path", None);
    open(&mut browser, &page);
    let explanation = browser.text("#what");
    assert!(explanation.starts_with("c5 and c1 hold /articles/lock-0 concurrently"));
    assert!(!explanation.contains("assumed"), "{explanation}");
    let clients = browser.text("#clients");
    assert!(
        clients.contains("waits for create /articles/lock-0\n"),
        "{clients}"
    );
    assert_no_errors(&mut browser, "article-lock-deleted-by-path");
}

/// Each concurrent fault has a row above the servers, but only while the fault is in the visible
/// time window.
#[test]
fn only_visible_faults_get_a_row() {
    let Some(mut browser) = Browser::start("only_visible_faults_get_a_row") else {
        return;
    };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let scenario = dir.path().join("several.toml");
    let mut text = "name = \"several\"\nclients = 4\nduration = \"9s\"\n".to_string();
    for client in 1..=4 {
        text += &format!(
            "[[fault]]\nat = \"{client}s\"\ndo = {{ client_pause = [{client}] }}\nfor = \"4s\"\n"
        );
    }
    std::fs::write(&scenario, text).expect("the file is writable");
    let page = page_of(scenario.to_str().expect("a UTF-8 path"), None);
    // Opens the report at a URL fragment. Returns the vertical offset in pixels of the
    // first server's row, which grows with the number of fault rows.
    let mut first_server_top = |fragment: &str| {
        browser.open_at(&page.file, fragment, READY);
        browser.wait_for("document.querySelector('.of-server').offsetTop > 0");
        let top = browser.value("document.querySelector('.of-server').offsetTop");
        top.as_u64().expect("a number")
    };
    let with_four_faults = first_server_top("#at=4.5&from=0&to=9");
    let with_one_fault = first_server_top("#at=7.8&from=7.5&to=7.9");
    let with_no_fault = first_server_top("#at=8.8&from=8.7&to=8.9");
    assert!(
        with_four_faults > with_one_fault + 40 && with_one_fault == with_no_fault,
        "{with_four_faults} {with_one_fault} {with_no_fault}"
    );
    assert_no_errors(&mut browser, "several");
}

/// On a phone the toolbar wraps to several rows, so it must scroll away instead of covering the
/// diagram.
#[test]
fn nothing_covers_the_diagram_of_a_narrow_page() {
    let Some(mut browser) = Browser::start("nothing_covers_the_diagram_of_a_narrow_page") else {
        return;
    };
    let page = page_of("article-lock-deleted-by-path", None);
    let size =
        serde_json::json!({ "width": 400, "height": 800, "deviceScaleFactor": 1, "mobile": false });
    browser.send_command("Emulation.setDeviceMetricsOverride", size);
    open(&mut browser, &page);
    let is_uncovered = browser.value(
        "(() => { const picture = document.getElementById('picture'); picture.scrollIntoView(); \
         return picture.contains(document.elementFromPoint(200, picture.getBoundingClientRect().top + 20)); })()",
    );
    assert_eq!(is_uncovered, true);
    assert_no_errors(&mut browser, "article-lock-deleted-by-path");
}

//! Measures the load time and the frame time of a large run's HTML report. Requires Chromium.

use zabsim_format::library;
use zabsim_tests::browser::Browser;
use zabsim_tests::zabsim;

fn main() {
    let Some(mut browser) = Browser::start("page") else {
        return;
    };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| {
        dir.path()
            .join(name)
            .to_str()
            .expect("a UTF-8 path")
            .to_owned()
    };
    let mut scenario = library::find("standard").expect("a library scenario");
    // Lengthen the run to 110 s of virtual time, which gives over 200,000 events.
    scenario.plan.safety_us = 110_000_000;
    std::fs::write(path("long.toml"), scenario.to_toml()).expect("a writable directory");
    zabsim(["run", &path("long.toml"), "--out", &path("run")]);
    assert_eq!(zabsim(["report", &path("run")]).code, 0);
    let page = dir.path().join("run/report.html");
    for _ in 0..5 {
        browser.open(&page, "document.documentElement.dataset.ready === 'yes'");
        let opened = browser.value("performance.now()");
        browser.click("#whole");
        let frame = browser.value(
            "(async () => { const start = performance.now(); for (let i = 0; i < 20; i++) { \
             document.body.dispatchEvent(new KeyboardEvent('keydown', { key: i % 2 ? '-' : '+', bubbles: true })); \
             await new Promise(requestAnimationFrame); } return (performance.now() - start) / 20; })()",
        );
        let ms = |value: &serde_json::Value| value.as_f64().expect("a number");
        println!(
            "open in {:.0} ms, a frame in {:.1} ms",
            ms(&opened),
            ms(&frame)
        );
    }
}

//! Tests the layout of HTML reports on a wide screen and on a phone: no text overlaps, is clipped
//! or is crossed by an arrow. The tests print a notice and pass if no browser is installed.

use super::run_page::{READY, page_of};
use serde_json::json;
use zabsim_tests::browser::Browser;

/// A script that returns the list of layout problems on a page.
const FIND_LAYOUT_PROBLEMS: &str = include_str!("../../src/unreadable.js");

/// The window widths in pixels: a desktop and a phone.
const WIDTHS: [u32; 2] = [1400, 400];

/// The views to test: the default one, nearly the whole run, and a close-up of an election.
const VIEWS: [&str; 3] = ["", "#at=5&from=0.5&to=1000", "#at=0.215&from=0.2&to=0.225"];

#[test]
fn no_text_overlaps_or_is_clipped() {
    let Some(mut browser) = Browser::start("no_text_overlaps_or_is_clipped") else {
        return;
    };
    for scenario in ["article-lock-deleted-by-path", "swarm", "leader-crash"] {
        let page = page_of(scenario, None);
        for width in WIDTHS {
            let size =
                json!({ "width": width, "height": 1000, "deviceScaleFactor": 1, "mobile": false });
            browser.send_command("Emulation.setDeviceMetricsOverride", size);
            for view in VIEWS {
                browser.open_at(&page.file, view, READY);
                let problems = browser.value(FIND_LAYOUT_PROBLEMS);
                assert_eq!(problems, json!([]), "{scenario}{view}, {width} pixels");
            }
        }
    }
}

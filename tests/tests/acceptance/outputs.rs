//! Snapshots of the output that new users see first.
//!
//! After changing a message, read its whole snapshot as a newcomer would. The output should state
//! what happened and what to do next, and nothing else. `INSTA_UPDATE=always cargo test outputs`
//! rewrites the snapshots. A change to the simulated runs also changes the snapshots.

use std::time::Duration;
use tempfile::TempDir;
use zabsim_tests::zabsim;
use zabsim_types::CreateMode;

/// A transcript of commands and their output. In both, the word `saved` stands for a temporary
/// directory.
struct Transcript {
    saved: TempDir,
    text: String,
}

impl Transcript {
    fn new() -> Transcript {
        Transcript {
            saved: tempfile::tempdir().expect("a temporary directory"),
            text: String::new(),
        }
    }

    /// Runs a command line that starts with `zabsim`, and appends it to the transcript with its
    /// output and exit code.
    fn run_command(mut self, line: &str) -> Transcript {
        let saved = self.saved.path().join("run");
        let saved = saved.to_str().expect("a UTF-8 path");
        let arguments = line.split(' ').skip(1);
        let ran = zabsim(arguments.map(|word| if word == "saved" { saved } else { word }));
        let output = format!("{}{}", ran.err, ran.out).replace(saved, "saved");
        let output: String = output.lines().map(mask_check_count).collect();
        self.text += &format!("$ {line}\n{output}[exit code {}]\n\n", ran.code);
        self
    }
}

/// Masks the number of checks, so that adding a check does not change the snapshots.
fn mask_check_count(line: &str) -> String {
    let counted = line
        .split_once(", by ")
        .filter(|_| line.starts_with("Checked "));
    let checks = counted.and_then(|(done, by)| Some((done, by.split_once(" check")?)));
    match checks {
        Some((done, (_, rest))) => format!("{done}, by … check{rest}\n"),
        None => format!("{line}\n"),
    }
}

/// The introduction that `zabsim` prints when it has no arguments.
#[test]
fn the_tour() {
    insta::assert_snapshot!(Transcript::new().run_command("zabsim").text);
}

#[test]
fn a_run_that_passes() {
    let transcript = Transcript::new().run_command("zabsim run leader-crash --out saved");
    insta::assert_snapshot!(transcript.run_command("zabsim explain saved").text);
}

/// The failure comes from an injected bug.
#[test]
fn a_run_that_fails() {
    let transcript =
        Transcript::new().run_command("zabsim run standard --seed 2 --bug fear#34 --out saved");
    insta::assert_snapshot!(transcript.run_command("zabsim explain saved").text);
}

#[test]
fn a_run_that_is_stuck() {
    let transcript =
        Transcript::new().run_command("zabsim run article-lock-holder-dies --out saved");
    insta::assert_snapshot!(transcript.run_command("zabsim explain saved").text);
}

/// A failing user test, whose output goes into a snapshot. It uses a broken lock from published
/// articles.
fn a_lock_from_an_article() {
    zabsim::check(1..=20, |sim| async move {
        let work = |client: zabsim::client::Client| async move {
            while client
                .create("/office", "", CreateMode::Ephemeral)
                .await
                .is_err()
            {
                client.sleep(Duration::from_millis(10)).await;
            }
            let _office = client.claim("office");
            for _ in 0..50 {
                client.sleep(Duration::from_millis(100)).await;
            }
            let _ = client.delete("/office", -1).await;
        };
        let (one, two) = (sim.connect().await, sim.connect().await);
        let first = sim.spawn(work(one.clone()));
        sim.sleep(Duration::from_millis(500)).await;
        sim.pause_client(&one, Duration::from_secs(7)).await;
        work(two).await;
        first.await;
    });
}

/// A lock that treats any existing node as its own, and one that is released before its claim ends.
#[test]
fn two_bugs_behind_one_claim_have_their_own_lines() {
    let failure = |releases_early: bool| {
        let test = move || {
            zabsim::check(1..=1, move |sim| async move {
                let (one, two) = (sim.connect().await, sim.connect().await);
                let _ = one.create("/office", "", CreateMode::Ephemeral).await;
                let _first = one.claim("office");
                if releases_early {
                    let _ = one.delete("/office", -1).await;
                }
                let _ = two.create("/office", "", CreateMode::Ephemeral).await;
                let _second = two.claim("office");
                sim.sleep(Duration::from_secs(1)).await;
            })
        };
        let thread = std::thread::Builder::new().name(format!("two_bugs_{releases_early}"));
        let panic = thread
            .spawn(test)
            .expect("a thread")
            .join()
            .expect_err("an overlap");
        let message = panic.downcast_ref::<String>().expect("a message");
        let line = message.lines().find_map(|line| line.strip_prefix("bug: "));
        let (text, line) = line
            .and_then(|line| line.split_once(", in outputs.rs:"))
            .expect(message);
        let source = include_str!("outputs.rs")
            .lines()
            .nth(line.parse::<usize>().expect(line) - 1);
        format!("{text}: {}", source.expect(line).trim())
    };
    assert_eq!(
        [failure(false), failure(true)],
        [
            "a client took the claim 'office' while another held it, after create got NodeExists: \
             let _second = two.claim(\"office\");",
            "a client kept the claim 'office' after it had deleted its node: \
             let _first = one.claim(\"office\");",
        ]
    );
}

/// The panic message of a failing Rust test, followed by the explanation of its saved run.
#[test]
fn a_failed_cargo_test() {
    let message = std::thread::Builder::new()
        .name("a_lock_from_an_article".to_string())
        .spawn(a_lock_from_an_article)
        .expect("a thread")
        .join()
        .expect_err("two clients hold the lock");
    let message = message.downcast_ref::<String>().expect("a message");
    let saved_dir = message
        .split_whitespace()
        .find(|word| word.contains("zabsim/a_lock"));
    let saved_dir = saved_dir.expect("the run was saved").to_string();
    let explained = zabsim(["explain", &saved_dir]);
    let message = format!("{message}\n\n$ zabsim explain …\n{}", explained.out);
    insta::assert_snapshot!(message.replace(&saved_dir, "target/zabsim/a_lock_from_an_article-1"));
}

/// Shows a line per unexpected run and the totals. The speeds are masked because they vary.
#[test]
fn several_seeds() {
    let transcript =
        Transcript::new().run_command("zabsim run standard --seeds 1..3 --bug fear#34");
    let lines = transcript
        .text
        .lines()
        .map(|line| match line.split_once(" events/s") {
            Some((counts, _)) => counts.trim_end_matches(|c: char| !c.is_alphabetic()),
            None => line,
        });
    insta::assert_snapshot!(lines.collect::<Vec<_>>().join("\n"));
}

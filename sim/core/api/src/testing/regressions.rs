//! Selects the adopted regressions for one call of `check` or `run`.
//!
//! A regression belongs to a source location. A location can be reached with other inputs, as under
//! proptest, and each of them gets the regressions that fit it.

use super::reporter::Reporter;
use super::{assertions, call, store};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;
use zabsim_driver::Derivable;
use zabsim_driver::cargo::{Case, Record, TestCall};
use zabsim_types::visible::shown;
use zabsim_types::{Error, error};

/// Whether some call has selected each regression of a test, by its file.
#[derive(Default)]
struct Uses(BTreeMap<String, bool>);

thread_local! {
    static USES: RefCell<Uses> = RefCell::default();
}

/// Only the end of the test's thread shows that no further call comes. It is too late to fail then.
impl Drop for Uses {
    fn drop(&mut self) {
        for (file, _) in self.0.iter().filter(|it| !it.1) {
            let _ = writeln!(
                std::io::stderr(),
                "zabsim: warning: the regression {} did not run\n\
                 hint: if the test's calls have changed, correct its `call` and `location`",
                shown(file)
            );
        }
    }
}

/// Fails if a regression of this package names a test that does not exist.
///
/// If the user has selected tests by name, the regression may belong to none of them. It then gets
/// only a warning, unless `reproduces` shows that this test has its failure.
pub(super) fn require_tests(
    reporter: &Reporter,
    reproduces: &dyn Fn(&Record) -> bool,
) -> Result<(), Error> {
    let call = &reporter.test;
    for (file, record) in store::all_regressions()? {
        let wanted = &record.test;
        let has_same_build = wanted.target == call.target && wanted.features == call.features;
        let is_orphan = match wanted.target == call.target {
            true => {
                has_same_build
                    && !call.name.is_empty()
                    && wanted.name != call.name
                    && !may_exist(&wanted.name)
            }
            false => !may_have_target(&wanted.target),
        };
        if !is_orphan {
            continue;
        }
        let problem = format!(
            "the regression {} belongs to the test `{}`, which does not exist",
            store::relative_to_working_dir(&file).display(),
            shown(&wanted.name)
        );
        let hint = "if the test or its file was renamed, change `name` or `target` in that file; \
                    otherwise delete it";
        if reproduces(&record) {
            return Err(error!("{problem}, and this test has its failure").hint(hint));
        } else if !is_selected_by_name(&call.name) {
            return Err(error!("undecided: {problem}").hint(hint));
        } else if call::is_new_warning(&problem) {
            reporter.warn(&format!("warning: {problem}\nhint: {hint}"));
        }
    }
    Ok(())
}

/// Whether the user has passed a filter that matches the test `name`. nextest always passes one.
fn is_selected_by_name(name: &str) -> bool {
    let mut arguments = std::env::args_os().skip(1);
    call::env_var("NEXTEST").is_none()
        && arguments.any(|argument| argument.to_str().is_some_and(|part| name.contains(part)))
}

/// Whether the workspace has a target with this crate name, or Cargo cannot be asked.
fn may_have_target(name: &str) -> bool {
    static METADATA: OnceLock<Option<Value>> = OnceLock::new();
    let metadata = METADATA.get_or_init(|| {
        let mut cargo = Command::new(call::env_var("CARGO")?);
        let output = cargo
            .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
            .output()
            .ok()?;
        serde_json::from_slice(&output.stdout).ok()
    });
    metadata
        .as_ref()
        .and_then(|metadata| metadata["packages"].as_array())
        .is_none_or(|packages| {
            let targets = packages
                .iter()
                .filter_map(|package| package["targets"].as_array())
                .flatten();
            targets
                .filter_map(|target| target["name"].as_str())
                .any(|target| target.replace('-', "_") == name)
        })
}

/// Whether the test harness lists the test `name`, or cannot be asked. A test that needs madsim is
/// not even compiled without it, so the sources are searched too.
fn may_exist(name: &str) -> bool {
    static LIST: OnceLock<Option<String>> = OnceLock::new();
    let list = LIST.get_or_init(|| {
        let output = Command::new(std::env::current_exe().ok()?)
            .args(["--list", "--format=terse"])
            .output()
            .ok()?;
        String::from_utf8(output.stdout)
            .ok()
            .filter(|_| output.status.success())
    });
    let is_listed = |list: &String| {
        list.lines()
            .any(|line| line.strip_suffix(": test") == Some(name))
    };
    let definition = format!("fn {}(", name.rsplit("::").next().unwrap_or(name));
    let is_gated = |source: String| source.contains("madsim") && source.contains(&definition);
    list.as_ref().is_none_or(is_listed)
        || !cfg!(madsim)
            && call::locations()
                .into_iter()
                .filter_map(assertions::source)
                .any(is_gated)
}

/// Returns the file and the case of each regression that `call` must run.
pub(super) fn select(call: &TestCall, test: &Case) -> Result<Vec<(PathBuf, Case)>, Error> {
    let mut selected = Vec::new();
    for (file, record) in store::regressions(call)? {
        let file = store::relative_to_working_dir(&file);
        let name = file.display().to_string();
        let case = fit(record, call, test).map_err(|error| {
            error!("{name} does not fit the test: {error}").hint("edit or delete it")
        })?;
        USES.with_borrow_mut(|uses| *uses.0.entry(name).or_default() |= case.is_some());
        selected.extend(case.map(|it| (file, it)));
    }
    Ok(selected)
}

fn fit(record: Record, call: &TestCall, test: &Case) -> Result<Option<Case>, Error> {
    let mut script = record.script;
    if (record.test.location, &record.test.input) != (call.location, &call.input) {
        return Ok(None);
    }
    // After failed calls, the number belongs to proptest's shrinking, and identifies no input.
    if record.test.call == call.call && record.test.failed_calls.is_empty() {
        return test.with_script(&script).map(Some);
    }
    let expects_faults = test.is_aimed()
        || test.profile().is_some() && script.duration_us <= Some(test.plan.safety_us);
    if !expects_faults {
        script.duration_us = None;
    }
    let fits = expects_faults || script.faults.is_empty();
    Ok(test.with_script(&script).ok().filter(|_| fits))
}

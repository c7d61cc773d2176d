//! Responds to the `zabsim` command, which has started this test for a saved failure.
//!
//! The calls before the failed one run nothing. They return or panic as they did originally, which
//! leads proptest to the same shrunk input even after a fix.

use super::branch;
use serde_json::{Value, json};
use std::fs;
use std::panic::resume_unwind;
use std::path::Path;
use zabsim_driver::cargo::{
    Case, Code, REQUEST_FILE, RESPONSE_FILE, Record, Request, Task, TestCall,
};
use zabsim_driver::{Derivable, Options};
use zabsim_types::{Error, error};

/// Returns the record of the request in `directory`, or `None` if it is unreadable.
#[cfg(feature = "proptest")]
pub(super) fn requested_record(directory: &Path) -> Option<Record> {
    Some(Request::parse(&fs::read_to_string(directory.join(REQUEST_FILE)).ok()?)?.record)
}

/// Handles the request in `directory` for one `call` of `test`.
pub(super) fn respond(
    directory: &Path,
    call: &TestCall,
    test: &Case,
    code: Code<'_>,
    options: Options,
) -> Result<(), Error> {
    let failed = |error| error!("{}: {error}", directory.display());
    let send = |response: Value| {
        fs::write(directory.join(RESPONSE_FILE), response.to_string()).map_err(failed)
    };
    let Some(request) =
        Request::parse(&fs::read_to_string(directory.join(REQUEST_FILE)).map_err(failed)?)
    else {
        let error = "the test uses another version of zabsim\nhint: upgrade the older one";
        return send(json!({ "error": error }));
    };
    let wanted = &request.record.test;
    if !wanted.has_same_test(call) {
        return Ok(());
    }
    if super::call::thread_name().is_none() {
        let error = "cannot identify the test, because it calls zabsim on an unnamed thread\n\
                     hint: call zabsim on the test's own thread";
        return send(json!({ "error": error }));
    }
    if request.task == Task::Count {
        return send(json!({ "calls": call.call + 1 }));
    }
    if call.call < wanted.call && !wanted.failed_calls.contains(&call.call) {
        return Ok(());
    }
    if (call.call, call.location) == (wanted.call, wanted.location) {
        // This response remains if the process aborts.
        let error = "the test's process ended during a simulation\nhint: run it with `cargo test`";
        send(json!({ "error": error }))?;
        let mut response = case_of(&request.record, test)
            .and_then(|case| request.perform(&case, code, options.threads))
            .unwrap_or_else(|error| json!({ "error": error.to_string() }));
        if request.task == Task::Describe {
            response["strict"] = options.is_strict.into();
            send(response)?;
            // Unwinding would delete the temporary files that the test created for its programs.
            std::process::exit(0);
        }
        send(response)?;
    }
    resume_unwind(Box::new("the zabsim command ended this call".to_string()))
}

fn case_of(record: &Record, test: &Case) -> Result<Case, Error> {
    let case = match (&record.aimed, record.script.seed) {
        (Some(text), Some(seed)) if test.with_processes().is_aimed() => {
            branch::follow(test, &record.test, text, Path::new("")).map(|it| it.generate(seed))
        }
        _ => test.with_script(&record.script),
    };
    case.map_err(|error| error!("the faults no longer fit the test: {error}"))
}

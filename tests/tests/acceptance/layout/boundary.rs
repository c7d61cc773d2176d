//! Tests that the engine uses only its own types, and never the released ones in `compat`.

use super::{ACYCLIC_CRATES, File, Imports, top_level_module};

/// The crates that the engine may use only through their `internal` modules.
const BOUNDARY_CRATES: [&str; 4] = [
    "zabsim_simulator",
    "zabsim_format",
    "zabsim_runner",
    "zabsim_reports",
];

/// Returns the released paths that the engine's files in `imports` name, each with its file.
fn released_imports(imports: &Imports) -> Vec<String> {
    let is_boundary = |module: &str| ["", "compat", "internal"].contains(&top_level_module(module));
    let mut found = Vec::new();
    for (module, file) in imports
        .files
        .iter()
        .filter(|(module, _)| !is_boundary(module))
    {
        for path in file.paths.iter().filter(|path| !path.is_empty()) {
            let second = path.get(1).map_or("", String::as_str);
            let is_released = match imports.resolve_path(module, path, 0) {
                Some(target) => top_level_module(target.module()) == "compat",
                None if path[0] == "zabsim_types" => second == "run",
                None if path[0] == "zabsim_engine" => path.iter().any(|part| part == "compat"),
                None => BOUNDARY_CRATES.contains(&path[0].as_str()) && second != "internal",
            };
            if is_released || path.iter().any(|part| part == "ambient") {
                found.push(format!("{module}: {}", path.join("::")));
            }
        }
    }
    found
}

#[test]
fn an_import_of_a_released_type_is_detected() {
    let files = [
        ("", "mod compat; mod run; pub use compat::Plan;"),
        (
            "compat",
            "pub struct Plan; use zabsim_format::format::Scenario;",
        ),
        (
            "run",
            "use crate::Plan; use zabsim_format::{format::Scenario, internal::library}; \
                 use zabsim_types::{Time, run::RunReport};",
        ),
    ];
    let files = files
        .map(|(module, text)| (module.to_string(), File::parse(text)))
        .into();
    assert_eq!(
        released_imports(&Imports { files }),
        [
            "run: crate::Plan",
            "run: zabsim_format::format::Scenario",
            "run: zabsim_types::run::RunReport"
        ]
    );
}

/// `zabsim` and `zabsim-core` are exempt, because their interfaces consist of the released types.
#[test]
fn the_engine_does_not_import_compat() {
    let mut found = Vec::new();
    let is_exempt = |name: &&str| ["sim", "sim/core/api"].contains(name);
    for name in ACYCLIC_CRATES.into_iter().filter(|name| !is_exempt(name)) {
        let imports = released_imports(&Imports::of(name)).into_iter();
        found.extend(imports.map(|import| format!("{name}/src/{import}")));
    }
    assert_eq!(found, Vec::<String>::new());
}

/// A run's parameters belong in its `Plan` or its `RunContext`.
#[test]
fn no_run_parameter_is_a_thread_local() {
    let mut found = Vec::new();
    for name in ACYCLIC_CRATES {
        let files = Imports::of(name).files.into_iter();
        let files = files.filter(|(_, file)| file.has_thread_local);
        found.extend(files.map(|(module, _)| format!("{name}/src/{module}")));
    }
    assert_eq!(
        found,
        [
            // The number of times that the current test has started processes.
            "sim/src/testing/child_process",
            // The injected bugs whose code the current run has reached.
            "sim/core/bugs/src/",
            // The simulations that the current test has started.
            "sim/core/api/src/testing/call",
            // The regressions that the current test has run.
            "sim/core/api/src/testing/regressions",
            // The current test's latest shrunk script.
            "sim/core/api/src/testing/shrinking",
            // The released `during` methods of the engine's types.
            "sim/core/engine/src/compat/ambient",
            // The handle that `Sim::current` returns.
            "sim/core/engine/src/directed/sim",
            // The latest change of seed, which the run itself sets for its clients' streams.
            "sim/core/random/src/stream",
            // Whether a panic is being caught.
            "sim/core/invariants/src/panics",
            // The problem of the machine that has disturbed the current run.
            "sim/programs/src/machine_problem",
            // A cache of decoded transactions.
            "sim/core/server/src/encoding/txn/recent",
            // The released `during` methods.
            "sim/programs/simulator/src/compat/ambient",
        ]
    );
}

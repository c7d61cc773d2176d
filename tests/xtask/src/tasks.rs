//! The table of tasks. A test checks that it lists every script that runs on its own.

/// One subcommand of `cargo xtask`.
pub(crate) struct Task {
    pub(crate) name: &'static str,
    /// Path of the executable script, relative to the repository root.
    pub(crate) script: &'static str,
    /// One line for `cargo xtask --help`.
    pub(crate) summary: &'static str,
}

const fn task(name: &'static str, script: &'static str, summary: &'static str) -> Task {
    Task {
        name,
        script,
        summary,
    }
}

/// The script of the tasks that run rows of the table of examples. Its first argument is the task.
pub(crate) const EXAMPLE_TABLE: &str = "tests/regressions/run_examples.py";

/// The tasks under their headings, in the order of `cargo xtask --help`.
pub(crate) const GROUPS: &[(&str, &[Task])] = &[
    (
        "Pipelines",
        &[
            task(
                "ci",
                ".ci/run",
                "Run the checks that every change must pass",
            ),
            task(
                "nightly",
                ".ci/nightly",
                "Run the suites that are too slow for CI",
            ),
        ],
    ),
    (
        "Checks",
        &[
            task(
                "lint",
                "tests/xtask/scripts/lint",
                "Lint the Python, Go and Java sources",
            ),
            task(
                "trace-hashes",
                "tests/xtask/scripts/trace-hashes",
                "Record or check the trace hashes of known runs",
            ),
            task(
                "coverage",
                "tests/xtask/scripts/coverage",
                "Measure the code coverage of the default campaign",
            ),
            task(
                "debug-against-release",
                "tests/xtask/scripts/debug-against-release",
                "Compare the trace hashes of debug and release builds",
            ),
            task(
                "examples",
                "tests/xtask/scripts/examples",
                "Run the examples in the README and the manual",
            ),
            task(
                "reports",
                "tests/xtask/scripts/reports",
                "Read zabsim's reports with third-party tools",
            ),
            task(
                "package",
                "tests/xtask/scripts/package",
                "Test zabsim as a path, git and packaged dependency",
            ),
            task(
                "platforms",
                "tests/xtask/scripts/platforms",
                "Type-check for macOS, ARM64 and Windows; test the core on ARM64",
            ),
            task(
                "slurm",
                "tests/nights/slurm",
                "Test the Slurm template in a local Slurm cluster",
            ),
        ],
    ),
    (
        "Unmodified programs and real servers",
        &[
            task(
                "programs",
                EXAMPLE_TABLE,
                "Run the example programs: flawed ones must fail",
            ),
            task(
                "images",
                "examples/compose/build.py",
                "Build the images of the Compose examples",
            ),
            task(
                "clusters",
                EXAMPLE_TABLE,
                "Run the example clusters: flawed ones must fail",
            ),
            task(
                "properties",
                EXAMPLE_TABLE,
                "Run the examples of properties: flawed ones must fail",
            ),
            task(
                "install-example",
                "examples/install",
                "Install the third-party system of an example",
            ),
            task(
                "gallery",
                EXAMPLE_TABLE,
                "Run the real systems: misconfigured ones must fail",
            ),
            task(
                "correct-examples",
                EXAMPLE_TABLE,
                "Run every correct example to look for false alarms",
            ),
            task(
                "upgrades",
                EXAMPLE_TABLE,
                "Upgrade and roll back real ZooKeeper servers",
            ),
            task(
                "known-bugs",
                "examples/bugs/check",
                "Find bugs that other projects have since fixed",
            ),
            task(
                "native",
                "tests/native/run.py",
                "Confirm failures on real processes, without the simulator",
            ),
            task(
                "checkpoints",
                "tests/xtask/scripts/checkpoints",
                "Compare runs from checkpoints with cold runs",
            ),
            task(
                "reproduce",
                EXAMPLE_TABLE,
                "Compare trace hashes across users and machine settings",
            ),
            task(
                "program-clients",
                "sim/programs/tests/clients/run",
                "Run client libraries directly on the shim",
            ),
            task(
                "program-suites",
                "sim/programs/tests/suites/run",
                "Run CPython's and Go's test suites on the shim",
            ),
            task(
                "fuzz-shim",
                "sim/programs/shim/.fuzz/run",
                "Fuzz the shim's parsers",
            ),
            task(
                "crash-states",
                "tests/crash-states/run",
                "Compare the disk model with real ext4 and XFS",
            ),
            task(
                "applications",
                EXAMPLE_TABLE,
                "Measure how well default faults find applications' bugs",
            ),
            task(
                "recovery",
                EXAMPLE_TABLE,
                "Measure how well default checks find failures to recover",
            ),
            task(
                "causes",
                EXAMPLE_TABLE,
                "Check that each bug gets one entry, which hides no other bug",
            ),
            task(
                "races",
                EXAMPLE_TABLE,
                "Measure how well zabsim finds thread races",
            ),
            task(
                "databases",
                EXAMPLE_TABLE,
                "Run databases through power losses: unsafe modes must fail",
            ),
            task(
                "recipes",
                "tests/clients/recipes/run",
                "Run a campaign on kazoo's and Curator's recipes",
            ),
            task(
                "hints",
                EXAMPLE_TABLE,
                "Check that only flawed programs raise hints",
            ),
            task(
                "servers",
                "tests/servers/run",
                "Run real ZooKeeper servers in the simulation",
            ),
            task(
                "regressions",
                "tests/xtask/scripts/regressions",
                "Run the pytest suite in tests/regressions",
            ),
            task(
                "fetch-zookeeper",
                "tests/servers/fetch",
                "Download ZooKeeper releases from Maven Central",
            ),
            task(
                "datadirs",
                "tests/servers/datadirs",
                "Compare trees loaded from data directories with real servers",
            ),
            task(
                "large-snapshot",
                "scenarios/benches/large-snapshot",
                "Measure loading a snapshot with a million nodes",
            ),
            task(
                "live-ensemble",
                "tests/servers/between",
                "Test record, load and conform against a live ensemble",
            ),
        ],
    ),
    (
        "External clients",
        &[
            task(
                "clients",
                "tests/clients/run",
                "Test client libraries, fixtures, SASL and TLS against zabsim serve",
            ),
            task(
                "kazoo-suite",
                "tests/clients/kazoo-suite",
                "Run kazoo's test suite against running servers",
            ),
            task(
                "session",
                "tests/clients/session",
                "Run three client libraries concurrently under faults",
            ),
            task("go-test", "tests/clients/go-test/run", "Test the Go module"),
            task(
                "pytest-simulate",
                "tests/clients/simulate/run",
                "Test the simulate decorator from a wheel or a source install",
            ),
            task(
                "maven",
                "tests/clients/maven/run",
                "Test the Maven artifact in an example project",
            ),
            task(
                "curator-suite",
                "tests/clients/curator-suite/run",
                "Run Curator's recipe tests on zabsim and a real server",
            ),
        ],
    ),
    (
        "Benchmarks",
        &[
            task(
                "bench-runs",
                "scenarios/benches/costs",
                "Measure and compare the cost of built-in runs",
            ),
            task(
                "bench-check",
                "model/tools/histories/benches/files",
                "Measure zabsim check on large history files",
            ),
            task(
                "bench-hosts",
                "examples/clusters/bench.py",
                "Measure how CPU time grows with hosts and traffic",
            ),
            task(
                "bench-programs",
                "examples/cost",
                "Measure the CPU time of the example programs",
            ),
            task(
                "bench-servers",
                "tests/servers/cost",
                "Measure the CPU time of runs with real servers",
            ),
            task(
                "bench-throughput",
                "scenarios/benches/throughput/bench.py",
                "Compare the throughput of builds on real systems",
            ),
            task(
                "bench-serve",
                "tests/clients/benchmark",
                "Compare zabsim serve with a live ensemble",
            ),
        ],
    ),
    (
        "Releases and documentation",
        &[
            task(
                "optimized",
                "tests/xtask/scripts/optimized",
                "Build zabsim with profile-guided optimization",
            ),
            task(
                "portable",
                "tests/xtask/scripts/portable",
                "Run a command with a toolchain that targets glibc 2.28",
            ),
            task(
                "dist",
                "tests/xtask/scripts/dist",
                "Build and test the archive, wheel and container image",
            ),
            task(
                "wheel",
                "tests/xtask/scripts/wheel",
                "Build the Python wheel",
            ),
            task("book", "docs/book.py", "Build the manual as an mdBook"),
            task(
                "screenshots",
                "docs/pictures/make",
                "Update the manual's screenshots of HTML reports",
            ),
            task(
                "open-issues",
                "tests/xtask/scripts/open-issues",
                "Open a GitHub issue for each new failure of a campaign",
            ),
        ],
    ),
];

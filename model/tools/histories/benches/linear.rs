//! Benchmarks linearizability checking on common history shapes, in nanoseconds and bytes per
//! operation.
//!
//! Run `cargo bench --profile night -p zabsim-histories --bench linear`. An argument after `--`
//! selects the rows whose name contains it.
//!
//! Histories are generated in memory, in the form that the file readers produce. The reported time
//! is the lowest CPU time of a few repetitions. The reported memory is the peak usage, including
//! the memory of the calls themselves.
//!
//! Each row measures one shape at 10^4, 10^5 and 10^6 operations. `growth` is the cost per
//! operation at 10^6 divided by the cost at 10^4, so 1.0 means linear scaling. `at most` is the
//! row's time budget. The first `used` column is the fraction of that budget consumed at 10^6
//! operations (10^5 with 30 clients), and the second is the fraction of the memory budget.

use cpu_time::ProcessTime;
use peak_alloc::PeakAlloc;
use std::hint::black_box;
use std::time::Duration;
use zabsim_histories::linear::generate::{Generated, Shape, generate, make_stale};
use zabsim_histories::linear::models::{Register, RegisterAction};
use zabsim_histories::linear::{Call, Effort, History, Outcome, check_parts, order};

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// The history sizes to measure, in operations.
const SIZES: [usize; 3] = [10_000, 100_000, 1_000_000];
/// The memory budget in bytes per operation, for all shapes.
const BYTES_PER_OPERATION_MAX: usize = 400;

/// One benchmark case, which is printed as a row of the result table.
struct Row {
    name: String,
    shape: Shape,
    kind: Kind,
    /// The budget in nanoseconds per operation, and the history size to which it applies.
    budget: Option<(f64, usize)>,
}

/// The task that a row measures.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    /// Verifies a given linearization.
    Witness,
    /// Searches for a linearization.
    Legal,
    /// Rejects a history with a stale read.
    Stale,
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if !arguments.iter().any(|argument| argument == "--bench") {
        return;
    }
    let name_filters: Vec<&String> = (arguments.iter())
        .filter(|argument| !argument.starts_with('-'))
        .collect();
    println!(
        "{:<52}{:>9}{:>9}{:>9}{:>8}{:>9}{:>7}{:>8}{:>7}",
        "ns per operation, by history size",
        "10^4",
        "10^5",
        "10^6",
        "growth",
        "at most",
        "used",
        "bytes",
        "used"
    );
    let matches_filters = |row: &Row| {
        name_filters
            .iter()
            .all(|word| row.name.contains(word.as_str()))
    };
    for row in rows().into_iter().filter(matches_filters) {
        let measured = SIZES.map(|operations| measure(&row, operations));
        let [ten_thousand, hundred_thousand, million] = measured.map(|(ns, _)| ns);
        let bytes = measured[2].1;
        let (budget, used) = match row.budget {
            None => ("-".to_owned(), "-".to_owned()),
            Some((budget, size)) => {
                let at = SIZES.iter().position(|other| *other == size);
                let ns = measured[at.expect("the budget's history size was measured")].0;
                (
                    format!("{budget:.0}"),
                    format!("{:.0} %", 100.0 * ns / budget),
                )
            }
        };
        println!(
            "{:<52}{ten_thousand:>9.1}{hundred_thousand:>9.1}{million:>9.1}{:>8.2}{budget:>9}{used:>7}{bytes:>8}{:>7}",
            row.name,
            million / ten_thousand,
            format!("{} %", 100 * bytes / BYTES_PER_OPERATION_MAX),
        );
    }
}

/// All benchmark cases, each with its time budget if it has one.
fn rows() -> Vec<Row> {
    let shape = |keys, clients, unknown_ppm| Shape {
        operations: 0,
        clients,
        keys,
        unknown_ppm,
        domain: None,
        seed: 1,
    };
    let object = |keys| match keys {
        1 => "one register",
        _ => "50 keys",
    };
    let million = SIZES[2];
    let mut rows = Vec::new();
    for keys in [1, 50] {
        rows.push(Row {
            name: format!("witness, {}, 10 clients", object(keys)),
            shape: shape(keys, 10, 0),
            kind: Kind::Witness,
            budget: Some((100.0, million)),
        });
    }
    for keys in [50, 1] {
        for kind in [Kind::Legal, Kind::Stale] {
            for clients in [3, 10, 30] {
                for unknown_ppm in [0, 1_000, 10_000] {
                    let task = match kind {
                        Kind::Stale => "stale read",
                        _ => "search",
                    };
                    rows.push(Row {
                        name: format!(
                            "{task}, {}, {clients} clients, {} % unknown",
                            object(keys),
                            f64::from(unknown_ppm) / 10_000.0
                        ),
                        shape: shape(keys, clients, unknown_ppm),
                        kind,
                        budget: match (kind, keys, clients, unknown_ppm) {
                            (Kind::Stale, ..) => Some((400.0, million)),
                            (_, 50, 10, _) => Some((250.0, million)),
                            (_, 1, 10, 0) => Some((800.0, million)),
                            (_, 1, 10, 1_000) => Some((1_500.0, million)),
                            (_, 1, 30, 0) => Some((1_000.0, 100_000)),
                            _ => None,
                        },
                    });
                }
            }
        }
    }
    // Most third-party tests repeat values, so a value does not identify its writer.
    for clients in [3, 10, 30] {
        rows.push(Row {
            name: format!("search, one register, {clients} clients, 5 values"),
            shape: Shape {
                domain: Some(5),
                ..shape(1, clients, 0)
            },
            kind: Kind::Legal,
            budget: None,
        });
    }
    rows
}

/// A parsed history: the calls with their keys, and each key's number of distinct values. Values
/// are numbered from 0 per key.
struct ParsedHistory {
    calls: Vec<(u32, Call<RegisterAction>)>,
    /// For each key, the position of each call in a known linearization.
    turns: Vec<Vec<Option<u64>>>,
    /// For each key, the number of distinct values.
    values: Vec<u32>,
}

/// Renumbers the values of each key from 0, as the history readers do.
fn intern_values(generated: &[Generated], keys: u32, values: u32) -> ParsedHistory {
    let mut numbers: Vec<Vec<u32>> = vec![vec![u32::MAX; values as usize]; keys as usize];
    let mut read = ParsedHistory {
        calls: Vec::with_capacity(generated.len()),
        turns: vec![Vec::new(); keys as usize],
        values: vec![1; keys as usize],
    };
    for done in generated {
        let key = done.key as usize;
        numbers[key][0] = 0;
        let mut number = |value: u32| {
            let number = &mut numbers[key][value as usize];
            if *number == u32::MAX {
                *number = read.values[key];
                read.values[key] += 1;
            }
            *number
        };
        let call = done.call.clone().map(|action| match action {
            RegisterAction::Read(value) => RegisterAction::Read(number(value)),
            RegisterAction::Write(value) => RegisterAction::Write(number(value)),
            RegisterAction::Swap(from, to) => RegisterAction::Swap(number(from), number(to)),
            RegisterAction::Refuse(value) => RegisterAction::Refuse(number(value)),
        });
        read.calls.push((done.key, call));
        read.turns[key].push(done.turn);
    }
    read
}

/// Runs `row` on a history of `operations` operations. Returns the CPU time in nanoseconds and the
/// peak memory in bytes, both per operation.
fn measure(row: &Row, operations: usize) -> (f64, usize) {
    let shape = Shape {
        operations,
        ..row.shape
    };
    let (mut generated, values) = generate(&shape);
    if row.kind == Kind::Stale {
        make_stale(&mut generated);
    }
    let read = intern_values(&generated, shape.keys, values);
    drop(generated);
    let repeats = if operations < SIZES[2] { 7 } else { 3 };
    let mut best = Duration::MAX;
    let mut bytes = 0;
    for _ in 0..repeats {
        ALLOCATOR.reset_peak_usage();
        let before = ALLOCATOR.current_usage();
        let calls = read.calls.clone();
        let start = ProcessTime::now();
        check_history(row.kind, black_box(calls), &read);
        best = best.min(start.elapsed());
        bytes = ALLOCATOR.peak_usage() - before;
    }
    (
        best.as_nanos() as f64 / operations as f64,
        bytes / operations,
    )
}

/// The measured work: splits `calls` by key, checks each key, and asserts the verdict that `kind`
/// expects.
fn check_history(kind: Kind, calls: Vec<(u32, Call<RegisterAction>)>, read: &ParsedHistory) {
    let mut keyed: Vec<Vec<Call<RegisterAction>>> = vec![Vec::new(); read.values.len()];
    for (key, call) in calls {
        keyed[key as usize].push(call);
    }
    let registers = read
        .values
        .iter()
        .map(|values| Register { values: *values });
    let histories = keyed.into_iter().map(History::new);
    let mut parts: Vec<(Register, History<RegisterAction>)> = registers.zip(histories).collect();
    if kind == Kind::Witness {
        for ((register, history), turns) in parts.iter_mut().zip(&read.turns) {
            assert_eq!(order::replay(register, history, turns), Ok(()));
        }
        return;
    }
    match check_parts(&mut parts, Effort::default()) {
        None => assert!(kind == Kind::Legal, "a stale read was accepted"),
        Some((_, Outcome::Illegal(_))) => {
            assert!(kind == Kind::Stale, "a linearizable history was rejected");
        }
        Some((part, outcome)) => panic!("undecided: part {part}: {outcome:?}"),
    }
}

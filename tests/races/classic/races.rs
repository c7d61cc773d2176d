//! The six races of races.c. Relaxed atomics take the place of its plain variables.

use std::os::unix::process::parent_id;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicI32};
use std::sync::Mutex;
use std::time::Duration;
use std::{env, thread};

#[derive(Clone, Copy, PartialEq)]
enum Race {
    CheckThenAct,
    LostUpdate,
    AtomicGetSet,
    TornPair,
    SystemCallInside,
    LockOrder,
}

const RACES: [(Race, &str); 6] = [
    (Race::CheckThenAct, "check-then-act"),
    (Race::LostUpdate, "lost-update"),
    (Race::AtomicGetSet, "atomic-get-set"),
    (Race::TornPair, "torn-pair"),
    (Race::SystemCallInside, "system-call-inside"),
    (Race::LockOrder, "lock-order"),
];

static A: Mutex<()> = Mutex::new(());
static B: Mutex<()> = Mutex::new(());
static OWNERS: AtomicI32 = AtomicI32::new(0);
static COUNT: AtomicI32 = AtomicI32::new(0);
static LEFT: AtomicI32 = AtomicI32::new(0);
static RIGHT: AtomicI32 = AtomicI32::new(0);
static COUNTER: AtomicI32 = AtomicI32::new(0);
static FINISHED: AtomicI32 = AtomicI32::new(0);
static FOUND: AtomicBool = AtomicBool::new(false);

fn locked<T>(lock: &Mutex<()>, body: impl FnOnce() -> T) -> T {
    let _guard = lock.lock().unwrap();
    body()
}

/// Adds with a separate load and store, like `+=` on a plain variable. Returns the sum.
fn add(variable: &AtomicI32, amount: i32) -> i32 {
    let sum = variable.load(Relaxed) + amount;
    variable.store(sum, Relaxed);
    sum
}

fn report_if(is_violated: bool) {
    if is_violated {
        FOUND.store(true, Relaxed);
    }
}

fn compare_pair() {
    report_if(LEFT.load(Relaxed) != RIGHT.load(Relaxed));
}

fn system_call_if_part_of(race: Race) {
    if race == Race::SystemCallInside {
        let _ = parent_id();
    }
}

fn racy_request(race: Race, second: bool) {
    match race {
        Race::CheckThenAct | Race::SystemCallInside => {
            let is_free = locked(&A, || OWNERS.load(Relaxed) == 0);
            system_call_if_part_of(race);
            if is_free {
                locked(&A, || report_if(add(&OWNERS, 1) > 1));
                system_call_if_part_of(race);
                locked(&A, || add(&OWNERS, -1));
            }
        }
        Race::LostUpdate => _ = add(&COUNT, 1),
        Race::AtomicGetSet => COUNTER.store(COUNTER.load(SeqCst) + 1, SeqCst),
        Race::TornPair if second => locked(&A, compare_pair),
        Race::TornPair => {
            locked(&A, || add(&LEFT, 1));
            locked(&A, || add(&RIGHT, 1));
        }
        Race::LockOrder if second => locked(&B, || locked(&A, || ())),
        Race::LockOrder => locked(&A, || locked(&B, || ())),
    }
}

fn corrected_request(race: Race, second: bool) {
    match race {
        Race::CheckThenAct | Race::SystemCallInside => {
            let is_free = locked(&A, || {
                let is_free = OWNERS.load(Relaxed) == 0;
                report_if(is_free && add(&OWNERS, 1) > 1);
                is_free
            });
            system_call_if_part_of(race);
            if is_free {
                locked(&A, || add(&OWNERS, -1));
            }
        }
        Race::LostUpdate => _ = locked(&A, || add(&COUNT, 1)),
        Race::AtomicGetSet => _ = COUNTER.fetch_add(1, SeqCst),
        Race::TornPair if second => locked(&A, compare_pair),
        Race::TornPair => _ = locked(&A, || (add(&LEFT, 1), add(&RIGHT, 1))),
        Race::LockOrder => locked(&A, || locked(&B, || ())),
    }
}

fn work(request: fn(Race, bool), race: Race, second: bool) {
    for _ in 0..200 {
        for _ in 0..if race == Race::SystemCallInside {
            1
        } else {
            500
        } {
            request(race, second);
        }
        thread::sleep(Duration::from_micros(100));
    }
    FINISHED.fetch_add(1, SeqCst);
}

fn main() {
    let corrected = env::args().nth(1).as_deref() == Some("corrected");
    let request = if corrected {
        corrected_request
    } else {
        racy_request
    };
    println!("cpus {}", thread::available_parallelism().unwrap());
    for (race, name) in RACES {
        FOUND.store(false, Relaxed);
        FINISHED.store(0, SeqCst);
        for second in [false, true] {
            thread::spawn(move || work(request, race, second));
        }
        // Threads that can deadlock count as deadlocked after 3 seconds.
        let can_deadlock = race == Race::LockOrder && !corrected;
        let mut polls = 0;
        while FINISHED.load(SeqCst) < 2 && (!can_deadlock || polls < 300) {
            thread::sleep(Duration::from_millis(10));
            polls += 1;
        }
        if FINISHED.load(SeqCst) < 2
            || FOUND.load(Relaxed)
            || (race == Race::LostUpdate && COUNT.load(Relaxed) != 200_000)
            || (race == Race::AtomicGetSet && COUNTER.load(SeqCst) != 200_000)
        {
            println!("FOUND {name}");
        }
    }
}

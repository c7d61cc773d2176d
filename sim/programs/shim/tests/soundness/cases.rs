//! Mistakes that the compiler must reject. See `main.rs`.

use super::prelude::*;
use super::sys::{plain::plain, reentry::Reentry};
use super::task::scheduler::Parking;

fn mutable_reference_across_blocking(task: &mut Task) {
    task.block(Wait::Sleep, None);
    let thread = task.thread();
    task.block(Wait::Sleep, None); // error: E0499
    thread.mask = 0;
}

fn shared_reference_across_switches(task: &mut Task) -> usize {
    let files = &task.files;
    task.block(Wait::Sleep, None); // error: E0502
    task.pause(); // error: E0502
    task.yield_now(); // error: E0502
    task.end_step(0); // error: E0502
    task.reentry().syscall(nr::fork, 0, 0, 0); // error: E0502
    files.len()
}

fn access_during_reentry(task: &mut Task) {
    let reentry = task.reentry();
    task.thread(); // error: E0499
    reentry.syscall(nr::fork, 0, 0, 0);
}

fn library_call_during_access(task: &mut Task) {
    let reentry = task.reentry();
    let restore = reentry.restore_thread().unwrap();
    task.thread(); // error: E0499
    restore(0);
}

fn copied_library_function(task: &mut Task) {
    let restore = task.reentry().restore_thread.unwrap();
    restore(0); // error: E0133
}

fn dangling_futex(task: &mut Task, parking: Parking) {
    parking.park(task); // error: E0133
}

fn copied_handle(task: &mut Task) {
    let second = *task; // error: E0507
}

fn second_handle() {
    Task::enter(); // error: E0133
    Reentry::new(); // error: E0133
}

fn constructed_handle() {
    Task(std::marker::PhantomData); // error: E0423
}

fn escaping_reference(mut task: Task) {
    let now: &'static mut u64 = &mut task.now; // error: E0597
}

fn handle_on_another_thread(task: Task) {
    std::thread::spawn(move || drop(task)); // error: E0277
}

plain! { #[derive(Clone, Copy)] struct Numbers { values: [u32; 2], } }

fn invalid_bit_patterns(at: usize) {
    user::read::<Numbers>(at);
    user::read::<bool>(at); // error: E0277
    user::read_optional::<&u8>(at); // error: E0277
    user::read_slice::<[Woken; 2]>(at, 1); // error: E0277
}

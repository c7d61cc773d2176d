//! The agent's thread in a JVM. It looks for deadlocks once a second, and supplies the stack of a
//! stalled thread.

use super::super::op;
use super::jni::{Env, Member, Object, Tools};
use std::ffi::CStr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

// The bits of a thread's state.
const RUNNABLE: i32 = 0x4;
const WAITING_INDEFINITELY: i32 = 0x10;
const BLOCKED_ON_MONITOR: i32 = 0x400;
const IN_NATIVE: i32 = 0x40_0000;

/// The maximum number of frames in the stack of a stalled thread.
const FRAMES_MAX: usize = 64;

const THREAD: &CStr = c"java/lang/Thread";
const BEAN: &CStr = c"java/lang/management/ThreadMXBean";
const INFO: &CStr = c"java/lang/management/ThreadInfo";
const TEXT: &CStr = c"()Ljava/lang/String;";
const STACK: &CStr = c"()[Ljava/lang/StackTraceElement;";
const BLOCKER: Member = (THREAD, c"parkBlocker", c"Ljava/lang/Object;");
const OWNER: Member = (
    c"java/util/concurrent/locks/AbstractOwnableSynchronizer",
    c"exclusiveOwnerThread",
    c"Ljava/lang/Thread;",
);

static IS_EXITING: AtomicBool = AtomicBool::new(false);

pub fn start(tools: Tools, env: Env) -> Option<()> {
    let constructor = (
        THREAD,
        c"<init>",
        c"(Ljava/lang/ThreadGroup;Ljava/lang/String;)V",
    );
    let arguments = [tools.system_thread_group()?, env.string(c"zabsim")?];
    tools.run_thread(env.construct(constructor, &arguments)?, run)
}

/// Ends the thread. An exiting JVM would otherwise wait 300 ms for it.
pub extern "C" fn stop(_: Tools, env: Env) {
    IS_EXITING.store(true, Relaxed);
    env.call_shim(op::WAKE, 0, 0);
}

extern "C" fn run(tools: Tools, env: Env, _: usize) {
    let mut has_deadlock = false;
    let cpu_ns = loop {
        if let cpu_ns @ 1.. = env.call_shim(op::WAIT, 0, 0) {
            break Some(cpu_ns).filter(|spent_ns| *spent_ns > 1);
        }
        if IS_EXITING.load(Relaxed) {
            return;
        }
        env.scoped(|| {
            let deadlock = find_deadlock(tools, env);
            if std::mem::replace(&mut has_deadlock, deadlock.is_some()) != deadlock.is_some() {
                deadlock.inspect(|threads| append_deadlock(env, *threads));
                env.call_shim(op::DEADLOCK, 0, 0);
            }
        });
    };
    append_stalled_stack(tools, env, cpu_ns);
    env.call_shim(op::STALLED, 0, 0);
}

fn append(env: Env, text: &CStr) {
    env.call_shim(op::APPEND, text.as_ptr() as usize, 0);
}

/// Returns the array of the `ThreadInfo`s of the deadlocked threads, if there are any.
fn find_deadlock(tools: Tools, env: Env) -> Option<Object> {
    let waits_for_lock = |thread: &&Object| match tools.thread_state(**thread) {
        state if state & BLOCKED_ON_MONITOR != 0 => true,
        state if state & WAITING_INDEFINITELY == 0 => false,
        _ => (env
            .field(**thread, BLOCKER)
            .and_then(|it| env.field(it, OWNER)))
        .is_some(),
    };
    // The JVM's own search loads many classes, so use it only if a cycle is possible.
    tools.with_threads(|threads| threads.iter().filter(waits_for_lock).nth(1).copied())?;
    let bean = env.call_static(
        (
            c"java/lang/management/ManagementFactory",
            c"getThreadMXBean",
            c"()Ljava/lang/management/ThreadMXBean;",
        ),
        &[],
    )?;
    let ids = env.call(bean, (BEAN, c"findDeadlockedThreads", c"()[J"), &[])?;
    let get_info = (
        BEAN,
        c"getThreadInfo",
        c"([JI)[Ljava/lang/management/ThreadInfo;",
    );
    let threads = env.call(bean, get_info, &[ids, FRAMES_MAX])?;
    // The JVM also counts a cycle that a timeout will end.
    let value_of = (
        c"java/lang/Thread$State",
        c"valueOf",
        c"(Ljava/lang/String;)Ljava/lang/Thread$State;",
    );
    let timed = env.call_static(value_of, &[env.string(c"TIMED_WAITING")?])?;
    let get_state = (INFO, c"getThreadState", c"()Ljava/lang/Thread$State;");
    // The list also has threads that only wait for the cycle. Their timeouts do not end it.
    let is_awaited = |info: &Object| {
        let name = env.call(*info, (INFO, c"getThreadName", TEXT), &[]);
        env.elements(threads)
            .filter_map(|it| env.call(it, (INFO, c"getLockOwnerName", TEXT), &[]))
            .any(|owner| name.is_some_and(|name| env.is_same(owner, name)))
    };
    let mut states = env
        .elements(threads)
        .filter(is_awaited)
        .filter_map(|info| env.call(info, get_state, &[]));
    (!states.any(|state| env.is_same(state, timed))).then_some(threads)
}

/// Returns the innermost frame of a stack that is not in a named module, as the JDK's frames are.
fn first_own_frame(env: Env, stack: Object) -> Option<Object> {
    let module = (c"java/lang/StackTraceElement", c"getModuleName", TEXT);
    env.elements(stack)
        .find(|frame| env.call(*frame, module, &[]).is_none())
}

/// Describes the deadlock of the threads in an array of `ThreadInfo`s.
fn append_deadlock(env: Env, threads: Object) {
    let append_text = |info, getter| env.append(env.call(info, (INFO, getter, TEXT), &[])?);
    for (number, info) in env.elements(threads).enumerate() {
        append(
            env,
            if number == 0 {
                c"thread "
            } else {
                c"; thread "
            },
        );
        append_text(info, c"getThreadName");
        append(env, c" waits");
        let stack = env.call(info, (INFO, c"getStackTrace", STACK), &[]);
        if let Some(frame) = stack.and_then(|stack| first_own_frame(env, stack)) {
            append(env, c" in ");
            env.append(frame);
        }
        append(env, c" for ");
        append_text(info, c"getLockName");
        append(env, c", which thread ");
        append_text(info, c"getLockOwnerName");
        append(env, c" holds");
    }
}

/// Appends the stack of the stalled thread, with one frame on each line. The JVM does not reveal
/// native thread IDs, so that is the thread with the CPU time `cpu_ns`, or else one that is
/// executing Java code.
fn append_stalled_stack(tools: Tools, env: Env, cpu_ns: Option<usize>) -> Option<()> {
    // This call stops all threads at a safepoint. Since Java 19, `getStackTrace` lets a stalled
    // thread continue, and the agent would not run again.
    let all = env.call_static((THREAD, c"getAllStackTraces", c"()Ljava/util/Map;"), &[])?;
    let get = (
        c"java/util/Map",
        c"get",
        c"(Ljava/lang/Object;)Ljava/lang/Object;",
    );
    let stack = tools.with_threads(|threads| {
        let is_running =
            |it: &&Object| tools.thread_state(**it) & (RUNNABLE | IN_NATIVE) == RUNNABLE;
        let stack = |it: &Object| env.call(all, get, &[*it]);
        if let Some(cpu_ns) = cpu_ns {
            let distance = |thread: &&Object| tools.thread_cpu_ns(**thread).abs_diff(cpu_ns);
            return stack(threads.iter().min_by_key(distance)?);
        }
        // A thread that is entering a wait still counts as runnable, but is in a native method.
        let is_native = (c"java/lang/StackTraceElement", c"isNativeMethod", c"()Z");
        let is_in_java = |stack: &Object| {
            let top = env.elements(*stack).next();
            top.and_then(|top| env.call_boolean(top, is_native)) == Some(false)
        };
        let stacks = || threads.iter().filter(is_running).filter_map(stack);
        let own_stacks = || stacks().filter(|stack| first_own_frame(env, *stack).is_some());
        // The JVM's service threads count as runnable too, but have at most three frames.
        (own_stacks()
            .find(is_in_java)
            .or_else(|| own_stacks().next()))
        .or_else(|| stacks().find(|stack| env.elements(*stack).nth(3).is_some()))
    })?;
    for frame in env.elements(stack).take(FRAMES_MAX) {
        env.append(frame);
        append(env, c"\n");
    }
    Some(())
}

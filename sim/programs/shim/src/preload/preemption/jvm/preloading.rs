//! Lets a JVM load, verify and link its classes before any of the program's code runs.
//!
//! The JVM specification allows that (section 5.4). No class is initialized, so the program has not
//! read a clock, a random number or a file of its host when the JVM pauses afterward. Every restart
//! can therefore continue from a checkpoint at that pause. If the JVM itself uses something that a
//! restart could change, the shim ends it, and the simulator starts the program normally.

use super::super::op;
use super::jni::{self, Env, Object, Tools};
use crate::preload::calls::fs::path::{Node, Path, file_name};
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::prelude::*;
use std::ffi::CStr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The starts of the names of the files that a starting JVM looks for, but has no use for.
const PROBED_FILES: [&str; 2] = [".hotspot", ".java_pid"];

/// The system and platform class loaders.
static LOADERS: [AtomicUsize; 2] = [AtomicUsize::new(0), AtomicUsize::new(0)];
/// The results of [`op::CLOCK_MS`] when the JVM continued after its pause.
static STARTED_MS: [AtomicUsize; 2] = [AtomicUsize::new(0), AtomicUsize::new(0)];

/// Whether `loader` is the boot, platform or system class loader.
pub fn is_built_in(env: Env, loader: Object) -> bool {
    loader == 0
        || LOADERS
            .iter()
            .any(|it| env.is_same(loader, it.load(Relaxed)))
}

/// Loads and links the classes that the simulator has listed, if any, and then pauses.
pub fn run(env: Env) -> Option<()> {
    for (loader, getter) in LOADERS
        .iter()
        .zip([c"getSystemClassLoader", c"getPlatformClassLoader"])
    {
        let getter = (
            c"java/lang/ClassLoader",
            getter,
            c"()Ljava/lang/ClassLoader;",
        );
        loader.store(env.global(env.call_static(getter, &[])?), Relaxed);
    }
    let mut name = [0u8; 512];
    while env.call_shim(op::NEXT_CLASS, name.as_mut_ptr() as usize, name.len()) != 0 {
        env.scoped(|| link(env, CStr::from_bytes_until_nul(&name).ok()?));
    }
    if env.call_shim(op::PRELOADED, 0, 0) == 1 {
        for (clock, started_ms) in STARTED_MS.iter().enumerate() {
            started_ms.store(env.call_shim(op::CLOCK_MS, clock, 0), Relaxed);
        }
        let tools = env.vm().tools()?;
        tools.enable_native_binding();
        tools.listen(&[(jni::NATIVE_METHOD_BIND, on_bind as *const () as usize)]);
    }
    Some(())
}

/// Loads and links a class. An error is ignored, because it recurs if the program uses the class.
fn link(env: Env, name: &CStr) -> Option<Object> {
    const CLASS: &CStr = c"java/lang/Class";
    let load = (
        CLASS,
        c"forName",
        c"(Ljava/lang/String;ZLjava/lang/ClassLoader;)Ljava/lang/Class;",
    );
    let class = env.call_static(load, &[env.string(name)?, 0, LOADERS[0].load(Relaxed)])?;
    // HotSpot links a class to list its public fields.
    env.call(
        class,
        (
            CLASS,
            c"getDeclaredFields0",
            c"(Z)[Ljava/lang/reflect/Field;",
        ),
        &[1],
    )
}

/// Makes the start time and the uptime of `RuntimeMXBean` count from the end of the pause.
extern "C" fn on_bind(
    tools: Tools,
    env: Env,
    _thread: Object,
    method: usize,
    _: usize,
    code: *mut usize,
) {
    extern "C" fn start_time_ms(_: Env) -> usize {
        STARTED_MS[0].load(Relaxed)
    }
    extern "C" fn uptime_ms(env: Env) -> usize {
        env.call_shim(op::CLOCK_MS, 1, 0) - STARTED_MS[1].load(Relaxed)
    }
    let replacements: [(&CStr, extern "C" fn(Env) -> usize); 2] = [
        (c"getStartupTime", start_time_ms),
        (c"getUptime0", uptime_ms),
    ];
    for (name, replacement) in replacements {
        if env.scoped(|| tools.is_method(method, c"Lsun/management/VMManagementImpl;", name)) {
            // SAFETY: the JVM passes the address of its own variable.
            unsafe { *code = replacement as usize };
        }
    }
}

impl Task {
    /// Ends a JVM whose state would not be valid for every restart.
    fn abandon_preloading(&mut self) -> ! {
        self.fail("its classes cannot be preloaded")
    }

    /// Keeps a JVM that has yet to pause from using a `path` that a restart could change.
    pub fn guard_preloading(&mut self, path: &Path) -> SysResult<()> {
        if !self.preloading.awaits_pause {
            return Ok(());
        }
        if super::starts_with_any(file_name(&path.visible), &PROBED_FILES) {
            return Err(ENOENT);
        }
        let is_opened = self
            .link
            .call
            .is_some_and(|it| [nr::open, nr::openat].contains(&(it as usize)));
        let can_change = match path.area {
            // The simulator verifies that each lookup still has the same result.
            Area::Private if self.setup.root.is_some() && path.node.is_none() => {
                path.stat(0).is_ok_and(|it| is_opened || !it.is(S_IFDIR))
            }
            Area::Private => is_opened || path.visible != self.fs.home,
            // The JVM examines each parent of its class path.
            Area::Temporary => {
                is_opened
                    || self
                        .setup
                        .mounts
                        .iter()
                        .all(|it| it.visible != path.visible)
            }
            _ => matches!(path.node, Some(Node::Random)) || path.visible == b"/etc/hosts",
        };
        if can_change || !self.preloading.is_possible {
            self.abandon_preloading();
        }
        Ok(())
    }

    /// Reports that the state of a JVM at its pause depends on the entry at a native path.
    pub fn report_lookup(&mut self, native: &[u8]) {
        if self.preloading.awaits_pause {
            self.queue_event_once(Event::LookedUp {
                path: native.to_vec(),
            });
        }
    }

    /// Implements [`op::CLASS_LOADED`].
    pub(in super::super) fn observe_class(&mut self, name: &[u8], bytes: u32) {
        let name = String::from_utf8_lossy(name).replace('/', ".");
        let listed = &self.setup.preloaded_classes;
        if self.preloading.awaits_pause {
            // The program defined another version of this class, and must be able to do so again.
            let found = listed.binary_search_by(|(it, _)| it.cmp(&name));
            if found.is_ok_and(|index| listed[index].1 != bytes) {
                self.abandon_preloading();
            }
        } else if self.preloading.is_possible
            && self.preloading.taken == 0
            && self.pid == INIT
            && self.setup.has_simulator
        {
            self.queue_event(Event::ClassLoaded { name, bytes });
        }
    }

    /// Implements [`op::NEXT_CLASS`].
    pub(in super::super) fn write_next_class(&mut self, to: usize, capacity: usize) -> SysResult {
        let Some((name, _)) = self.setup.preloaded_classes.get(self.preloading.taken) else {
            return Ok(0);
        };
        let name = crate::preload::sys::fs::nul_terminated(name.as_bytes());
        self.preloading.taken += 1;
        // This work does not belong to the program, so it must not take virtual time.
        self.scheduler.restart_busy_period();
        user::write_truncated(to, capacity, &name)
    }

    /// Implements [`op::PRELOADED`].
    pub(in super::super) fn finish_preloading(&mut self) -> bool {
        if !std::mem::take(&mut self.preloading.awaits_pause) {
            return false;
        }
        self.fs.forget_metadata();
        self.queue_event(Event::Paused {});
        self.end_step(self.now);
        self.process().started = self.read_clock(Clock::Monotonic);
        true
    }
}

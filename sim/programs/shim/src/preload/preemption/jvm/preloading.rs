//! Lets a JVM load, verify and link its classes before any of the program's code runs.
//!
//! The JVM specification allows that (section 5.4). No class is initialized, so the program has not
//! read a clock, a random number or a file of its host when the JVM pauses afterward. A
//! *standby* (`images/standby.rs`) can therefore do this work once for all restarts.

use super::super::op;
use super::jni::{self, Env, Object, Tools};
use crate::preload::prelude::*;
use crate::protocol::Standby;
use std::ffi::CStr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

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
    /// Returns the classes that the running JVM must preload.
    fn listed_classes(&self) -> &[(String, u32)] {
        match self.startup.loading.as_ref().filter(|_| self.is_standby()) {
            Some(standby) => &standby.classes,
            None => &self.setup.preloaded_classes,
        }
    }

    /// Implements [`op::CLASS_LOADED`].
    pub(in super::super) fn observe_class(&mut self, name: &[u8], bytes: u32) {
        let name = String::from_utf8_lossy(name).replace('/', ".");
        let listed = self.listed_classes();
        if self.is_standby() {
            // The program defined another version of this class, and must be able to do so again.
            let found = listed.binary_search_by(|(it, _)| it.cmp(&name));
            if found.is_ok_and(|index| listed[index].1 != bytes) {
                self.abandon_standby();
            }
        } else if listed.is_empty()
            && self.setup.has_simulator
            && let Some(invocation) = &self.processes[&self.pid].image.invocation
        {
            if self.startup.reporting_jvm != self.pid {
                let invocation = Box::new(invocation.clone());
                self.startup.reporting_jvm = self.pid;
                self.queue_event(Event::LoadsClasses { invocation });
            }
            self.note_class_of_probe(&name, bytes);
            self.queue_event(Event::ClassLoaded { name, bytes });
        }
    }

    /// Adds a class to `Startup::probe_jvms` if the running JVM belongs to a probe.
    fn note_class_of_probe(&mut self, name: &str, bytes: u32) -> Option<()> {
        let kernel = &mut **self;
        let process = &kernel.processes[&kernel.pid];
        let jvms = (kernel.startup.probe_jvms).get_mut(&process.attributes.session)?;
        let invocation = process.image.invocation.as_ref()?;
        if jvms.iter().all(|it| it.invocation != *invocation) {
            jvms.push(Standby {
                invocation: invocation.clone(),
                classes: Vec::new(),
            });
        }
        let jvm = jvms.iter_mut().find(|it| it.invocation == *invocation)?;
        jvm.classes.push((name.into(), bytes));
        Some(())
    }

    /// Implements [`op::NEXT_CLASS`].
    pub(in super::super) fn write_next_class(&mut self, to: usize, capacity: usize) -> SysResult {
        let Some((name, _)) = self.listed_classes().get(self.startup.taken_classes) else {
            return Ok(0);
        };
        let name = crate::preload::sys::fs::nul_terminated(name.as_bytes());
        self.startup.taken_classes += 1;
        // This work does not belong to the program, so it must not take virtual time.
        self.scheduler.restart_busy_period();
        user::write_truncated(to, capacity, &name)
    }
}

//! The agent for HotSpot JVMs, which inserts sites into classes as they load.
//!
//! The shim itself is the agent, through the JVM Tool Interface (JVMTI). It therefore needs no JAR
//! and no JDK to build, and it sees the classes of every class loader, including nested JARs. It
//! changes a class after the agents that cannot retransform, so JaCoCo sees the original.
#![allow(unsafe_code, reason = "the JVM passes raw pointers")]
#![cfg_attr(
    not(preloaded),
    allow(dead_code, reason = "only the shared library is an agent")
)]

mod bytecode;
mod class_file;
#[cfg(any(test, fuzzing))]
pub mod fuzzing;
mod jni;
mod monitor;
mod options;
mod preloading;
mod selection;
mod sites_class;

pub(super) use sites_class::sites_class;

use super::op::{self, FLAGS_MAX};
use crate::preload::kernel::preemption::sites::{Place, Sites};
use crate::protocol::hash_name;
use class_file::Class;
use jni::{Env, Object, Tools, Vm};
use std::rc::Rc;

/// Returns the addresses of the agent's exported functions, for the adapter.
pub fn jvm_exports() -> [usize; 3] {
    [on_load as *const (), pass as _, compute as _].map(|it| it as usize)
}

/// The entry point, which the JVM calls before it starts.
#[cfg_attr(preloaded, unsafe(export_name = "Agent_OnLoad_zabsim"))]
extern "C" fn on_load(vm: Vm, _options: usize, _: usize) -> i32 {
    if let Some(tools) = vm.tools() {
        tools.listen(&[
            (jni::VM_INIT, on_init as *const () as usize),
            (jni::VM_DEATH, monitor::stop as *const () as usize),
        ]);
    }
    0
}

/// Starts the agent before the JVM loads the program's first class.
extern "C" fn on_init(_: Tools, env: Env, _thread: Object) {
    let has_started = start(env).is_some();
    env.clear_exception();
    env.call_shim(op::JVM_STARTED, has_started.into(), 0);
}

fn start(env: Env) -> Option<()> {
    // The JVM calls agents in the order in which they created their environments.
    let tools = env.vm().tools()?;
    let length = env.call_shim(op::SITES_CLASS, 0, 0);
    let bytes = tools.allocate(length)?;
    env.call_shim(op::TAKE, bytes, 0);
    let class = env.define_class(sites_class::NAME, bytes, length);
    tools.deallocate(bytes);
    class?;
    // Finding the class initializes it, which fails before Java 9.
    env.find_class(sites_class::NAME)?;
    tools.listen(&[(jni::CLASS_FILE_LOAD, on_class as *const () as usize)]);
    preloading::run(env)?;
    monitor::start(tools, env)
}

/// Replaces a class file with its instrumented version.
extern "C" fn on_class(
    tools: Tools,
    env: Env,
    redefined: Object,
    loader: Object,
    name: usize,
    _domain: Object,
    length: i32,
    bytes: usize,
    new_length: *mut i32,
    new_bytes: *mut usize,
) {
    if name != 0 && redefined == 0 && preloading::is_built_in(env, loader) {
        env.call_shim(op::CLASS_LOADED, name, length as usize);
    }
    if loader != 0
        && let length @ 1..0x1000_0000 = env.call_shim(op::INSTRUMENT_CLASS, bytes, length as usize)
        && let Some(to) = tools.allocate(length)
    {
        env.call_shim(op::TAKE, to, 0);
        // SAFETY: the JVM passes the addresses of its own variables.
        unsafe { (*new_length, *new_bytes) = (length as i32, to) };
    }
}

/// Handles a pass of an armed site. The JVM finds the native methods by their names.
#[cfg_attr(preloaded, unsafe(export_name = "Java_java_lang_ZabsimSites_pass"))]
extern "C" fn pass(env: Env, _class: Object, index: i32) {
    if let duration_ns @ 1.. = env.call_shim(op::PASS, index as usize, 0) {
        env.call_shim(op::PREEMPT, duration_ns, 0);
    }
}

/// Lets time pass and other threads run, after a large number of sites.
#[cfg_attr(preloaded, unsafe(export_name = "Java_java_lang_ZabsimSites_compute"))]
extern "C" fn compute(env: Env, _class: Object) {
    env.call_shim(op::COMPUTE, 0, 0);
}

/// Returns a class file with sites, or `None` if it needs none or is malformed. Adds the sites to
/// `known`.
pub(super) fn instrument_class(known: &mut Sites, bytes: &[u8]) -> Option<Vec<u8>> {
    let class = Class::parse(bytes)?;
    let rules = selection::Rules::of(&class)?;
    let class_name = String::from_utf8_lossy(class.name).replace('/', ".");
    // Inner classes share their state with the outer class.
    let group = hash_name(selection::outermost(class.name));
    let file: Rc<str> = String::from_utf8_lossy(class.source_file).into();
    let mut methods = Vec::new();
    let mut pool = class.extend_pool(sites_class::NAME.to_bytes(), b"at", b"(I)V")?;
    for (number, method) in class.methods.iter().enumerate() {
        let Some(code) = method.code.and_then(bytecode::Code::parse) else {
            continue;
        };
        let sites = rules.sites(method, &code)?;
        if sites.is_empty() || known.len() + sites.len() > FLAGS_MAX {
            continue;
        }
        let mut name = format!("{class_name}.{}", String::from_utf8_lossy(method.name));
        let earlier = class.methods[..number].iter();
        if let overloads @ 1.. = earlier.filter(|it| it.name == method.name).count() {
            name += &format!("#{}", overloads + 1);
        }
        let (function, name) = (hash_name(name.as_bytes()), Rc::<str>::from(name));
        let mut calls = Vec::new();
        // An application can relocate the client's package.
        let queues_requests =
            class.name.ends_with(b"/zookeeper/ClientCnxn") && method.name == b"queuePacket";
        for (offset, weight) in sites {
            let place = || Place::Java {
                method: name.clone(),
                file: file.clone(),
                offset: offset as u16,
                line: code.line_at(&class, offset),
            };
            let key = (function, offset as u64);
            let index = known.register(key, group, weight, place);
            if calls.is_empty() && queues_requests {
                known.request_site = Some(index);
            }
            calls.push((offset, pool.add_integer(index as u32)?));
        }
        if let Some(code) = code.with_calls(&class, &calls, pool.method) {
            methods.push((number, code));
        }
    }
    (!methods.is_empty()).then(|| class.write(&pool, &methods))
}

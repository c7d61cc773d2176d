//! Loads and starts the JDWP agent, through which a Java debugger controls a JVM.
//!
//! HotSpot supports breakpoints only if the agent is loaded at startup. In JDK 12 to 23, the option
//! `onjcmd` keeps the agent dormant, without threads or sockets, until a diagnostic command starts
//! it. That usually leaves the run unchanged. Other JDKs start the agent immediately.
//! The JUnit integration passes the same option to every run (`Scenario.java`).

use super::target::Target;
use super::tool::failed;
use std::fs;
use zabsim_simulator::debugger::programs::{Channel, JAVA_OPTION_VARIABLE, Language, Process};
use zabsim_simulator::debugger::{HostVariable, StoppedRun};
use zabsim_types::{Error, error};

/// The port on which the agent listens inside the host. It is below the ephemeral range.
const PORT: u16 = 31_517;

fn is_java(process: &Process) -> bool {
    process.language == Language::Java
}

/// Returns the environment variable that makes the target's JVMs load the agent. `processes` are
/// the target's processes in an execution without the agent. The agent is dormant unless the JDK is
/// known to lack `onjcmd`.
pub(super) fn variable(target: &Target, processes: &[Process]) -> HostVariable {
    let is_dormant = target.select(processes, is_java).and_then(supports_onjcmd);
    let mode = if is_dormant == Some(false) {
        ""
    } else {
        ",onjcmd=y"
    };
    HostVariable {
        host: target.host.clone(),
        name: JAVA_OPTION_VARIABLE.to_string(),
        value: format!(
            "-agentlib:jdwp=transport=dt_socket,server=y,suspend=n,quiet=y,\
             address=127.0.0.1:{PORT}{mode}"
        ),
    }
}

/// Whether the agent in the JDK of `jvm` has the option `onjcmd`. `None` if the agent's library
/// cannot be read.
fn supports_onjcmd(jvm: &Process) -> Option<bool> {
    /// The function that the diagnostic command calls.
    const SYMBOL: &[u8] = b"debugInit_startDebuggingViaCommand";
    let agent = fs::read(jvm.library("libjava.so")?.with_file_name("libjdwp.so")).ok()?;
    Some(agent.windows(SYMBOL.len()).any(|bytes| bytes == SYMBOL))
}

/// Starts the agent of the target's JVM if it is dormant, and connects to it.
pub(super) fn connect(target: &mut Target, run: &mut dyn StoppedRun) -> Result<Channel, Error> {
    let jvm = target.process(run, "Java process", is_java)?;
    if jvm.library("libjdwp.so").is_none() {
        return Err(error!(
            "the JVM of {} did not load the debugging agent",
            target.host
        )
        .hint("start it with the `java` command, and pass on the environment that it inherits"));
    }
    let pid = jvm.pid;
    if let Ok(channel) = target.inspect(run)?.connect_tcp(pid, PORT) {
        return Ok(channel);
    }
    // Use HotSpot's attach protocol, as jcmd does. A file and a signal make the JVM listen.
    let script = format!(": > /tmp/.attach_pid{pid} && kill -QUIT {pid}");
    let spawned = target.inspect(run)?.spawn(&["/bin/sh", "-c", &script]);
    spawned.map_err(failed("signal the JVM"))?;
    let socket = format!("/tmp/.java_pid{pid}");
    let channel = target.wait_for(run, "the JVM's attach listener", |target, run| {
        Ok(target.inspect(run)?.connect_unix(pid, &socket).ok())
    })?;
    // The fields are the protocol's version, the operation and its three arguments.
    let request = b"1\0jcmd\0VM.start_java_debugging\0\0\0";
    let written = target.inspect(run)?.write(channel, request);
    written.map_err(failed("start the debugging agent"))?;
    target.wait_for(run, "the JVM's debugging agent", |target, run| {
        Ok(target.inspect(run)?.connect_tcp(pid, PORT).ok())
    })
}

//! Generates the files in `/etc`, `/dev`, `/sys` and `/proc` that describe the simulated host.
//!
//! The rest of `/sys` and `/proc` is hidden, because it would differ between machines.

use super::path::{Node, Path};
use crate::preload::calls::system::{KERNEL_RELEASE, KERNEL_VERSION};
use crate::preload::kernel::clock::TICK;
use crate::preload::prelude::*;
use crate::preload::sys::{adapter, fs};
use crate::protocol::ipv6_address;

/// The paths and contents of the generated files that are the same on every host.
const CONSTANT_FILES: &[(&str, &str)] = &[
    ("/etc/host.conf", "multi on"),
    (
        "/etc/nsswitch.conf",
        "passwd: files\ngroup: files\nshadow: files\nhosts: files dns",
    ),
    ("/etc/timezone", "Etc/UTC"),
    ("/proc/filesystems", "\text4\nnodev\tproc\nnodev\ttmpfs"),
    ("/proc/loadavg", "0.00 0.00 0.00 1/1 1"),
    ("/proc/sys/fs/file-max", "1048576"),
    ("/proc/sys/fs/pipe-max-size", "1048576"),
    ("/proc/sys/kernel/cap_last_cap", "40"),
    ("/proc/sys/kernel/ngroups_max", "65536"),
    ("/proc/sys/kernel/osrelease", KERNEL_RELEASE),
    ("/proc/sys/kernel/pid_max", "4194304"),
    ("/proc/sys/net/core/somaxconn", "4096"),
    ("/proc/sys/net/ipv4/ip_local_port_range", "32768\t60999"),
    ("/proc/sys/vm/max_map_count", "65530"),
    ("/proc/sys/vm/overcommit_memory", "1"),
    ("/sys/fs/cgroup/cgroup.controllers", "cpu memory"),
    (
        "/sys/kernel/mm/transparent_hugepage/enabled",
        "always madvise [never]",
    ),
];

/// The files in `/proc` and `/sys` that [`Task::machine_file`] computes. Directory listings need
/// their names.
const COMPUTED_FILES: [&str; 17] = [
    "/proc/cpuinfo",
    "/proc/meminfo",
    "/proc/mounts",
    "/proc/net/if_inet6",
    "/proc/net/tcp",
    "/proc/net/tcp6",
    "/proc/stat",
    "/proc/sys/kernel/hostname",
    "/proc/sys/kernel/random/boot_id",
    "/proc/sys/kernel/random/uuid",
    "/proc/uptime",
    "/proc/version",
    "/sys/devices/system/cpu/online",
    "/sys/devices/system/cpu/possible",
    "/sys/devices/system/cpu/present",
    "/sys/fs/cgroup/cpu.max",
    "/sys/fs/cgroup/memory.max",
];

/// The target of `/etc/localtime`. If it is missing, libraries fall back to UTC anyway.
const TIME_ZONE: &[u8] = b"/usr/share/zoneinfo/Etc/UTC";
/// The name of the simulated user and group in `/etc/passwd` and `/etc/group`.
const USER_NAME: &str = "zabsim";

/// Returns the real machine's `passwd` or `group` file at `path`, with `entry` replacing the line
/// for the user or group `id`.
fn with_account(path: &str, id: u32, entry: String) -> String {
    let (text, id) = (fs::read_text(path).unwrap_or_default(), id.to_string());
    let others = text
        .lines()
        .filter(|line| line.split(':').nth(2) != Some(&id));
    others.fold(entry, |all, line| all + "\n" + line)
}

/// Formats 128 random bits as a version 4 UUID.
fn uuid((high, low): (u64, u64)) -> String {
    let hex = format!("{high:016x}{low:016x}");
    format!(
        "{}-{}-4{}-8{}-{}",
        &hex[..8],
        &hex[8..12],
        &hex[13..16],
        &hex[17..20],
        &hex[20..]
    )
}

impl Task {
    /// Whether a visible path is a generated file in `/etc`. An image has its own files there,
    /// except for those about host names.
    pub(super) fn generates_in_etc(&mut self, visible: &[u8]) -> bool {
        match visible.strip_prefix(b"/etc/") {
            Some(b"host.conf" | b"hostname" | b"hosts" | b"resolv.conf") => {
                !self.hides_generated(visible)
            }
            Some(name) if self.image().is_none() => {
                name == b"localtime"
                    || self
                        .machine_file(&String::from_utf8_lossy(visible))
                        .is_some()
            }
            _ => false,
        }
    }

    /// Returns the generated file at `path`, or `None` if Linux provides the file. May redirect
    /// `path` to the native file that backs the generated one.
    pub(super) fn generated_node(&mut self, path: &mut Path) -> SysResult<Option<Node>> {
        let name = String::from_utf8_lossy(&path.visible).into_owned();
        if let Some(text) = self.machine_file(&name) {
            return Ok(Some(Node::Contents((text + "\n").into())));
        }
        let components: Vec<&str> = name.split('/').skip(1).collect();
        Ok(Some(match components[..] {
            ["etc", "localtime"] => {
                path.redirect(TIME_ZONE);
                Node::Link(TIME_ZONE.to_vec())
            }
            _ if name == adapter::PATH => Node::Contents(adapter::LIBRARY.to_vec()),
            ["dev", "random" | "urandom"] => Node::Random,
            ["dev", "ptmx"] | ["dev", "pts", "ptmx"] => Node::Terminal(self.new_terminal()),
            ["dev", "pts", number] => Node::Terminal(
                self.find_terminal(|end| number.parse() == Ok(end.number()))
                    .ok_or(ENOENT)?,
            ),
            ["dev", "tty"] => {
                let session = self.process().attributes.session;
                Node::Terminal(
                    self.find_terminal(|end| end.session() == session)
                        .ok_or(ENXIO)?,
                )
            }
            ["dev", "stdin"] => return self.process_node(path, self.pid, &["fd", "0"]),
            ["dev", "stdout"] => return self.process_node(path, self.pid, &["fd", "1"]),
            ["dev", "stderr"] => return self.process_node(path, self.pid, &["fd", "2"]),
            ["dev", "fd", ..] => return self.process_node(path, self.pid, &components[1..]),
            ["etc", ..] | ["dev", "null" | "zero" | "full" | "shm", ..] => return Ok(None),
            ["proc", "self"] if !path.native().ends_with(b"/") => {
                Node::Link(self.pid.to_string().into())
            }
            ["proc", "self", ..] => return self.process_node(path, self.pid, &components[2..]),
            ["proc", "thread-self", ..] => {
                return self.process_node(path, self.tid, &components[2..]);
            }
            ["proc", id, ..] if id.starts_with(|c: char| c.is_ascii_digit()) => {
                return self.process_node(path, id.parse().or(Err(ENOENT))?, &components[2..]);
            }
            _ => {
                path.redirect(if name == "/dev" { b"/dev" } else { b"/proc" });
                Node::Directory(self.machine_directory(&name)?)
            }
        }))
    }

    /// Returns the names and file types in a generated directory.
    fn machine_directory(&self, directory: &str) -> SysResult<Vec<(String, u32)>> {
        let files = CONSTANT_FILES
            .iter()
            .map(|(name, _)| *name)
            .chain(COMPUTED_FILES);
        let mut all: Vec<(String, u32)> = files.map(|name| (name.into(), S_IFREG)).collect();
        all.extend(
            [
                "full", "null", "ptmx", "pts/ptmx", "random", "urandom", "zero",
            ]
            .map(|name| (format!("/dev/{name}"), S_IFCHR)),
        );
        all.extend(
            self.processes
                .keys()
                .map(|pid| (format!("/proc/{pid}"), S_IFDIR)),
        );
        all.extend(
            (0..self.setup.processors)
                .map(|cpu| (format!("/sys/devices/system/cpu/cpu{cpu}"), S_IFDIR)),
        );
        all.push(("/proc/self".into(), S_IFLNK));
        let mut entries = Vec::new();
        for (name, file_type) in &all {
            let Some(rest) = name
                .strip_prefix(directory)
                .and_then(|rest| rest.strip_prefix('/'))
            else {
                continue;
            };
            entries.push(
                rest.split_once('/')
                    .map_or((rest.to_owned(), *file_type), |(first, _)| {
                        (first.into(), S_IFDIR)
                    }),
            );
        }
        entries.sort();
        entries.dedup();
        if entries.is_empty() && !all.iter().any(|(name, _)| name == directory) {
            Err(ENOENT)
        } else {
            Ok(entries)
        }
    }

    /// Returns the text of a generated file without the final newline, or `None` for any other
    /// path.
    pub(super) fn machine_file(&mut self, name: &str) -> Option<String> {
        let (setup, uptime) = (&self.setup, self.read_clock(Clock::Monotonic));
        let cpus = setup.processors;
        Some(match name {
            "/proc/mounts" => self.mount_table(false),
            "/etc/hosts" => {
                let mut text = String::from("127.0.0.1 localhost");
                if setup.ip_family.has_ipv6() {
                    text += "\n::1 localhost";
                }
                if let Some(full_name) = &setup.full_name {
                    for address in setup.ip_family.addresses(setup.address) {
                        text += &format!("\n{address} {full_name} {}", setup.host);
                    }
                    return Some(text);
                }
                let listed = if setup.has_embedded_dns {
                    1
                } else {
                    usize::MAX
                };
                for (name, host) in setup.local_names().into_iter().take(listed) {
                    for address in setup.ip_family.addresses(host) {
                        text += &format!("\n{address} {name}");
                    }
                }
                text
            }
            "/etc/resolv.conf" => match setup.name_server {
                Some(server) => {
                    let line = format!("nameserver {}", setup.ip_family.first_address(server));
                    setup.namespace.iter().fold(line, |line, namespace| {
                        format!(
                            "search {namespace}.svc.cluster.local svc.cluster.local cluster.local\n\
                             {line}\noptions ndots:5"
                        )
                    })
                }
                None if setup.has_embedded_dns => "nameserver 127.0.0.11\noptions ndots:0".into(),
                None => "nameserver 127.0.0.53\noptions timeout:1 attempts:1".into(),
            },
            "/proc/net/tcp" => self.tcp_table(AF_INET),
            "/proc/net/tcp6" => self.tcp_table(AF_INET6),
            "/etc/machine-id" => uuid(setup.machine_id).replace('-', ""),
            "/proc/net/if_inet6" => {
                // The columns are the address, interface index, prefix length, scope and flags.
                let mut text = format!("{:032x} 01 80 10 80       lo", 1);
                if setup.ip_family.has_ipv6() {
                    let address = ipv6_address(setup.address).to_bits();
                    text += &format!("\n{address:032x} 02 40 00 80     eth0");
                }
                text
            }
            "/etc/hostname" | "/proc/sys/kernel/hostname" => setup.host.clone(),
            "/etc/passwd" | "/etc/group" => {
                let id = setup.user.filter(|id| *id != 0)?;
                let home = String::from_utf8_lossy(&self.fs.home);
                let rest = if name == "/etc/passwd" {
                    format!("{id}::{home}:/bin/sh")
                } else {
                    String::new()
                };
                with_account(name, id, format!("{USER_NAME}:x:{id}:{rest}"))
            }
            "/proc/version" => format!("Linux version {KERNEL_RELEASE} {KERNEL_VERSION}"),
            "/proc/uptime" => format!(
                "{0}.{1:02} {0}.{1:02}",
                uptime / SECOND,
                uptime % SECOND / TICK
            ),
            "/proc/cpuinfo" => {
                let describe = |cpu| {
                    format!(
                        "processor\t: {cpu}\nmodel name\t: Simulated CPU\ncpu MHz\t\t: 1000.000\n\
                     physical id\t: 0\ncore id\t\t: {cpu}\ncpu cores\t: {cpus}\n\
                     flags\t\t: fpu tsc cx8 cmov mmx fxsr sse sse2 lm\n"
                    )
                };
                (0..cpus).map(describe).collect::<Vec<_>>().join("\n")
            }
            "/proc/meminfo" => {
                let total = setup.memory_bytes >> 10;
                let sizes = [
                    ("MemTotal", total),
                    ("MemFree", total / 2),
                    ("MemAvailable", total / 2),
                ];
                let unused = "Buffers Cached Active Inactive SwapTotal SwapFree Shmem"
                    .split(' ')
                    .map(|name| (name, 0));
                sizes
                    .into_iter()
                    .chain(unused)
                    .map(|(name, size)| format!("{name}: {size:12} kB"))
                    .collect::<Vec<_>>()
                    .join("\n")
            }
            "/proc/stat" => {
                let idle = |name: String, count: u32| {
                    format!(
                        "cpu{name} 0 0 0 {} 0 0 0 0 0 0\n",
                        uptime / TICK * u64::from(count)
                    )
                };
                let lines = (0..cpus).fold(idle(" ".into(), cpus), |all, cpu| {
                    all + &idle(cpu.to_string(), 1)
                });
                let boot = self.read_clock(Clock::Wall).saturating_sub(uptime) / SECOND;
                format!(
                    "{lines}intr 0\nctxt 0\nbtime {boot}\nprocesses {}",
                    self.last_pid
                )
            }
            "/proc/sys/kernel/random/boot_id" => uuid(self.epoch.boot.id),
            "/proc/sys/kernel/random/uuid" => uuid((self.entropy.next(), self.entropy.next())),
            "/sys/devices/system/cpu/online"
            | "/sys/devices/system/cpu/possible"
            | "/sys/devices/system/cpu/present" => format!("0-{}", cpus - 1),
            _ if name.contains("cgroup") && !name.ends_with("controllers") => {
                self.cgroup_file(name)?
            }
            _ => CONSTANT_FILES
                .iter()
                .find(|(path, _)| *path == name)?
                .1
                .into(),
        })
    }
}

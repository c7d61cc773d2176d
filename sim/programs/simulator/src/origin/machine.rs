//! Reads and compares the properties of the machine that zabsim cannot hide from programs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};

/// The values of the properties, by name.
pub(super) type Properties = BTreeMap<String, String>;

const ASLR: &str = "aslr";
const FEATURES: &str = "cpu_features";

/// The starts of the names of the CPU features by which libraries and runtimes select their code.
const RELEVANT_FEATURES: &str = "adx aes amx avx bmi cpuid_fault erms f16c fma fsrm gfni \
    pclmulqdq popcnt rdrand rdseed rtm sha sse ssse vaes vpclmulqdq";

pub(super) fn properties() -> Properties {
    let mut properties = Properties::new();
    let cpus = File::open("/proc/cpuinfo").map(BufReader::new).into_iter();
    let lines = cpus.flat_map(|file| file.lines().map_while(Result::ok));
    let is_relevant = |it: &&str| (RELEVANT_FEATURES.split(' ')).any(|start| it.starts_with(start));
    for line in lines.take_while(|line| !line.is_empty()) {
        let (name, value) = line.split_once(": ").unwrap_or_default();
        let (name, value) = match name.trim() {
            "model name" => ("cpu", value.to_string()),
            "flags" => (
                FEATURES,
                Vec::from_iter(value.split(' ').filter(is_relevant)).join(" "),
            ),
            _ => continue,
        };
        properties.insert(name.into(), value);
    }
    if let Ok(release) = fs::read_to_string("/proc/sys/kernel/osrelease") {
        properties.insert("kernel".into(), release.trim().into());
    }
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    {
        let is_off = zabsim_programs::can_disable_aslr();
        properties.insert(ASLR.into(), if is_off { "off" } else { "on" }.into());
    }
    properties
}

/// Returns the real user and group IDs, or `None` if this platform cannot run programs.
pub(super) fn owner() -> Option<(u32, u32)> {
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    {
        use rustix::process::{getegid, geteuid};
        Some((geteuid().as_raw(), getegid().as_raw()))
    }
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
    None
}

/// Returns lines that describe the properties that can make a replay differ from the saved run.
pub(super) fn mismatches(saved: &Properties, current: &Properties) -> String {
    let describe = |(name, new): (&String, &String)| {
        let old = saved.get(name)?;
        Some(match name.as_str() {
            ASLR if old == "on" || new == "on" => format!(
                "ASLR moves code and stacks: saved {old:?}, now {new:?}\n\
                 hint: allow personality(2), as with `docker run --security-opt \
                 seccomp=unconfined`\n"
            ),
            _ if old == new => return None,
            FEATURES => {
                let [old, new] = [old, new].map(|list| BTreeSet::from_iter(list.split(' ')));
                let [missing, added] = [&old - &new, &new - &old].map(Vec::from_iter);
                format!("changed CPU features: missing {missing:?}, added {added:?}\n")
            }
            _ => format!("changed {name}: saved {old:?}, now {new:?}\n"),
        })
    };
    current.iter().filter_map(describe).collect()
}

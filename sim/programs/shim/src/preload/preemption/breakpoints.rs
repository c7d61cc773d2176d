//! Arms sites in machine code by replacing their first byte with `hlt`. That instruction raises
//! `SIGSEGV`, which a debugger already passes to the shim, unlike the `SIGTRAP` of `int3`.
//!
//! The simulator disassembles the files. If a site stays armed after a pass, the shim emulates its
//! instruction if that is a call. Otherwise a temporary breakpoint on the next instruction brings
//! the thread back into the shim, which then restores the site's.

use crate::preload::kernel::preemption::instrumentation::{Module, Pass};
use crate::preload::kernel::preemption::sites::{Place, SiteIndex, Weight};
use crate::preload::prelude::*;
use crate::preload::sys::context::Context;
use crate::preload::sys::{PAGE, fs};
use crate::protocol::{Analysis, Query, SiteName};
use std::ops::Range;
use std::rc::Rc;

pub(super) const HLT: u8 = 0xf4;

/// The first byte that turns `pause` into a `nop` of the same length.
const NOP_PREFIX: u8 = 0x66;

impl Task {
    /// Notes that the running process has mapped code.
    pub fn on_code_mapped(&mut self) {
        self.instrumentation().breakpoints.is_complete = false;
    }

    /// Forgets the sites in a range of addresses that the running process has unmapped.
    pub fn on_unmapped(&mut self, range: Range<usize>) {
        let breakpoints = &mut self.instrumentation().breakpoints;
        let is_unmapped = |module: &mut Rc<Module>| range.contains(&module.range.start);
        for module in breakpoints.modules.extract_if(.., is_unmapped) {
            (breakpoints.reached).retain(|(_, address), _| !module.range.contains(address));
        }
    }

    /// Sets a breakpoint on each site in the code that the running process has mapped.
    pub(super) fn instrument_new_code(&mut self) {
        let image = &mut self.process().image;
        // A sanitizer's runtime has its own locks, which no thread may hold for long.
        if std::mem::replace(&mut image.instrumentation.breakpoints.is_complete, true)
            || image.is_sanitized
        {
            return;
        }
        let mappings = fs::read_text("/proc/thread-self/maps").unwrap_or_default();
        // Code that already has breakpoints is writable, so it is skipped.
        for (range, offset, path) in mappings.lines().filter_map(parse_code_mapping) {
            let Analysis { code, pauses } = self.ask(Query::Sites {
                path: path.into(),
                offset,
            });
            if code.sites.is_empty() {
                continue;
            }
            if make_writable(range.clone()).is_err() {
                return self.warn_of_missing_sites("this machine forbids writable code");
            }
            let bias = range.start.wrapping_sub(code.start as usize);
            let pauses = pauses
                .iter()
                .map(|pause| bias.wrapping_add(*pause as usize));
            for address in pauses.filter(|address| range.contains(address)) {
                patch(address, NOP_PREFIX);
            }
            let sites = code.sites.into_iter().filter_map(|site| {
                let address = Some(bias.wrapping_add(site.address as usize));
                let address = address.filter(|it| range.contains(it))?;
                let original = user::read::<u8>(address).ok()?;
                user::write(address, HLT).ok().and(Some((site, original)))
            });
            let module = Module {
                sites: sites.collect(),
                path: path.into(),
                range,
                bias,
            };
            (self.instrumentation().breakpoints.modules).push(Rc::new(module));
            self.report_instrumentation("breakpoints");
        }
    }

    /// Handles a fault at one of the shim's breakpoints. Returns `false` if there is none.
    pub fn handle_breakpoint(&mut self, context: &mut Context) -> bool {
        let address = context.registers.rip;
        if !self.setup.instruments || user::read::<u8>(address) != Ok(HLT) {
            return false;
        }
        self.cancel_probe(context);
        let pass = self.instrumentation().breakpoints.pass;
        if pass.is_some_and(|pass| pass.next.0 == address) || self.enter_python_hook(context) {
            self.update_instrumentation();
            return true;
        }
        let Some((index, original, length)) = self.site_at(address) else {
            return false;
        };
        self.publish_progress();
        self.finish_breakpoint_pass();
        self.pass_site(index);
        self.pass_spin_loop(index);
        self.return_to_program(context, None);
        // A signal handler runs first, so the thread will pass the site again.
        if context.registers.rip != address {
            return true;
        }
        if self.preemptions.sites[index].is_armed && context.emulate_call(original).is_some() {
            return true;
        }
        patch(address, original);
        if self.preemptions.sites[index].is_armed
            && let Ok(previous) = user::read::<u8>(address + length)
        {
            let next = (address + length, previous);
            patch(next.0, HLT);
            self.instrumentation().breakpoints.pass = Some(Pass { index, next });
        }
        true
    }

    /// Returns the site at an address of the running process, with the original first byte and the
    /// length of its instruction.
    fn site_at(&mut self, address: usize) -> Option<(SiteIndex, u8, usize)> {
        let mut modules = self.instrumentation().breakpoints.modules.iter();
        let module = modules.find(|it| it.range.contains(&address))?.clone();
        let in_file = address.wrapping_sub(module.bias) as u64;
        let found = (module.sites).binary_search_by_key(&in_file, |(site, _)| site.address);
        let (site, original) = module.sites[found.ok()?];
        let key = (site.function, site.offset.into());
        let place = || Place::Native {
            path: module.path.clone(),
            address: in_file,
        };
        let index = (self.preemptions.sites).register(key, site.function, Weight::High, place);
        if site.may_spin {
            self.preemptions.sites.spinning.insert(index);
        }
        (self.instrumentation().breakpoints.reached).insert((index, address), original);
        Some((index, original, site.length.into()))
    }

    /// Removes the temporary breakpoint of the last pass, and restores the one on its site.
    pub(super) fn finish_breakpoint_pass(&mut self) {
        if let Some(Pass { index, next }) = self.instrumentation().breakpoints.pass.take() {
            patch(next.0, next.1);
            self.set_breakpoints(index, self.preemptions.sites[index].is_armed);
        }
    }

    /// Sets or removes the running process's breakpoints on a site that it has reached.
    pub(super) fn set_breakpoints(&mut self, index: SiteIndex, is_armed: bool) {
        let reached = &self.instrumentation().breakpoints.reached;
        for ((_, address), original) in reached.range((index, 0)..(index + 1, 0)) {
            patch(*address, if is_armed { HLT } else { *original });
        }
    }

    /// Returns the name of the global variable at an address of process `pid`, if it is one.
    pub(super) fn variable_name(&mut self, pid: Pid, address: usize) -> Option<String> {
        let maps = format!("/proc/{}/maps", self.processes[&pid].native_id);
        let mappings = fs::read_text(&maps).ok()?.replace(" rwxp ", " r-xp ");
        // A file's variables follow its code.
        let mut code = mappings.lines().rev().filter_map(parse_code_mapping);
        let (range, offset, path) = code.find(|(range, ..)| range.start <= address)?;
        let path = path.to_string();
        let Analysis { code, .. } = self.ask(Query::Sites {
            path: path.clone(),
            offset,
        });
        let address = code.start + (address - range.start) as u64;
        let name: SiteName = self.ask(Query::Name { path, address });
        (!name.name.is_empty() && !code.sites.is_empty()).then_some(name.name)
    }
}

/// Changes a byte of code, even if the program has made it read-only again.
pub(super) fn patch(address: usize, byte: u8) {
    let page = address & !(PAGE - 1);
    if user::write(address, byte).is_err() && make_writable(page..page + PAGE).is_ok() {
        let _ = user::write(address, byte);
    }
}

/// Lets the shim change the code in a page-aligned range.
pub(super) fn make_writable(range: Range<usize>) -> SysResult {
    let protection = PROT_READ | PROT_WRITE | PROT_EXEC;
    native!(mprotect, range.start, range.len(), protection)
}

/// Returns the addresses, the file offset and the path in a line of `/proc/PID/maps`, if it
/// describes read-only code from a file.
fn parse_code_mapping(line: &str) -> Option<(Range<usize>, u64, &str)> {
    let (range, rest) = line.split_once(" r-xp ")?;
    let (start, end) = range.split_once('-')?;
    let number = |digits| usize::from_str_radix(digits, 16).ok();
    let offset = number(rest.split_once(' ')?.0)? as u64;
    let path = Some(&rest[rest.find('/')?..]).filter(|it| !it.ends_with(" (deleted)"))?;
    Some((number(start)?..number(end)?, offset, path))
}

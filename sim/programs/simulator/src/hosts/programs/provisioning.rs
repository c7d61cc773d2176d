//! Creates the programs' hosts, and prepares each start of a command.

use super::launch::{configure, program_host, provision, update_address};
use super::taps::{add_probes, tap_files};
use super::{Placeholders, Programs, Report, load_security};
use crate::hosts::launch::{image, select_version};
use crate::hosts::{CheckpointUse, Hosts};
use crate::spec::ProgramKind;
use crate::spec::programs::ProgramSpec;
use std::io;
use zabsim_engine::environment::client_process::program_address;
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::Plan;
use zabsim_engine::spec::limits::Capture;
use zabsim_machine::HostId;
use zabsim_types::{Error, ProgramId, error};

impl Hosts {
    /// Creates a host for each copy of each program. Nothing starts yet.
    pub(crate) fn add_programs(
        &mut self,
        plan: &Plan,
        seed: u64,
        specs: Vec<ProgramSpec>,
        checkpoint_use: &CheckpointUse,
    ) -> Result<(), Error> {
        let (names, owners) = (
            ProgramSpec::all_names(&specs),
            ProgramSpec::machines(&specs),
        );
        let mut programs = Programs::new(specs, seed, plan.deployment.platform);
        for instance in &mut programs.instances {
            instance.security = load_security(&instance.options)
                .map_err(|error| error!("cannot be started: {}", error.message))?;
        }
        for (number, (name, instance)) in names.iter().zip(&programs.instances).enumerate() {
            let owner = owners[number];
            let root = self.directory.path();
            let machine = program_host(
                plan,
                seed,
                root,
                ([name, &names[owner]], number as u64),
                &instance.options,
            );
            let mut machine = machine.map_err(|error| error!("cannot be started: {error}"))?;
            machine.options.has_neighbors = owners.iter().filter(|it| **it == owner).count() > 1;
            self.add(
                name.clone(),
                program_address(ProgramId(owner as u32 + 1)),
                Some(machine),
            );
        }
        for (number, instance) in programs.instances.iter().enumerate() {
            let [host, owner] = [number, owners[number]].map(|it| self.servers + it);
            self.add_pod(host, owner, &instance.versions[0]);
        }
        self.assign_tapes(self.servers, checkpoint_use);
        self.network.use_gateways(self.client_ports());
        self.programs = programs;
        self.separate_networks();
        Ok(())
    }

    /// Returns the client port of each server.
    fn client_ports(&self) -> Vec<u16> {
        (0..self.servers)
            .map(|it| self.deployment.client_port(it))
            .collect()
    }

    /// Configures the host to launch its next command. If the host is not set up yet, first places
    /// its files. Returns an event if the host changes its version.
    pub(crate) fn prepare_command(
        &mut self,
        host: HostId,
        plan: &Plan,
        capture: &Capture,
    ) -> io::Result<Option<HostEvent>> {
        let (ports, state) = (self.client_ports(), self.supervised(host));
        let (is_new, needs_setup) = (!state.is_set_up(), state.needs_setup());
        let published = self.published_ports();
        let machine = self.machines[host]
            .as_mut()
            .expect("a program has a machine");
        let (specs, instance) = (
            &self.programs.specs,
            &mut self.programs.instances[host - self.servers],
        );
        let (copy, address) = (
            (&*self.names[host], instance.index),
            (machine.options.ip_family).first_address(self.network.address(host)),
        );
        let placeholders =
            Placeholders::new(specs, &ports, copy, address).relocated(&plan.relocation);
        let was_upgraded = machine.is_upgraded;
        if is_new {
            machine.flush_disk("provision");
            zabsim_programs::empty_directory(&machine.launch.folder)?;
        }
        let settings = select_version(machine, &instance.versions, &|it| placeholders.expand(it))?;
        let has_image = settings.image.is_some();
        // These programs stand for tests on the developer's machine.
        let kind = instance.options.kind;
        if !has_image || matches!(kind, Some(ProgramKind::Workload | ProgramKind::Check)) {
            machine.options.forwards = published;
        }
        if std::mem::take(&mut instance.has_moved) && !is_new {
            // Detaching a volume from the old machine syncs it.
            machine.flush_disk("move");
            if !has_image {
                update_address(&machine.launch.folder, settings, &placeholders)?;
            }
        }
        if is_new && !has_image {
            image::discard_copies(machine)?;
            let sources = provision(machine, settings, &placeholders)?;
            capture.update_activity(|activity| activity.files.extend(sources));
        }
        if is_new {
            machine.add_files_to_tape();
        }
        let setup = needs_setup.then_some(&instance.options.setup[..]);
        configure(&mut machine.launch, settings, setup, &placeholders);
        tap_files(machine, &instance.options, &placeholders);
        machine.options.probes.clear();
        machine.pod.needs_new_layer &= !needs_setup;
        if !needs_setup {
            add_probes(machine, &instance.options, settings, &placeholders);
        } else {
            // The classes are those of the program, and a setup command may not be a JVM.
            machine.options.standbys.clear();
        }
        Ok((machine.is_upgraded != was_upgraded).then_some(HostEvent::Upgraded(!was_upgraded)))
    }

    /// Returns the events that begin each start of the program on `host`.
    pub(crate) fn start_reports(&mut self, host: HostId) -> Vec<Report> {
        let mut reports = vec![ProgramEvent::Starts(self.names[host].clone()).into()];
        if self.instance(host).options.history.is_some() {
            let offset_us = self.machine(host).identity.clock_offset_us;
            reports.push(HostEvent::ClockOffset(offset_us).into());
        }
        reports
    }
}

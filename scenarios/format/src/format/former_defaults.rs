//! Keeps the meaning of the scenario in a run that was saved before a default changed.

use super::Scenario;
use zabsim_types::release::Release;

impl Scenario {
    /// Applies the rules of 0.1 to the servers. Built-in ones then follow ZooKeeper 3.9.5.
    pub fn use_former_servers(&mut self) {
        let ensemble = &mut self.plan.ensemble;
        ensemble.has_whole_writes = true;
        if ensemble.real_servers.is_none() && ensemble.servers() > 0 {
            ensemble.rules.release = Release::BASELINE;
        }
    }

    /// Applies the rules of 0.1 to a scenario that was parsed from `text`. The test is then
    /// strict only if it sets that key, and a program changes real files unless it sets
    /// `copy_on_write`. `HostOptions::has_former_rules` lists the other differences.
    pub fn use_former_rules(&mut self, text: &str) {
        self.strict.get_or_insert(false);
        let document: toml::Table = text.parse().unwrap_or_default();
        for (index, program) in self.programs.iter_mut().enumerate() {
            let table = document.get("program").and_then(|all| all.get(index));
            let is_set = table.is_some_and(|table| table.get("copy_on_write").is_some());
            program.host.copy_on_write &= is_set || program.host.layers.has_image();
            program.host.has_former_rules = true;
        }
    }
}

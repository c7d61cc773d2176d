//! Keeps the meaning of the scenario in a run that was saved before a default changed.

use super::Scenario;

impl Scenario {
    /// Applies the rules of 0.1 to a scenario that was parsed from `text`. A program then changes
    /// real files unless it sets `copy_on_write`, and a full disk does not affect its `logs`.
    pub fn use_former_file_rules(&mut self, text: &str) {
        let document: toml::Table = text.parse().unwrap_or_default();
        for (index, program) in self.programs.iter_mut().enumerate() {
            let table = document.get("program").and_then(|all| all.get(index));
            let is_set = table.is_some_and(|table| table.get("copy_on_write").is_some());
            program.host.copy_on_write &= is_set || program.host.layers.has_image();
            program.host.logs_ignore_full_disk = true;
        }
    }
}

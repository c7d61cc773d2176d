//! Names the files of a saved run that keep a credential, because a replay needs it.

use super::{Finished, inputs};
use std::fs;
use zabsim_simulator::{RecordedInputs, bytecode_source, origin};

impl Finished {
    /// Lists those files in the report. Call it before saving the run.
    pub fn note_remaining_credentials(&mut self) {
        let redactor = &self.redaction.redactor;
        let has_secret = |text: &[u8]| !redactor.find(text).is_empty();
        let mut files = Vec::new();
        if self.generated.has_processes() && has_secret(self.report.scenario_toml.as_bytes()) {
            files.extend(["run.json", "scenario.toml"]);
        }
        let is_external = |inputs: &RecordedInputs| !inputs.are_from_hosts();
        if self.redaction.has_found && self.inputs.as_ref().is_some_and(is_external) {
            files.push(inputs::FILE);
        }
        if let Ok(Some(loaded)) = self.generated.load_tree()
            && loaded.start.tree().nodes().iter().any(|node| {
                has_secret(node.path.as_bytes()) || node.data.as_deref().is_some_and(has_secret)
            })
        {
            files.push("history.jsonl");
        }
        if let Some(bytecode) = self.files.get(origin::BYTECODE_FILE)
            && (has_secret(bytecode) || self.has_credential_in_cached_module())
        {
            files.push(origin::BYTECODE_FILE);
        }
        self.report.credentials_in = Vec::from_iter(files.into_iter().map(String::from));
    }

    /// Whether the source of a Python cache that the run has saved has a credential. The cache has
    /// the value without its name.
    fn has_credential_in_cached_module(&self) -> bool {
        let json = self
            .files
            .get(origin::FILE)
            .map(|json| String::from_utf8_lossy(json));
        let origin = json.and_then(|json| origin::Origin::parse(&json).ok());
        let caches = origin.iter().flat_map(origin::Origin::bytecode_caches);
        let mut sources =
            caches.filter_map(|cache| fs::read_to_string(bytecode_source(cache)?).ok());
        sources.any(|code| self.redaction.redactor.source(&code) != code)
    }
}

//! The facts about an unmodified program that the engine and the test driver need.

/// The name and the copies of a program, and the faults that it may get.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProgramOutline {
    /// The program's name, which is also the prefix of its copies' names.
    pub name: String,
    /// The name of each copy.
    pub copies: Vec<String>,
    /// Whether the program is exempt from all faults except those of the network.
    pub is_protected: bool,
    /// Whether the program is restarted after any failure.
    pub restarts: bool,
}

impl ProgramOutline {
    /// Returns the names of all copies of `programs`, in order.
    pub fn all_names<'a>(programs: impl IntoIterator<Item = &'a ProgramOutline>) -> Vec<String> {
        let programs = programs.into_iter();
        Vec::from_iter(programs.flat_map(|program| program.copies.iter().cloned()))
    }

    /// Whether `name` is the name of the program or of one of its copies.
    pub fn matches_name(&self, name: &str) -> bool {
        self.name == name || self.copies.iter().any(|copy| copy == name)
    }
}

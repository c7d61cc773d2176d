//! Finds the functions and variables of an ELF file, even if it is stripped.

use super::go;
use gimli::{BaseAddresses, CieOrFde, EhFrame, LittleEndian, UnwindSection};
use object::{File, Object, ObjectSection, ObjectSymbol, SymbolKind};
use std::collections::BTreeMap;

/// A function or a variable.
pub(super) struct Symbol {
    pub(super) address: u64,
    pub(super) size: u64,
    /// The name as the linker sees it. A stripped function is named after its file and address.
    pub(super) name: String,
}

impl Symbol {
    /// Returns the demangled name with the offset of `address`. An offset of 0 is omitted unless
    /// `needs_offset` is set.
    pub(super) fn describe(&self, address: u64, needs_offset: bool) -> String {
        let name = demangle(&self.name);
        match address - self.address {
            0 if !needs_offset => name,
            offset => format!("{name}+{offset}"),
        }
    }
}

/// Returns a Rust or C++ name without its hash or parameters. Other names are unchanged.
pub(super) fn demangle(name: &str) -> String {
    if let Ok(rust) = rustc_demangle::try_demangle(name) {
        return format!("{rust:#}");
    }
    let options = cpp_demangle::DemangleOptions::new()
        .no_params()
        .no_return_type();
    let symbol = name
        .starts_with("_Z")
        .then(|| cpp_demangle::Symbol::new(name).ok());
    let demangled = symbol
        .flatten()
        .and_then(|it| it.demangle_with_options(&options).ok());
    demangled.unwrap_or_else(|| name.to_string())
}

/// The symbols of a file, by address.
pub(super) struct Symbols {
    pub(super) functions: BTreeMap<u64, Symbol>,
    variables: BTreeMap<u64, Symbol>,
    /// Whether the file is a Go program.
    pub(super) is_go: bool,
}

impl Symbols {
    pub(super) fn read(file: &File<'_>, file_name: &str) -> Self {
        let (mut named, mut variables) = (BTreeMap::new(), BTreeMap::new());
        for symbol in file.symbols().chain(file.dynamic_symbols()) {
            let (address, size) = (symbol.address(), symbol.size());
            let table = match symbol.kind() {
                SymbolKind::Text => &mut named,
                SymbolKind::Data => &mut variables,
                _ => continue,
            };
            if let (Ok(name), true) = (symbol.name(), symbol.is_definition() && size > 0) {
                table.entry(address).or_insert_with(|| Symbol {
                    address,
                    size,
                    name: name.to_string(),
                });
            }
        }
        // A symbol's size can include a table after the code, so prefer the unwind information.
        let unwound = unwound_ranges(file).unwrap_or_default().into_iter();
        let functions = unwound.map(|(address, size)| {
            let name = named.remove(&address).map(|symbol| symbol.name);
            (
                address,
                size,
                name.unwrap_or_else(|| format!("{file_name}@{address:#x}")),
            )
        });
        let go_functions = go::Table::find(file).and_then(|table| table.functions());
        Self {
            is_go: go_functions.is_some(),
            functions: (functions.chain(go_functions.unwrap_or_default()))
                .map(|(address, size, name)| {
                    (
                        address,
                        Symbol {
                            address,
                            size,
                            name,
                        },
                    )
                })
                .collect(),
            variables,
        }
    }

    pub(super) fn function_at(&self, address: u64) -> Option<&Symbol> {
        containing(&self.functions, address)
    }

    pub(super) fn variable_at(&self, address: u64) -> Option<&Symbol> {
        containing(&self.variables, address)
    }
}

fn containing(symbols: &BTreeMap<u64, Symbol>, address: u64) -> Option<&Symbol> {
    let (_, symbol) = symbols.range(..=address).next_back()?;
    (address - symbol.address < symbol.size).then_some(symbol)
}

/// Returns the address and the size of each function in `.eh_frame`.
fn unwound_ranges(file: &File<'_>) -> Option<Vec<(u64, u64)>> {
    let section = file.section_by_name(".eh_frame")?;
    let frames = EhFrame::new(section.data().ok()?, LittleEndian);
    let bases = BaseAddresses::default().set_eh_frame(section.address());
    let (mut entries, mut ranges) = (frames.entries(&bases), Vec::new());
    while let Ok(Some(entry)) = entries.next() {
        if let CieOrFde::Fde(entry) = entry
            && let Ok(entry) = entry.parse(EhFrame::cie_from_offset)
        {
            ranges.push((entry.initial_address(), entry.len()));
        }
    }
    Some(ranges)
}

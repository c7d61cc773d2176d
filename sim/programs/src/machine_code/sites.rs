//! Selects the instructions that get a site: atomic operations, calls to synchronization
//! *primitives* such as `pthread_mutex_lock`, and stores to a global variable that the same
//! function has read. A primitive gets no site itself, because all its callers would share that
//! site.

use super::functions::{Symbol, Symbols, demangle};
use super::spin_loops;
use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register};
use object::{File, Object, ObjectSegment, ObjectSymbol, ObjectSymbolTable, RelocationTarget};
use std::collections::BTreeSet;
use zabsim_shim::protocol::{CodeSite, hash_name};

/// The starts of the names of the primitives of C, C++ and Rust, without leading `_` or `<`.
const PRIMITIVES: [&str; 22] = [
    "pthread_cond_",
    "pthread_create",
    "pthread_mutex_",
    "pthread_rwlock_",
    "pthread_spin_",
    "sem_",
    "cnd_",
    "mtx_",
    "gthread_",
    "std::atomic",
    "std::__atomic",
    "std::condition_variable",
    "std::lock_guard",
    "std::mutex",
    "std::scoped_lock",
    "std::unique_lock",
    "core::sync::atomic",
    "std::sync::",
    "std::sys::sync::",
    "lock_api::",
    "parking_lot",
    "tokio::sync::",
];

/// The starts of the names of Go's primitives.
const GO_PRIMITIVES: [&str; 11] = [
    "sync.",
    "sync/atomic.",
    "internal/sync.",
    "runtime.chanrecv",
    "runtime.chansend",
    "runtime.closechan",
    "runtime.mapassign",
    "runtime.mapdelete",
    "runtime.newproc",
    "runtime.selectgo",
    "runtime.selectnb",
];

/// The starts of the names of Go's packages that get no sites. The runtime's threads hold its
/// locks, and the cryptographic code may verify its own checksum.
const GO_SKIPPED: [&str; 8] = [
    "crypto/",
    "fmt.",
    "internal/",
    "reflect.",
    "runtime",
    "syscall.",
    "type:",
    "vendor/",
];

/// The ends of the names of the primitives that need no site before a call.
const RELEASING: [&str; 5] = ["nlock", "_destroy", "_init", "::new", "::deref"];

/// Returns the sites of a file, in order of address.
pub(super) fn find(file: &File<'_>, symbols: &Symbols) -> Vec<CodeSite> {
    let mut code = Code::of(file);
    let mut functions = Vec::new();
    for function in symbols.functions.values() {
        match classify(&function.name, symbols.is_go) {
            Role::Ordinary => functions.push(function),
            Role::Primitive => _ = code.primitives.insert(function.address),
            Role::Skipped => {}
        }
    }
    code.add_slots(file);
    let sites = functions.into_iter().filter_map(|it| code.sites_of(it));
    let mut sites = Vec::from_iter(sites.flatten());
    sites.sort_by_key(|site| (site.address, !site.may_spin));
    sites.dedup_by_key(|site| site.address);
    sites
}

/// Returns the addresses of the `pause` instructions in Go's spin loop. That loop waits for a
/// thread that cannot run concurrently here, and one `pause` takes as long as a hundred other
/// instructions.
pub(super) fn find_pauses(file: &File<'_>, symbols: &Symbols) -> Vec<u64> {
    let code = Code::of(file);
    let functions = symbols.functions.values();
    functions
        .filter(|function| function.name.starts_with("runtime.procyield"))
        .filter_map(|function| code.decoder(function.address, function.size))
        .flatten()
        .filter(|instruction| instruction.mnemonic() == Mnemonic::Pause && instruction.len() == 2)
        .map(|pause| pause.ip())
        .collect()
}

enum Role {
    Ordinary,
    Primitive,
    Skipped,
}

fn classify(name: &str, is_go: bool) -> Role {
    let starts_with = |name: &str, starts: &[&str]| starts.iter().any(|it| name.starts_with(it));
    // Demangling every name would be slow.
    let may_be_primitive = ["sync", "lock", "tomic", "utex", "gthread", "condition"];
    let demangled = may_be_primitive
        .iter()
        .any(|it| name.contains(it))
        .then(|| demangle(name));
    let name = demangled
        .as_deref()
        .unwrap_or(name)
        .trim_start_matches(['_', '<']);
    if starts_with(name, &PRIMITIVES) || is_go && starts_with(name, &GO_PRIMITIVES) {
        let is_releasing = RELEASING.iter().any(|end| name.ends_with(end)) || name.contains('~');
        return if is_releasing {
            Role::Skipped
        } else {
            Role::Primitive
        };
    }
    // Go's assembly routines have no package, and its initializers run before other goroutines.
    let is_special = !name.contains('.') || name.ends_with(".init") || name.contains(".init.");
    match is_go && (starts_with(name, &GO_SKIPPED) || is_special) {
        true => Role::Skipped,
        false => Role::Ordinary,
    }
}

/// The machine code of a file.
struct Code<'a> {
    /// The address and the contents of each segment.
    segments: Vec<(u64, &'a [u8])>,
    /// The addresses of the primitives, and of the slots in the global offset table that point to
    /// them.
    primitives: BTreeSet<u64>,
}

impl<'a> Code<'a> {
    fn of(file: &File<'a>) -> Self {
        let segments = file.segments();
        let segments =
            segments.filter_map(|segment| Some((segment.address(), segment.data().ok()?)));
        Code {
            segments: segments.collect(),
            primitives: BTreeSet::new(),
        }
    }

    fn add_slots(&mut self, file: &File<'_>) {
        let symbols = file.dynamic_symbol_table();
        for (slot, relocation) in file.dynamic_relocations().into_iter().flatten() {
            let is_primitive = match relocation.target() {
                RelocationTarget::Symbol(index) => {
                    let symbol = symbols
                        .as_ref()
                        .and_then(|it| it.symbol_by_index(index).ok());
                    let name = symbol.and_then(|it| it.name().ok()).unwrap_or_default();
                    matches!(classify(name, false), Role::Primitive)
                }
                _ => self.primitives.contains(&(relocation.addend() as u64)),
            };
            if is_primitive {
                self.primitives.insert(slot);
            }
        }
    }

    /// Returns a decoder for at most `size` bytes at `address`.
    fn decoder(&self, address: u64, size: u64) -> Option<Decoder<'_>> {
        let bytes = self.segments.iter().find_map(|(start, bytes)| {
            (bytes.get(address.checked_sub(*start)? as usize..)).filter(|it| !it.is_empty())
        })?;
        let bytes = &bytes[..bytes.len().min(size as usize)];
        Some(Decoder::with_ip(64, bytes, address, DecoderOptions::NONE))
    }

    /// Returns the sites of a function, or `None` if it seems to contain data.
    fn sites_of(&self, function: &Symbol) -> Option<Vec<CodeSite>> {
        let mut decoder = self.decoder(function.address, function.size)?;
        let (mut sites, mut read) = (Vec::new(), BTreeSet::new());
        // The registers that hold the address of a primitive.
        let mut pointers = Vec::new();
        let (mut instructions, hash) = (Vec::new(), hash_name(function.name.as_bytes()));
        let site = |instruction: &Instruction, may_spin| CodeSite {
            address: instruction.ip(),
            function: hash,
            offset: (instruction.ip() - function.address) as u32,
            length: instruction.len() as u16,
            may_spin,
        };
        while decoder.can_decode() {
            let instruction = decoder.decode();
            instructions.push(instruction);
            if instruction.op0_kind() == OpKind::NearBranch64 {
                let waiting = spin_loops::find(&instructions, |call| self.is_primitive(call));
                sites.extend(waiting.map(|waiting| site(waiting, true)));
            }
            let is_store = instruction.op0_kind() == OpKind::Memory;
            let global = global(&instruction);
            let is_site = match instruction.mnemonic() {
                Mnemonic::INVALID => return None,
                // A reference count is in the first two words of its allocation.
                Mnemonic::Inc | Mnemonic::Dec
                    if global.is_none() && instruction.memory_displacement64() < 16 =>
                {
                    false
                }
                _ if instruction.has_lock_prefix() => true,
                Mnemonic::Xchg => is_store,
                Mnemonic::Call => {
                    pointers.contains(&instruction.op0_register())
                        || self.is_primitive(&instruction)
                }
                Mnemonic::Mov if is_store => global.is_some_and(|it| read.contains(&it)),
                Mnemonic::Lea => false,
                _ => {
                    if global.is_some_and(|slot| self.primitives.contains(&slot)) {
                        pointers.push(instruction.op0_register());
                        pointers.retain(|register| *register != Register::None);
                    }
                    read.extend(global);
                    false
                }
            };
            sites.extend(is_site.then(|| site(&instruction, false)));
        }
        Some(sites)
    }

    /// Whether `call` leads to a primitive, directly or through the procedure linkage table.
    fn is_primitive(&self, call: &Instruction) -> bool {
        /// The size of an entry of the procedure linkage table.
        const STUB_BYTES: u64 = 16;
        let target = global(call).unwrap_or_else(|| call.near_branch_target());
        let slot = || {
            let mut stub = self.decoder(target, STUB_BYTES)?.into_iter();
            let jump = stub.find(|it| it.mnemonic() != Mnemonic::Endbr64)?;
            global(&jump).filter(|_| jump.mnemonic() == Mnemonic::Jmp)
        };
        self.primitives.contains(&target) || slot().is_some_and(|it| self.primitives.contains(&it))
    }
}

/// Returns the address of the global variable that an instruction accesses, if any.
fn global(instruction: &Instruction) -> Option<u64> {
    (instruction.is_ip_rel_memory_operand()).then(|| instruction.ip_rel_memory_address())
}

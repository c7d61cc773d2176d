//! Native stack traces. The regular unwinder knows only the code that the machine's dynamic linker
//! has loaded, so programs that the shim has mapped need other methods.

use crate::preload::prelude::*;
use crate::preload::sys::context::Registers;
use crate::preload::sys::elf::{self, Symbol};
use crate::preload::sys::{adapter, fs};

const FRAMES_MAX: usize = 64;
/// The number of stack words that are searched for return addresses.
const SCANNED_WORDS: usize = 1 << 14;

/// The symbols of an ELF file, and the address of their names.
type Symbols = (Vec<Symbol>, usize);

fn read_symbols(native: &[u8]) -> SysResult<Symbols> {
    let file = fs::open(native, O_RDONLY)?;
    let size = fs::fstat(file.0)?.size as usize;
    let contents = native!(mmap, 0, size, PROT_READ, MAP_PRIVATE, file.0)?;
    elf::symbols(contents, size, elf::SYMBOL_TABLE)
        .or_else(|_| elf::symbols(contents, size, elf::DYNAMIC_SYMBOL_TABLE))
}

/// Names the function at a virtual address of a file.
fn name_at((symbols, names): &Symbols, address: usize) -> Option<String> {
    let symbol = symbols
        .iter()
        .find(|it| address.wrapping_sub(it.address) < it.size)?;
    let name = user::string(names + symbol.name as usize).ok()?;
    Some(String::from_utf8_lossy(&name).into_owned())
}

fn numbered(names: impl Iterator<Item = String>) -> String {
    let lines = names
        .take(FRAMES_MAX)
        .enumerate()
        .map(|(index, name)| format!("{index:4}: {name}"));
    Vec::from_iter(lines).join("\n")
}

/// Whether the bytes before `address` can be a direct or an indirect `call`.
fn follows_call(address: usize) -> bool {
    user::read::<[u8; 7]>(address.wrapping_sub(7)).is_ok_and(|code| {
        code[2] == 0xe8
            || code
                .windows(2)
                .any(|it| it[0] == 0xff && it[1] & 0x38 == 0x10)
    })
}

/// Lists the return addresses on the stack, because libraries usually omit frame pointers.
fn scan_stack(registers: &Registers) -> String {
    let maps = fs::read_text("/proc/thread-self/maps").unwrap_or_default();
    let mappings = Vec::from_iter(maps.lines().filter_map(|line| {
        let (start, rest) = line.split_once('-')?;
        let (end, rest) = rest.split_once(' ')?;
        let [start, end] = [start, end].map(|it| usize::from_str_radix(it, 16).ok());
        Some((
            start?..end?,
            rest.get(2..3)? == "x",
            &rest[rest.find('/')?..],
        ))
    }));
    let words = (0..SCANNED_WORDS).map_while(|it| user::read(registers.rsp + 8 * it).ok());
    let names = [registers.rip]
        .into_iter()
        .chain(words)
        .filter_map(|address: usize| {
            let (.., path) = mappings
                .iter()
                .find(|(range, is_code, _)| *is_code && range.contains(&address))?;
            (address == registers.rip || follows_call(address)).then_some(())?;
            // Only an executable that is not position-independent is mapped this low.
            let base = mappings.iter().find(|it| it.2 == *path)?.0.start;
            let offset = address - 1 - if base >> 32 == 0 { 0 } else { base };
            let name = name_at(&read_symbols(path.as_bytes()).ok()?, offset);
            name.or(Some(format!("{}+{offset:#x}", path.rsplit('/').next()?)))
        });
    numbered(names)
        + "\n      (found by scanning the stack, so some of these calls may have returned)"
}

impl Task {
    /// Returns the stack of the calling thread, which left the program's code with `registers`. The
    /// scheduler must be frozen.
    pub fn native_stack(&mut self, registers: &Registers) -> String {
        match self.process().image.load_bias {
            Some(_) if adapter::is_connected() => scan_stack(registers),
            Some(bias) => self.walk_frame_pointers(registers, bias),
            None if is_too_deep() => "  (the stack is too deep)".into(),
            None => {
                let stack = std::backtrace::Backtrace::force_capture().to_string();
                // The shim's own frames come first and have no symbols.
                let lines = stack.lines().skip_while(|line| line.ends_with("<unknown>"));
                lines.collect::<Vec<_>>().join("\n")
            }
        }
    }

    /// Like [`Self::native_stack`], for a thread that is in a system call. The regular unwinder
    /// ends at Go's assembly function for system calls, so this then follows the frame pointers.
    pub fn stack_of_call(&mut self, registers: &Registers) -> String {
        let stack = self.native_stack(registers);
        let frames = stack.lines().filter(|line| !line.trim().starts_with("at "));
        let maps = fs::read_text("/proc/thread-self/maps").unwrap_or_default();
        // The executable has the lowest address, which is small unless it is position-independent.
        let start = maps.split('-').next().unwrap_or_default();
        match usize::from_str_radix(start, 16) {
            Ok(base) if frames.count() == 1 && self.process().image.load_bias.is_none() => {
                self.walk_frame_pointers(registers, if base >> 32 == 0 { 0 } else { base })
            }
            _ => stack,
        }
    }

    /// Follows the frame pointers of an executable with this load `bias`.
    fn walk_frame_pointers(&mut self, registers: &Registers, bias: usize) -> String {
        let path = self.process().image.executable.clone();
        let symbols = read_symbols(&self.native_path(&path)).unwrap_or_default();
        let frames = std::iter::successors(Some([registers.rbp, registers.rip]), |[frame, _]| {
            user::read(*frame).ok()
        });
        let addresses = frames.map(|[_, address]| address.wrapping_sub(bias + 1));
        numbered(addresses.map(|it| name_at(&symbols, it).unwrap_or_else(|| format!("{it:#x}"))))
    }
}

/// Whether the running thread has so many frames that naming them could exhaust the shim's heap, as
/// after a stack overflow.
#[allow(unsafe_code, reason = "calls into the unwinder")]
fn is_too_deep() -> bool {
    const DEPTH_MAX: usize = 2_000;
    type Visitor = extern "C" fn(usize, &mut usize) -> i32;
    unsafe extern "C" {
        fn _Unwind_Backtrace(visit: Visitor, depth: &mut usize) -> i32;
    }
    // Any result other than 0 ends the walk.
    extern "C" fn count(_: usize, depth: &mut usize) -> i32 {
        *depth += 1;
        i32::from(*depth > DEPTH_MAX)
    }
    let mut depth = 0;
    // SAFETY: the unwinder only reads the stack, and passes `depth` to `count` during this call.
    unsafe { _Unwind_Backtrace(count, &mut depth) };
    depth > DEPTH_MAX
}

//! Selects the instructions of a class that get a site.
//!
//! A class is *concurrent* if it uses a lock, a volatile field, a thread or `java.util.concurrent`.
//! It gets sites at synchronization, at mutable fields, at calls to collections, and in exception
//! handlers. Any other class may still be shared, so it gets sites where it changes its state.

use super::super::starts_with_any;
use super::bytecode::*;
use super::class_file::{Class, Member, Reader};
use crate::preload::kernel::preemption::sites::Weight;
use std::collections::BTreeMap;

/// The packages that get no sites: the JDK, language runtimes, logging, serialization and test
/// tools. They are a large part of a program's code, and rarely have its races.
const SKIPPED: [&str; 25] = [
    "java/",
    "javax/",
    "jdk/",
    "sun/",
    "com/sun/",
    "kotlin/",
    "scala/collection/",
    "scala/runtime/",
    "ch/qos/logback/",
    "org/apache/commons/logging/",
    "org/apache/log4j/",
    "org/apache/logging/",
    "org/slf4j/",
    "com/fasterxml/",
    "com/google/gson/",
    "com/google/protobuf/",
    "org/apache/jute/",
    "org/apache/xerces/",
    "org/yaml/",
    "net/bytebuddy/",
    "org/jacoco/",
    "org/junit/",
    "org/mockito/",
    "org/objectweb/asm/",
    "org/springframework/boot/loader/",
];

/// The methods of concurrent objects that let another thread proceed. They also get a site after
/// the call.
const PUBLISHING: [&str; 13] = [
    "add",
    "complete",
    "countDown",
    "execute",
    "interrupt",
    "offer",
    "put",
    "release",
    "schedule",
    "set",
    "start",
    "submit",
    "unlock",
];
/// The starts of the names of methods that change a collection.
const CHANGING: [&str; 6] = ["add", "clear", "offer", "poll", "put", "remove"];
/// The ends of the names of collection types.
const COLLECTIONS: [&str; 9] = [
    "Collection",
    "Deque",
    "Hashtable",
    "Iterator",
    "List",
    "Map",
    "Queue",
    "Set",
    "Vector",
];

// The flags of a field or method.
const FINAL: usize = 0x10;
const SYNCHRONIZED: usize = 0x20;
const VOLATILE: usize = 0x40;

/// Returns the name of the top-level class that contains the class `name`.
pub fn outermost(name: &[u8]) -> &[u8] {
    name.split(|byte| *byte == b'$').next().unwrap_or(name)
}

/// Whether the objects of a JDK class synchronize threads.
fn synchronizes(class: &[u8]) -> bool {
    match class.strip_prefix(b"java/util/concurrent/") {
        Some(b"TimeUnit" | b"Callable" | b"Executors" | b"ThreadLocalRandom") => false,
        Some(name) => !name.ends_with(b"Exception"),
        None => matches!(class, b"java/lang/Thread" | b"java/lang/invoke/VarHandle"),
    }
}

fn is_collection(class: &[u8]) -> bool {
    class.starts_with(b"java/util/") && COLLECTIONS.iter().any(|it| class.ends_with(it.as_bytes()))
}

/// The rules for one class.
pub struct Rules<'a> {
    class: &'a Class<'a>,
    is_concurrent: bool,
}

impl<'a> Rules<'a> {
    /// Returns the rules for `class`, or `None` if it gets no sites.
    pub fn of(class: &'a Class<'a>) -> Option<Self> {
        let is_instrumented = |name| name == super::sites_class::NAME.to_bytes();
        if starts_with_any(class.name, &SKIPPED) || class.class_names().any(is_instrumented) {
            return None;
        }
        let locks = |method: &Member<'_>| {
            let code = method.code.and_then(Code::parse);
            let mut instructions = code.iter().flat_map(|code| &code.instructions);
            method.flags & SYNCHRONIZED != 0 || instructions.any(|(_, it)| it[0] == MONITORENTER)
        };
        // A thread's body may have no sign of concurrency other than its name.
        let is_concurrent = class.class_names().any(synchronizes)
            || class.fields.iter().any(|field| field.flags & VOLATILE != 0)
            || (class.methods.iter()).any(|method| method.name == b"run" || locks(method));
        Some(Self {
            class,
            is_concurrent,
        })
    }

    /// Returns the offsets of the instructions before which `method` gets a site, in order.
    pub fn sites(&self, method: &Member<'_>, code: &Code<'_>) -> Option<BTreeMap<usize, Weight>> {
        let mut sites = BTreeMap::new();
        // Other threads wait for a class's initializer anyway.
        if method.name == b"<clinit>" {
            return Some(sites);
        }
        // A handler without a type may release a monitor, and must not contain a call.
        for [_, _, handler, _] in code.handlers.iter().filter(|it| it[3] != 0) {
            sites.extend(self.is_concurrent.then_some((*handler, Weight::Medium)));
        }
        // The method already holds its monitor here, but a thread that waits for it runs next.
        if method.flags & SYNCHRONIZED != 0 {
            sites.insert(0, Weight::High);
        }
        for &(offset, instruction) in &code.instructions {
            let (before, has_after) = match instruction[0] {
                MONITORENTER => (Some(Weight::High), false),
                MONITOREXIT => (None, !Self::is_rethrowing(code, offset)),
                GETSTATIC..=PUTFIELD if method.name == b"<init>" => (None, false),
                opcode @ GETSTATIC..=PUTFIELD => {
                    let field = self.class.reference(Reader(&instruction[1..]).u16()?)?;
                    let weight = self.access(field, matches!(opcode, PUTSTATIC | PUTFIELD));
                    // Another class's field may be volatile, and a loop may wait for it.
                    let may_spin =
                        field.0 != self.class.name && Self::is_in_short_loop(code, offset);
                    (weight.or(may_spin.then_some(Weight::Low)), false)
                }
                INVOKEVIRTUAL | INVOKEINTERFACE => {
                    self.call(self.class.reference(Reader(&instruction[1..]).u16()?)?)
                }
                _ => continue,
            };
            sites.extend(before.map(|weight| (offset, weight)));
            if has_after {
                sites.insert(offset + instruction.len(), Weight::High);
            }
        }
        Some(sites)
    }

    /// Whether the instruction at `offset` is in a loop that is short enough to be a spin loop.
    fn is_in_short_loop(code: &Code<'_>, offset: usize) -> bool {
        const LOOP_BYTES_MAX: usize = 32;
        let later = &code.instructions[code.instructions.partition_point(|it| it.0 < offset)..];
        later.iter().take(LOOP_BYTES_MAX).any(|&(at, instruction)| {
            // A conditional jump or a `goto` with a small negative distance.
            matches!(*instruction, [0x99..=0xa7 | 0xc6 | 0xc7, 0xff, low]
                if (at - offset..=LOOP_BYTES_MAX).contains(&(256 - usize::from(low))))
        })
    }

    /// Whether the `monitorexit` at `offset` is in the handler that ends a `synchronized` block.
    fn is_rethrowing(code: &Code<'_>, offset: usize) -> bool {
        /// The length of the two instructions that precede it there, at most.
        const PROLOGUE_BYTES: usize = 4;
        let mut handlers = code.handlers.iter().filter(|it| it[3] == 0);
        handlers.any(|it| (it[2]..=it[2] + PROLOGUE_BYTES).contains(&offset))
    }

    /// Returns the weight of the site before an access to a field, if it gets one.
    fn access(&self, (owner, name): (&[u8], &[u8]), is_write: bool) -> Option<Weight> {
        let mut fields = self.class.fields.iter();
        let declared = fields.find(|field| owner == self.class.name && field.name == name);
        let flags = declared.map_or(0, |field| field.flags);
        // The compiler's own fields have a dollar sign, and constants are in upper case.
        if flags & FINAL != 0 || name.contains(&b'$') {
            return None;
        }
        let is_own = outermost(owner) == outermost(self.class.name)
            && (declared.is_some() || name.iter().any(u8::is_ascii_lowercase));
        match self.is_concurrent {
            _ if flags & VOLATILE != 0 => Some(Weight::High),
            true => (is_write || is_own).then_some(Weight::Medium),
            false => is_write.then_some(Weight::Low),
        }
    }

    /// Returns the weight of the site before a call, and whether the call has a site after it.
    fn call(&self, (owner, name): (&[u8], &[u8])) -> (Option<Weight>, bool) {
        let is_publishing = PUBLISHING.iter().any(|it| name == it.as_bytes());
        match name {
            b"unlock" if synchronizes(owner) => (None, true),
            b"getName" | b"setName" | b"setDaemon" | b"hasNext" => (None, false),
            _ if synchronizes(owner) => (Some(Weight::High), is_publishing),
            _ if !is_collection(owner) => (None, false),
            _ if self.is_concurrent => (Some(Weight::Medium), false),
            _ => (
                starts_with_any(name, &CHANGING).then_some(Weight::Low),
                false,
            ),
        }
    }
}

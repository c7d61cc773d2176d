//! Sequential specification of a string with put, append and get: one key of a key-value store.
//!
//! The string is initially empty. In a history without puts, the string only grows, so the search
//! prunes any state that diverges from the longest observed string. Source: the key-value model in
//! Porcupine's tests (Athalye, 2017), whose logs come from MIT's course 6.824.

use crate::{Call, Spec};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

/// A string that is initially empty.
#[derive(Clone, Debug)]
pub struct Text {
    /// The interned arguments and results.
    strings: Vec<Box<str>>,
    /// The states reached so far, indexed by state number.
    nodes: Vec<Node>,
    /// Maps a state and the index of an appended string to the resulting state.
    children: HashMap<(u32, u32), u32, FxBuildHasher>,
    /// The index of the longest observed string, which every state must agree with. `None` if the
    /// history has puts or has no reads.
    longest: Option<u32>,
}

/// An operation on a [`Text`], with strings given by their index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TextAction {
    /// A get returned this string.
    Get(u32),
    /// The content was replaced with this string.
    Put(u32),
    /// This string was appended.
    Append(u32),
}

/// A state: the string with index `piece`, appended to the state `parent`. `length` is the length
/// of the whole result in bytes.
#[derive(Clone, Debug)]
struct Node {
    parent: u32,
    piece: u32,
    length: usize,
}

/// The initial, empty state.
const START: u32 = u32::MAX;

impl Text {
    /// Creates the specification. The results in `actions` are used to prune unreachable states.
    pub fn new<'a>(
        strings: Vec<Box<str>>,
        actions: impl IntoIterator<Item = &'a TextAction>,
    ) -> Text {
        let mut text = Text {
            strings,
            nodes: Vec::new(),
            children: HashMap::with_hasher(FxBuildHasher),
            longest: None,
        };
        text.find_longest(actions);
        text
    }

    /// Sets `longest` from the results of the gets in `actions`.
    fn find_longest<'a>(&mut self, actions: impl IntoIterator<Item = &'a TextAction>) {
        self.longest = None;
        let length = |at: u32| self.strings[at as usize].len();
        for action in actions {
            match *action {
                TextAction::Put(_) => {
                    self.longest = None;
                    return;
                }
                TextAction::Append(_) => {}
                TextAction::Get(result) => {
                    if (self.longest).is_none_or(|so_far| length(result) > length(so_far)) {
                        self.longest = Some(result);
                    }
                }
            }
        }
    }

    /// The number of interned strings.
    pub fn strings(&self) -> u32 {
        self.strings.len() as u32
    }

    /// The length of the string in `state`, in bytes.
    fn length(&self, state: u32) -> usize {
        match state {
            START => 0,
            state => self.nodes[state as usize].length,
        }
    }

    /// Whether `state` equals `text`.
    fn equals(&self, mut state: u32, text: &str) -> bool {
        if self.length(state) != text.len() {
            return false;
        }
        let mut text = text.as_bytes();
        while state != START {
            let node = &self.nodes[state as usize];
            match text.strip_suffix(self.strings[node.piece as usize].as_bytes()) {
                Some(rest) => text = rest,
                None => return false,
            }
            state = node.parent;
        }
        true
    }

    /// The state after appending string `piece` to state `parent`. Returns `None` if the result
    /// contradicts the longest observed string.
    fn append_piece(&mut self, parent: u32, piece: u32) -> Option<u32> {
        let added = &self.strings[piece as usize];
        let from = self.length(parent);
        if let Some(longest) = self.longest {
            // The previous state already agrees with the longest string, so compare only the new
            // piece.
            let longest = self.strings[longest as usize].as_bytes();
            let fits = (longest.iter().skip(from))
                .zip(added.bytes())
                .all(|(a, b)| *a == b);
            if !fits {
                return None;
            }
        }
        let length = from + added.len();
        Some(*self.children.entry((parent, piece)).or_insert_with(|| {
            self.nodes.push(Node {
                parent,
                piece,
                length,
            });
            self.nodes.len() as u32 - 1
        }))
    }
}

impl Spec for Text {
    type State = u32;
    type Action = TextAction;

    fn initial(&mut self) -> u32 {
        START
    }

    fn step(&mut self, state: u32, action: &TextAction, known: bool) -> Option<u32> {
        match *action {
            TextAction::Get(result) => {
                (known && self.equals(state, &self.strings[result as usize])).then_some(state)
            }
            TextAction::Put(piece) => self.append_piece(START, piece),
            TextAction::Append(piece) => self.append_piece(state, piece),
        }
    }

    fn is_pure(&self, action: &TextAction, _known: bool) -> bool {
        matches!(action, TextAction::Get(_))
    }

    /// Recomputes the longest observed string, because shrinking a counterexample removes reads
    /// from the history.
    fn foresee(&mut self, calls: &[Call<TextAction>]) -> Result<(), u32> {
        let known = calls
            .iter()
            .filter(|call| call.known || matches!(call.action, TextAction::Put(_)));
        self.find_longest(known.map(|call| &call.action));
        Ok(())
    }

    fn bytes(&self) -> usize {
        // A hashbrown table has one control byte per slot and a load factor of 7/8.
        self.nodes.capacity() * size_of::<Node>()
            + self.children.capacity() / 7 * 8 * (size_of::<((u32, u32), u32)>() + 1)
    }
}

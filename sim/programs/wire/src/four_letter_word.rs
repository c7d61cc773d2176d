//! Four-letter words: admin commands that a client sends in place of a handshake. The server
//! responds with text and closes the connection.
//!
//! Source: `FourLetterCommands` in ZooKeeper 3.9.

use std::fmt;

macro_rules! words {
    ($($(#[$doc:meta])* $name:ident = $text:literal,)*) => {
        /// A four-letter admin command.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum Word { $($(#[$doc])* $name,)* }

        impl Word {
            /// All supported commands.
            pub const ALL: &'static [Word] = &[$(Word::$name,)*];

            /// Returns the command's four letters.
            pub const fn text(self) -> &'static str {
                match self { $(Word::$name => $text,)* }
            }
        }
    };
}

words! {
    /// Checks that the process is running. The response is `imok`.
    Ruok = "ruok",
    /// Reports whether the server accepts writes: `rw`, `ro`, or `null` without a quorum.
    Isro = "isro",
    /// Reports the server's role and statistics.
    Srvr = "srvr",
    /// Like `srvr`, with a list of connections.
    Stat = "stat",
    /// Lists the connections in detail.
    Cons = "cons",
    /// Reports the server's configuration.
    Conf = "conf",
    /// Reports the server's environment.
    Envi = "envi",
    /// Reports metrics for monitoring.
    Mntr = "mntr",
    /// Lists the sessions and their ephemeral nodes.
    Dump = "dump",
    /// Reports the number of watches.
    Wchs = "wchs",
    /// Lists the watches by session.
    Wchc = "wchc",
    /// Lists the watches by path.
    Wchp = "wchp",
    /// Resets the server's statistics.
    Srst = "srst",
    /// Resets the connections' statistics.
    Crst = "crst",
    /// Reports the size of the data directories.
    Dirs = "dirs",
    /// Reports the trace mask.
    Gtmk = "gtmk",
    /// Reports the latest digests of the tree.
    Hash = "hash",
}

impl Word {
    /// Returns the command that `bytes` spells, if any.
    pub fn from_bytes(bytes: [u8; 4]) -> Option<Word> {
        let matches_bytes = |word: &Word| word.text().as_bytes() == bytes;
        Word::ALL.iter().copied().find(matches_bytes)
    }
}

impl fmt::Display for Word {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

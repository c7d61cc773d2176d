//! Reads a file, pipe or stdin, and lets the caller inspect its first bytes without consuming them.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use zabsim_model::intake::compression::GZIP;
use zabsim_types::{Error, error};

/// The file name that stands for stdin.
pub(super) const STDIN: &str = "-";

/// An open input whose first bytes are buffered.
pub(super) struct Input {
    file: PathBuf,
    /// The first bytes, which have already been read.
    head: Vec<u8>,
    /// The input that follows `head`.
    rest: Box<dyn Read>,
}

/// Maximum number of bytes buffered while looking for the end of the first line.
const HEAD_BYTES: u64 = 4 << 20;
/// The size of each read into the buffer.
const STEP_BYTES: usize = 64 << 10;

impl Input {
    /// Opens `file` and buffers at least its first line, or the first MiB of gzipped input.
    pub fn open(file: &Path) -> Result<Input, Error> {
        super::inspect::reject_server_data(file)?;
        let fault = |what: String| error!("{}: {what}", display_name(file));
        let unreadable = |error: io::Error| {
            fault(
                error!("cannot read the file: {error}")
                    .hint("check the path and its permissions")
                    .to_string(),
            )
        };
        let mut rest: Box<dyn Read> = if file == Path::new(STDIN) {
            Box::new(io::stdin())
        } else if file.is_dir() {
            return Err(fault(
                "is a directory\nhint: pass a file, or a directory that contains history.jsonl"
                    .to_owned(),
            ));
        } else {
            Box::new(File::open(file).map_err(unreadable)?)
        };
        let mut head = Vec::new();
        loop {
            let before = head.len();
            let mut step = (&mut rest).take(STEP_BYTES as u64);
            step.read_to_end(&mut head).map_err(unreadable)?;
            let is_at_end = head.len() - before < STEP_BYTES;
            let text = head.iter().position(|byte| !byte.is_ascii_whitespace());
            let has_line = text.is_some_and(|from| head[from..].contains(&b'\n'));
            // For gzipped input, buffer enough blocks to decompress the first line.
            if is_at_end
                || head.len() as u64 >= HEAD_BYTES
                || has_line && !head.starts_with(&GZIP)
                || head.starts_with(&GZIP) && head.len() >= 16 * STEP_BYTES
            {
                break;
            }
        }
        Ok(Input {
            file: file.to_owned(),
            head,
            rest,
        })
    }

    /// The path that the user gave.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// The name to use in messages.
    pub fn name(&self) -> String {
        display_name(&self.file)
    }

    /// The buffered first bytes.
    pub fn head(&self) -> &[u8] {
        &self.head
    }

    /// Returns a reader for the whole input, including the buffered bytes.
    pub fn into_read(self) -> impl Read {
        Cursor::new(self.head).chain(self.rest)
    }
}

fn display_name(file: &Path) -> String {
    match file == Path::new(STDIN) {
        true => "standard input".to_owned(),
        false => file.display().to_string(),
    }
}

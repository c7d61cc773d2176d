//! Describes a server in an image as it really runs, because a deployment's files do not show the
//! command and the configuration that its scripts generate.

use crate::preload::kernel::fs::inodes::Area;
use crate::preload::prelude::*;
use crate::preload::sys::fs;

/// The maximum size of a configuration file.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// The maximum number of files of one process.
const FILES_MAX: usize = 16;

/// The file in its data directory from which a ZooKeeper server takes its ID.
const ID_FILE: &str = "myid";

impl Task {
    /// Reports the current process, which begins to listen on `port`. Its configuration files are those
    /// that an argument names, or the value of a `key=value` line in such a file.
    pub(super) fn report_listener(&mut self, port: u16) {
        if !self.setup.reports_listeners || self.image().is_none() {
            return;
        }
        let image = &self.process().image;
        let (arguments, environment) = (image.arguments.clone(), image.environment.clone());
        let words = String::from_utf8_lossy(&arguments).into_owned();
        let named = words.split('\0').skip(1);
        let named = named.filter_map(|path| self.read_configuration(path));
        let mut files = Vec::from_iter(named.take(FILES_MAX));
        for (_, text) in files.clone() {
            for (_, value) in text.lines().filter_map(|line| line.split_once('=')) {
                for path in [value.trim().into(), format!("{}/{ID_FILE}", value.trim())] {
                    files.extend(self.read_configuration(&path));
                    files.truncate(FILES_MAX);
                }
            }
        }
        self.queue_event(Event::Listener {
            port,
            arguments,
            environment,
            files,
        });
    }

    /// Returns the path and the text of a small regular file.
    fn read_configuration(&mut self, path: &str) -> Option<(String, String)> {
        let visible = self.resolve(AT_FDCWD, path.as_bytes()).ok()?.visible;
        let place = self.locate(&visible, true).ok()?;
        let stat = fs::stat_at(AT_FDCWD, &place.native, 0).ok()?;
        let is_own = place.area != Area::System;
        (is_own && stat.is(S_IFREG) && stat.size <= FILE_BYTES_MAX).then_some(())?;
        let text = fs::read_text(&String::from_utf8_lossy(&place.native)).ok()?;
        Some((path.into(), text))
    }
}

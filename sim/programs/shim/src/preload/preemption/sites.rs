//! Derives the names of sites on demand.

use crate::preload::kernel::preemption::sites::{Place, SiteIndex};
use crate::preload::prelude::*;
use crate::protocol::{Query, SiteName};

impl Task {
    /// Derives the name of a site, unless it is known.
    pub(super) fn resolve_site_name(&mut self, index: SiteIndex) {
        let name = match &self.preemptions.sites[index].place {
            Place::Call { .. } | Place::Named(_) => return,
            Place::Native { path, address } => self.ask(Query::Name {
                path: path.to_string(),
                address: *address,
            }),
            Place::Java {
                method,
                file,
                offset,
                line,
            } => SiteName {
                name: format!("{method}+{offset}"),
                location: match line {
                    0 => String::new(),
                    _ => format!("{file}:{line}"),
                },
            },
        };
        self.preemptions.sites[index].place = Place::Named(name);
    }

    pub(super) fn site_name(&mut self, index: SiteIndex) -> SiteName {
        self.resolve_site_name(index);
        let name = self.preemptions.sites[index].name();
        name.cloned().unwrap_or_default()
    }
}

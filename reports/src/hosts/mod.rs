//! A run from the perspective of its hosts, for the HTML report and for `explain`. `lanes` collects
//! each host's claims, sessions, connections and outages, and `focus` finds the hosts and the
//! period that a violation concerns.

pub(crate) mod focus;
pub(crate) mod lanes;

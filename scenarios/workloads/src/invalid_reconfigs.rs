//! Reconfigurations that every server must reject, so that sending one changes nothing.

use super::Actor;
use zabsim_client::Reconfig;

/// Lines that a server rejects as a joining member, whatever the current configuration is.
const INVALID_JOINERS: &[&str] = &[
    "server.1",
    "one=s1:2888:3888;2181",
    "server.1=;",
    "server.1=|;2181",
    "server.1=s1:2888:3888",
    "server.1=s1:2888;2181",
    "server.1=s1:2888:2888;2181",
    "server.1=s1:2888:port;2181",
    "server.1=s1:2888:70000;2181",
    "server.1=s1:2888:3888:witness;2181",
    "server.1=s1:2888:3888|t1:2888:3888;2181",
    "server.1=s1:2888:3888;:",
    "server.1=s1:2888:3888;a:1:2",
    "server.1=s*:2888:3888;2181",
    "server.1=[::1:2888:3888;2181",
    "server.1=[::1]:;2181",
    "server.1=[::1];2181",
    "server.200=s200:2888:3888;2181",
    "server.126=a:1:2;3,server.127=a:1:4;5",
];

/// Lines that are invalid when appended to a configuration that lists servers 1 and 2.
const INVALID_ADDITIONS: &[&str] = &[
    "#comment,tickTime=2000",
    "server.3=a\\b:2888:3888",
    "server.01=[::1]:2888:3888",
    "version=none",
    "group.1=1",
    "group.1=1:2,group.2=2",
    "group.1=1:2:3",
    "group.1=1:2:3,weight.3=1",
    "group.1=1:2,weight.1=-1",
    "group.1=1:2,weight.1=0,weight.2=0",
];

/// Samples a reconfiguration that servers must reject, even from the super user.
pub(super) fn invalid_reconfig(actor: &mut Actor) -> Reconfig {
    match actor.stream.per_mille(600) {
        true => Reconfig::new().join(actor.stream.pick::<&str>(INVALID_JOINERS)),
        false => Reconfig::new()
            .member("server.1=s1:2888:3888;2181")
            .member("server.2=s2:2888:3888;2181")
            .member(actor.stream.pick::<&str>(INVALID_ADDITIONS)),
    }
}

//! Names, addresses and their faults in a cloud deployment, and the identity of each host.

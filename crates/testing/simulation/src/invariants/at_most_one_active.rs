//! `at_most_one_active`: a resource that is not a clone runs on one host at most.
//!
//! This is checked only with fencing enabled. Instances that an agent has falsely reported as stopped do not count: see `agents`.

use std::collections::BTreeSet;

use crate::agents::Agents;
use crate::configuration::uname;

/// Checks a resource after it may have started. Returns a description if it runs twice.
pub fn at_most_one_active(agents: &Agents, exclusive: &BTreeSet<String>, resource: &str) -> Option<String> {
    if !exclusive.contains(resource) {
        return None;
    }
    let hosts = agents.openly_active(resource);
    if hosts.len() <= 1 {
        return None;
    }
    let names: Vec<String> = hosts.iter().map(|host| uname(host.0)).collect();
    Some(format!("{resource} is active on {}", names.join(" and ")))
}

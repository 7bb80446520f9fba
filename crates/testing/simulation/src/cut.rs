//! Reduced runs: a seed's run with some faults, hosts or resources left out, and the text form that the command line takes.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use crate::configuration::Configuration;
use crate::configuration::fencing::Fencing;
use crate::fault::Fault;
use crate::options::{CALM_START_MS, JOINING_AT_MOST, Options};

/// A reduction of a seed's run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Cut {
    /// The faults to keep, as indexes into the seed's faults. `None` keeps all.
    pub faults: Option<BTreeSet<usize>>,
    /// The number of hosts to keep. `None` keeps all.
    pub hosts: Option<u32>,
    /// The ids of the resources and constraints to keep. `None` keeps all.
    pub parts: Option<BTreeSet<String>>,
    /// Whether clients are disabled.
    pub no_clients: bool,
    /// Limit of the time between two faults, and from the last fault to the end of all faults, in seconds.
    pub pause_s: Option<u64>,
    /// Selects other random numbers for the choices made during the run, such as timings. 0 uses the seed's own.
    pub chance: u64,
}

impl Cut {
    /// Whether nothing is left out.
    pub fn is_empty(&self) -> bool {
        *self == Cut::default()
    }

    /// The fewest hosts that a cluster can be cut down to.
    pub fn hosts_minimum(options: &Options) -> u32 {
        // With two hosts both partitions may have quorum, so neither watchdog would fire.
        if options.configuration.how == Fencing::Watchdogs && !options.quorum.device { 3 } else { 2 }
    }

    /// Returns the options of the reduced run.
    pub fn apply(&self, mut options: Options) -> Options {
        let drawn = options.hosts;
        if let Some(hosts) = self.hosts {
            options.hosts = hosts.clamp(Cut::hosts_minimum(&options).min(drawn), drawn);
        }
        if options.hosts < drawn || self.parts.is_some() {
            let all = parts(&options.configuration).into_iter();
            let without = all.filter(|part| self.parts.as_ref().is_some_and(|left| !left.contains(part)));
            leave_out(&mut options.configuration, (options.hosts, drawn), without.collect());
        }
        if let Some(left) = &self.faults {
            let all = std::mem::take(&mut options.faults).into_iter().enumerate();
            options.faults = all.filter(|(place, _)| left.contains(place)).map(|(_, fault)| fault).collect();
        }
        if let Some(pause_s) = self.pause_s {
            options.faults_until_ms = close_up(&mut options.faults, pause_s * 1_000);
        }
        options.clients &= !self.no_clients;
        options.chance = self.chance;
        options
    }
}

/// Shortens the gaps between faults to at most `pause_ms`. Returns the time at which all faults end.
fn close_up(faults: &mut [Fault], pause_ms: u64) -> u64 {
    let (mut before_ms, mut at_ms) = (CALM_START_MS, CALM_START_MS);
    for fault in faults {
        at_ms += fault.at_ms.saturating_sub(before_ms).min(pause_ms);
        before_ms = fault.at_ms;
        fault.at_ms = at_ms;
    }
    at_ms + pause_ms
}

/// Removes the hosts numbered above `hosts` and the elements in `gone` from a configuration, with everything that refers to them.
fn leave_out(configuration: &mut Configuration, (hosts, drawn): (u32, u32), mut gone: BTreeSet<String>) {
    let Ok(mut cib) = hafen_cib::Cib::parse(&configuration.xml) else { return };
    gone.extend((hosts + 1..=drawn).map(|host| host.to_string()));
    // Up to `JOINING_AT_MOST` hosts may still join, so references to those stay.
    let unknown = hosts + JOINING_AT_MOST + 1..=drawn + JOINING_AT_MOST;
    let unknown: BTreeSet<String> = unknown.map(crate::configuration::uname).collect();
    gone.extend(unknown.iter().map(|uname| format!("board-{uname}")));
    let speaks = |element: &hafen_cib::Element<'_>| {
        let names =
            |name: &str, of: &BTreeSet<String>| element.attribute(name).is_some_and(|id| of.contains(id));
        ["rsc", "with-rsc", "first", "then"].iter().any(|name| names(name, &gone))
            || ["node", "target"].iter().any(|name| names(name, &unknown))
    };
    let about = cib.root().descendants().filter(speaks).filter_map(|element| element.attribute("id"));
    let about: Vec<String> = about.map(str::to_owned).collect();
    for id in gone.iter().chain(&about) {
        let inside = cib.document().by_id(id).into_iter().flat_map(|element| element.descendants());
        let inside: Vec<String> = inside.filter_map(|one| one.attribute("id")).map(str::to_owned).collect();
        configuration.exclusive.retain(|resource| resource != id && !inside.contains(resource));
        configuration.movable.retain(|resource| resource != id);
        cib.delete_id(id);
    }
    configuration.xml = cib.to_xml();
}

/// Returns the resources and constraints that can be left out: all except fence devices and their constraints.
pub fn parts(configuration: &Configuration) -> Vec<String> {
    let Ok(cib) = hafen_cib::Cib::parse(&configuration.xml) else { return Vec::new() };
    let resources = cib.resources().into_iter().flat_map(|section| section.children());
    let constraints = cib.constraints().into_iter().flat_map(|section| section.children());
    let devices: BTreeSet<&str> = resources
        .clone()
        .filter(|one| one.attribute("class") == Some("stonith"))
        .filter_map(|one| one.attribute("id"))
        .collect();
    let ordinary = |one: &hafen_cib::Element<'_>| {
        let about = one.attribute("rsc").or_else(|| one.attribute("id"));
        about.is_some_and(|id| !devices.contains(id))
    };
    let all = resources.chain(constraints).filter(ordinary);
    all.filter_map(|one| one.attribute("id")).map(str::to_owned).collect()
}

impl fmt::Display for Cut {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |items: Vec<String>| if items.is_empty() { "none".to_owned() } else { items.join("+") };
        let mut parts = Vec::new();
        if let Some(faults) = &self.faults {
            parts.push(format!("faults={}", list(faults.iter().map(usize::to_string).collect())));
        }
        parts.extend(self.hosts.map(|hosts| format!("hosts={hosts}")));
        if let Some(left) = &self.parts {
            parts.push(format!("parts={}", list(left.iter().cloned().collect())));
        }
        if self.no_clients {
            parts.push("clients=none".to_owned());
        }
        parts.extend(self.pause_s.map(|pause_s| format!("pause={pause_s}")));
        if self.chance > 0 {
            parts.push(format!("chance={}", self.chance));
        }
        formatter.write_str(&parts.join(","))
    }
}

impl FromStr for Cut {
    type Err = String;

    fn from_str(text: &str) -> Result<Cut, String> {
        let mut cut = Cut::default();
        for part in text.split(',').filter(|part| !part.is_empty()) {
            let wrong = || {
                format!(
                    "'{part}': valid forms are faults=0+3, hosts=2, parts=vm1+order-0, clients=none, pause=60 and chance=1"
                )
            };
            let (name, value) = part.split_once('=').ok_or_else(wrong)?;
            let number = || value.parse::<u64>().map_err(|_| wrong());
            match name {
                "faults" if value == "none" => cut.faults = Some(BTreeSet::new()),
                "faults" => {
                    let places: Result<_, _> = value.split('+').map(str::parse).collect();
                    cut.faults = Some(places.map_err(|_| wrong())?);
                }
                "hosts" => cut.hosts = Some(value.parse().map_err(|_| wrong())?),
                "parts" if value == "none" => cut.parts = Some(BTreeSet::new()),
                "parts" => cut.parts = Some(value.split('+').map(str::to_owned).collect()),
                "clients" if value == "none" => cut.no_clients = true,
                "pause" => cut.pause_s = Some(number()?),
                "chance" => cut.chance = number()?,
                _ => return Err(wrong()),
            }
        }
        Ok(cut)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_reads_what_it_writes() {
        for text in
            ["", "faults=none", "faults=0+12,hosts=2,parts=order-0+vm1,clients=none,pause=60,chance=3"]
        {
            assert_eq!(text.parse::<Cut>().map(|cut| cut.to_string()), Ok(text.to_owned()));
        }
        for text in ["faults", "faults=x", "hosts=-1", "clients=two", "vm1=none"] {
            let error = text.parse::<Cut>().expect_err("it says nothing");
            assert!(error.contains("valid forms are"), "{error}");
        }
    }

    #[test]
    fn what_is_left_out_is_spoken_of_no_more() {
        for seed in 1..200 {
            let options = Options::draw(seed);
            let all = parts(&options.configuration);
            let left: BTreeSet<String> = all.iter().skip(1).step_by(2).cloned().collect();
            let least = Cut::hosts_minimum(&options);
            let cut = Cut { hosts: Some(least), parts: Some(left.clone()), ..Cut::default() };
            let without: BTreeSet<&str> =
                all.iter().map(String::as_str).filter(|id| !left.contains(*id)).collect();
            let left = cut.apply(options);
            assert!(left.hosts == least, "seed {seed} has {} hosts", left.hosts);
            let cib = hafen_cib::Cib::parse(&left.configuration.xml).expect("a CIB");
            assert_eq!(cib.nodes().map(|nodes| nodes.children().count()), Some(least as usize));
            for element in cib.root().descendants() {
                for name in ["id", "rsc", "with-rsc", "first", "then"] {
                    let value = element.attribute(name).unwrap_or_default();
                    assert!(!without.contains(value), "seed {seed}: {name}={value} is left");
                }
            }
            assert!(left.configuration.movable.iter().all(|id| cib.document().by_id(id).is_some()));
            assert!(left.configuration.exclusive.iter().all(|id| cib.document().by_id(id).is_some()));
        }
    }
}

//! Adds a promotable clone to a simulated cluster, like that of a replicated SAN.

use super::{Configuration, primitive, uname};
use crate::agents::promoted;
use crate::rng::SeededRng;

/// The clone's primitive.
const CLONED: &str = "disk";
/// A resource that runs where the clone is promoted.
const FOLLOWER: &str = "target";

impl Configuration {
    /// Adds the clone and its follower, and draws any `no-quorum-policy`.
    pub fn use_promotable_clone(&mut self, hosts: u32, rng: &mut SeededRng) {
        let expires = [("failure-timeout", "60s".to_owned())];
        let monitor = format!(
            r#"<op id="{CLONED}-promoted" name="monitor" interval="4s" timeout="10s" role="Promoted"/></operations>"#
        );
        let cloned = primitive(CLONED, &expires, rng).replace("</operations>", &monitor);
        let (notify, follower) = (rng.chance(300), primitive(FOLLOWER, &expires, rng));
        let resources = format!(
            r#"<clone id="disks"><meta_attributes id="disks-meta"><nvpair id="disks-promotable" name="promotable" value="true"/>
            <nvpair id="disks-notify" name="notify" value="{notify}"/></meta_attributes>{cloned}</clone>{follower}"#
        );
        let constraints = format!(
            r#"<rsc_colocation id="follows" rsc="{FOLLOWER}" with-rsc="disks" with-rsc-role="Promoted" score="INFINITY"/>
            <rsc_order id="waits" first="disks" first-action="promote" then="{FOLLOWER}" then-action="start"/>"#
        );
        self.add(String::new(), resources, constraints);
        for host in 1..=hosts {
            let node = format!(r#"<node id="{host}" uname="{}""#, uname(host));
            let score = format!(
                r#"{node}><instance_attributes id="nodes-{host}"><nvpair id="nodes-{host}-score" name="master-{CLONED}" value="10"/>
                </instance_attributes></node>"#
            );
            self.xml = self.xml.replace(&format!("{node}/>"), &score);
        }
        self.exclusive.extend([promoted(CLONED), FOLLOWER.to_owned()]);
        self.movable.push(FOLLOWER.to_owned());
        let policy = rng.pick(&["stop", "freeze", "ignore", "demote", "suicide"]).copied().unwrap_or("stop");

        let property = |value| format!(r#"name="no-quorum-policy" value="{value}""#);
        self.xml = self.xml.replace(&property(self.policy), &property(policy));
        self.policy = policy;
    }

    /// Draws a resource for the administrator to clean up. Half of the time it is the clone.
    pub fn cleaned_up(&self, rng: &mut SeededRng) -> String {
        let names: Vec<&String> = self.exclusive.iter().filter(|name| **name != promoted(CLONED)).collect();
        let other = rng.pick(&names).copied().filter(|_| rng.chance(500));
        other.map_or(CLONED, String::as_str).to_owned()
    }
}

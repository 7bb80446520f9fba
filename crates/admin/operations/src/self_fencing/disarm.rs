//! Disarms the watchdogs for work on the network, and arms them again.
//!
//! A host that is away keeps its VMs while its watchdog is disarmed. If the cluster relied on that watchdog again, it would start
//! them twice. So arming needs all hosts, and maintenance mode ends only after it.

use hafen_cib::views::DISARM_RECORD as RECORD;
use hafen_cib::{Cib, Element, PairIds};

use super::watchdog::{ARMING_TIMEOUT, WAIT};
use super::{InspectWatchdogs, WatchdogOptions, WatchdogSetup, refusal};
use crate::{Cluster, Failure};

const MAINTENANCE: &str = "maintenance-mode";
const DLM_FENCES: &str = "the DLM has hosts fenced that lose each other, also in maintenance mode. \
                          If all links will be down, use `hafen shutdown --all` instead";

/// The result of [`Cluster::disarm`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disarmed {
    /// Whether the cluster relied on watchdogs.
    pub had_watchdogs: bool,
    /// The ways in which a host can still be reset or fenced.
    pub warnings: Vec<&'static str>,
}

pub(super) fn forget_disarming(cib: &mut Cib) {
    let set = cib.crm_config().and_then(|all| all.children().find(|set| set.id() == Some(RECORD)));
    if let Some(set) = set.map(Element::node) {
        cib.document_mut().remove(set);
    }
}

fn disarm(cib: &mut Cib) {
    cib.set_property(MAINTENANCE, "true");
    let wait_ms = cib.property_timeout_ms(WAIT);
    if wait_ms != 0 {
        // A negative wait is computed, and `arm` computes it again.
        let seconds = u64::try_from(wait_ms).unwrap_or(0).div_ceil(1000);
        let (section, ids) = (cib.section_or_new("crm_config"), PairIds { set: Some(RECORD), pair: None });
        cib.set_pair_at(section, ("cluster_property_set", RECORD), ids, RECORD, |_| format!("{seconds}s"));
        cib.set_property(WAIT, "0");
    }
}

fn has_dlm(cib: &Cib) -> bool {
    cib.primitives().any(|one| matches!(one.agent_type(), "dlm" | "controld"))
}

fn warnings(cib: &Cib) -> Vec<&'static str> {
    let lease = "the lease still resets a host that loses both the lease disk and the other hosts";
    has_dlm(cib).then_some(DLM_FENCES).into_iter().chain(cib.has_lease().then_some(lease)).collect()
}

fn refuse_with_dlm(cib: &Cib) -> Result<(), Failure> {
    match has_dlm(cib) {
        true => Err(refusal(format!("{DLM_FENCES}. If one link stays up, add --force"))),
        false => Ok(()),
    }
}

impl Cluster {
    /// Begins maintenance mode and disarms the watchdogs, in one change. Returns when no host has its watchdog armed. A cluster
    /// with a DLM is refused unless `force` is set.
    pub fn disarm(&mut self, force: bool) -> Result<Disarmed, Failure> {
        let hosts = self.all_hosts()?;
        self.change_unasked(|cib| {
            if !force {
                refuse_with_dlm(cib)?;
            }
            disarm(cib);
            Ok::<_, Failure>(())
        })?;
        let cib = self.cib(false)?;
        let had_watchdogs = cib.disarmed_wait_ms().is_some();
        let armed = |cluster: &mut Self| {
            for host in &hosts {
                if cluster.call(host, &InspectWatchdogs {})?.is_armed {
                    return Ok(Some(format!("{host} has not disarmed its watchdog")));
                }
            }
            Ok(None)
        };
        if had_watchdogs
            && !cib.has_lease()
            && let Some(why) = self.await_none("the hosts to disarm their watchdogs", ARMING_TIMEOUT, armed)
        {
            return Err(refusal(format!("{why}. Repeat the command, or go back with `hafen fence arm`")));
        }
        Ok(Disarmed { had_watchdogs, warnings: warnings(&cib) })
    }

    /// Arms the watchdogs that [`Self::disarm`] has disarmed. Returns `None` if there are none.
    pub fn rearm(&mut self) -> Result<Option<WatchdogSetup>, Failure> {
        self.all_hosts()?;
        let is_disarmed = self.cib(false)?.disarmed_wait_ms().is_some();
        is_disarmed.then(|| self.add_watchdog(&WatchdogOptions::default())).transpose()
    }

    /// Ends maintenance mode. Returns whether it was on.
    pub fn end_maintenance(&mut self) -> Result<bool, Failure> {
        self.change(|cib| {
            let was_on = cib.property_boolean(MAINTENANCE);
            if was_on {
                cib.set_property(MAINTENANCE, "false");
            }
            Ok(was_on)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_is_kept_through_a_repetition_and_counts_only_while_disarmed() {
        let mut cib = Cib::new();
        disarm(&mut cib);
        assert_eq!((cib.property_boolean(MAINTENANCE), cib.disarmed_wait_ms()), (true, None));
        cib.set_property(WAIT, "2min");
        disarm(&mut cib);
        disarm(&mut cib);
        assert_eq!((cib.property_timeout_ms(WAIT), cib.disarmed_wait_ms()), (0, Some(120_000)));
        cib.set_property(WAIT, "40s");
        assert_eq!(cib.disarmed_wait_ms(), None);
        disarm(&mut cib);
        assert_eq!(cib.disarmed_wait_ms(), Some(40_000));
        forget_disarming(&mut cib);
        assert!(!cib.to_xml().contains(RECORD) && cib.property_boolean(MAINTENANCE));
    }

    #[test]
    fn the_dlm_and_the_lease_are_named_as_remaining_dangers() {
        let xml = r#"<cib><configuration><crm_config/><resources><clone id="c">
            <primitive id="dlm" class="ocf" provider="hafen" type="dlm"/></clone></resources></configuration></cib>"#;
        let mut cib = Cib::parse(xml).expect("a CIB");
        assert!(warnings(&Cib::new()).is_empty() && refuse_with_dlm(&Cib::new()).is_ok());
        assert!(refuse_with_dlm(&cib).is_err_and(|refusal| refusal.to_string().contains("--force")));
        assert!(matches!(warnings(&cib)[..], [dlm] if dlm.contains("DLM")));
        cib.set_property("lease-disk", "/dev/mapper/lease");
        cib.set_property("lease-secret", "secret");
        assert!(matches!(warnings(&cib)[..], [_, lease] if lease.contains("lease")));
    }
}

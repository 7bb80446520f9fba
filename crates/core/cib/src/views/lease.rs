//! The cluster properties of the lease on a shared disk.

use crate::cib::Cib;

/// The ID by which a fencing topology names the lease, which has no resource.
pub const LEASE_DEVICE: &str = "lease";
/// The agent that represents the lease in a fencing. There is no such program.
pub const LEASE_AGENT: &str = "fence_hafen_lease";

/// The generated property with the [`LeaseActivation`].
const ACTIVATION: &str = "have-lease";
/// The value of [`ACTIVATION`] in a change whose author states that no host can reach the disk again.
const DISK_IS_GONE: &str = "disk-is-gone";

/// How far the coordinator has switched a configured lease on. The number is random, and new each time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaseActivation {
    /// The hosts take their leases, and nobody relies on them yet.
    Starting(u64),
    /// All hosts have reported a lease, so it counts as a fencing level.
    Active(u64),
    /// The lease counts, and one host of two lacks the disk. That host may go on without a lease once the other is fenced. So a
    /// daemon that starts with this stage does not rely on the lease before it has met the other host.
    Degraded(u64),
    /// The step from `Degraded` back to `Active`. No host goes on without a lease any more, and a new daemon does not rely on it yet.
    Recovering(u64),
    /// No host needs a lease until all are members again.
    Suspended,
}

impl LeaseActivation {
    /// Whether the lease is a fencing level.
    pub fn counts(self) -> bool {
        matches!(self, Self::Active(_) | Self::Degraded(_) | Self::Recovering(_))
    }
}

impl Cib {
    /// The path of the lease disk, if one is configured.
    pub fn lease_disk(&self) -> Option<&str> {
        self.configured_property("lease-disk").filter(|path| !path.is_empty())
    }

    /// Whether a lease disk is configured, and fencing is on.
    pub fn has_lease(&self) -> bool {
        self.lease_identity().is_some()
    }

    /// Whether the lease is a fencing level.
    pub fn counts_on_lease(&self) -> bool {
        self.lease_activation().is_some_and(LeaseActivation::counts)
    }

    /// The path and the secret of the lease disk, if [`Self::has_lease`].
    pub fn lease_identity(&self) -> Option<(&str, &str)> {
        let identity = (self.lease_disk()?, self.configured_property("lease-secret")?);
        self.property_boolean("stonith-enabled").then_some(identity)
    }

    pub fn lease_activation(&self) -> Option<LeaseActivation> {
        self.lease_identity()?;
        let value = self.configured_property(ACTIVATION)?;
        let number = |prefix| u64::from_str_radix(value.strip_prefix(prefix)?, 16).ok();
        let running = number("starting-")
            .map(LeaseActivation::Starting)
            .or(number("active-").map(LeaseActivation::Active))
            .or(number("degraded-").map(LeaseActivation::Degraded))
            .or(number("recovering-").map(LeaseActivation::Recovering));
        running.or((value == "suspended").then_some(LeaseActivation::Suspended))
    }

    /// Replaces the activation. Only the coordinator does that.
    pub fn set_lease_activation(&mut self, activation: Option<LeaseActivation>) {
        let Some(section) = self.crm_config() else { return };
        let pairs = section.descendants().filter(|pair| pair.attribute("name") == Some(ACTIVATION));
        let old: Vec<_> = pairs.map(|pair| pair.node()).collect();
        old.into_iter().for_each(|pair| self.document_mut().remove(pair));
        let value = match activation {
            None => return,
            Some(LeaseActivation::Starting(number)) => format!("starting-{number:x}"),
            Some(LeaseActivation::Active(number)) => format!("active-{number:x}"),
            Some(LeaseActivation::Degraded(number)) => format!("degraded-{number:x}"),
            Some(LeaseActivation::Recovering(number)) => format!("recovering-{number:x}"),
            Some(LeaseActivation::Suspended) => "suspended".to_owned(),
        };
        self.set_property(ACTIVATION, &value);
    }

    /// States that no host can reach the lease disk again. That counts for this change only: [`Self::keep_lease_activation`]
    /// removes the statement.
    pub fn declare_lease_disk_gone(&mut self) {
        self.set_property(ACTIVATION, DISK_IS_GONE);
    }

    /// Whether this edited configuration ends a lease that counted `before`, although hosts may still reach its disk.
    pub fn ends_reachable_lease(&self, before: &Cib) -> bool {
        before.counts_on_lease()
            && before.lease_identity() != self.lease_identity()
            && self.configured_property(ACTIVATION) != Some(DISK_IS_GONE)
    }

    /// Gives an edited configuration the activation of the one `before` it, or none if the lease disk differs. An undo or an older
    /// configuration could otherwise revive an activation, although hosts have run without a lease since.
    pub fn keep_lease_activation(&mut self, before: &Cib) {
        let kept = before.lease_activation().filter(|_| before.lease_identity() == self.lease_identity());
        let is_left_over = kept.is_none() && self.configured_property(ACTIVATION).is_some();
        if is_left_over || self.lease_activation() != kept {
            self.set_lease_activation(kept);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configured() -> Cib {
        let xml = "<cib><configuration><crm_config/><nodes/><resources/><constraints/></configuration></cib>";
        let mut cib = Cib::parse(xml).expect("a CIB");
        cib.set_property("lease-disk", "/dev/mapper/lease");
        cib.set_property("lease-secret", "01");
        cib
    }

    #[test]
    fn an_edit_neither_sets_nor_revives_an_activation() {
        let mut active = configured();
        active.set_lease_activation(Some(LeaseActivation::Active(0xab)));
        assert!(active.counts_on_lease() && active.can_fence());
        let edited = |before: &Cib, mut after: Cib, property: Option<(&str, &str)>| {
            property.into_iter().for_each(|(name, value)| after.set_property(name, value));
            after.keep_lease_activation(before);
            after.configured_property(ACTIVATION).map(str::to_owned)
        };
        let kept = Some("active-ab".to_owned());
        assert_eq!(edited(&active, configured(), None), kept);
        assert_eq!(edited(&active, active.clone(), Some((ACTIVATION, "suspended"))), kept);
        assert_eq!(edited(&active, active.clone(), Some(("lease-timeout", "1min"))), kept);
        assert_eq!(edited(&configured(), active.clone(), None), None);
        for property in [("lease-disk", "/dev/sdb"), ("lease-secret", "02"), ("stonith-enabled", "false")] {
            assert_eq!(edited(&active, active.clone(), Some(property)), None, "{property:?}");
        }
    }
}

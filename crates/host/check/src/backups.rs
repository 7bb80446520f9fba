//! Checks of the backup targets and schedules.

use hafen_operations::backups::{invalid_entries, targets};

use crate::{CheckInput, CheckResults, Topic};

pub(crate) fn judge(situation: &CheckInput, lines: &mut CheckResults) {
    for (what, fix) in situation.daemon.iter().flat_map(|daemon| &daemon.backups) {
        lines.warning(Topic::Vms, what, fix.as_str());
    }
    let Some(cib) = &situation.cib else { return };
    for what in invalid_entries(cib) {
        lines.warning(Topic::Vms, what, "See `hafen backup schedule list`, and change it or add it again");
    }
    for target in targets(cib).iter().filter(|target| !target.is_password_saved) {
        let what = format!("the password of the backup target {} may be lost with the cluster", target.name);
        let hint = format!(
            "Store it elsewhere, and enter that copy with `hafen backup target set {} --password-file -`",
            target.name
        );
        lines.warning(Topic::Vms, what, hint);
    }
}

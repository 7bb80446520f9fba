//! Sends test alerts from this host, and lists its deliveries.

use std::time::{SystemTime, UNIX_EPOCH};

use hafen_alerts::AlertMessage;
use hafen_api::Event;
use hafen_operations::ListEvents;
use hafen_operations::alert_targets::{ListAlertDeliveries, SendTestAlert, Target, newest_deliveries};

use crate::host_requests::{daemon, events};

pub(crate) fn test(SendTestAlert { target }: SendTestAlert) -> Result<Option<String>, String> {
    let target = Target::new(&target.name, target.transport)?;
    let status = daemon()?.status().map_err(|error| error.to_string())?;
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
    let message = AlertMessage::test(&status.cluster, &status.host, now_ms, &target.name);
    Ok(hafen_alerts::deliver(&target, &message).err())
}

pub(crate) fn deliveries(_: ListAlertDeliveries) -> Result<Vec<Event>, String> {
    events(ListEvents {}).map(newest_deliveries)
}

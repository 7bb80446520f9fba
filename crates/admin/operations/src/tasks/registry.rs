//! The procedures that a daemon can run, by name. It turns recorded JSON into their types and back.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::LazyLock;

use hafen_api::tasks::{Outcome, StepEnd, Turn};
use hafen_api::{ErrorCode, Failure as Refusal};
use hafen_cib::Cib;
use hafen_cib::acl::User;

use super::{FailureCause, Flow, Procedure, Subject, TaskContext, TaskKind, TaskResult, rights};

static REGISTRY: LazyLock<Registry> = LazyLock::new(|| {
    let mut registry = Registry::default();
    registry.add::<crate::maintenance::Drain>();
    registry.add::<crate::maintenance::RebootHost>();
    registry.add::<crate::maintenance::Update>();
    registry.add::<super::Migrate>();
    registry.add::<super::Restart>();
    registry.add::<crate::power::Power>();
    registry.add::<crate::CreateVm>();
    registry.add::<crate::CloneVm>();
    registry.add::<crate::ImportVm>();
    registry.add::<crate::RestoreVm>();
    registry.add::<crate::RestoreInPlace>();
    registry.add::<crate::RestoreInSeries>();
    registry.add::<crate::TestRestore>();
    registry.add::<crate::ChangeVm>();
    registry.add::<crate::ChangeDevices>();
    registry.add::<crate::ChangeSnapshot>();
    registry.add::<crate::MoveDisk>();
    registry.add::<crate::DeleteVm>();
    registry.add::<crate::apply_vm::ApplyVm>();
    registry.add::<crate::apply_vm::ApplyVmWithOptions>();
    registry.add::<crate::apply_vm::RemoveVm>();
    registry.add::<crate::RenameVm>();
    registry.add::<crate::images::AddImage>();
    registry.add::<crate::images::RemoveImage>();
    registry.add::<crate::backups::BackUp>();
    registry.add::<crate::backups::VerifyBackups>();
    registry.add::<crate::backups::PruneBackups>();
    registry.add::<crate::ApplySite>();
    registry.add::<crate::ApplyFix>();
    registry.add::<crate::selftest::Selftest>();
    registry
});

#[derive(Default)]
struct Registry(BTreeMap<&'static str, Entry>);

struct Entry {
    describe: fn(&str, &Cib, Option<&User>) -> Result<Description, Refusal>,
    run: fn(&Turn, &mut TaskContext) -> StepEnd,
}

impl Registry {
    fn add<P: Procedure>(&mut self) {
        let earlier = self.0.insert(P::NAME, Entry { describe: describe_as::<P>, run: run_as::<P> });
        debug_assert!(earlier.is_none(), "two procedures have the name {}", P::NAME);
    }
}

/// The facts that a daemon derives from a request, instead of trusting its client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    pub kind: TaskKind,
    pub title: String,
    pub subjects: BTreeSet<Subject>,
    pub can_cancel: bool,
    pub has_begun: bool,
    /// Whether the steps run with root's rights.
    pub as_root: bool,
}

/// The names of all procedures.
#[must_use]
pub fn procedure_names() -> BTreeSet<String> {
    REGISTRY.0.keys().map(|name| (*name).to_owned()).collect()
}

/// Parses a request, and checks that `user` may make it. `None` is root.
///
/// # Errors
///
/// The procedure is unknown, the request is invalid, or the user lacks the role.
pub fn describe(
    procedure: &str,
    request: &str,
    cib: &Cib,
    user: Option<&User>,
) -> Result<Description, Refusal> {
    let Some(entry) = REGISTRY.0.get(procedure) else {
        let message = "the daemon does not know this kind of task".to_owned();
        return Err(Refusal {
            kind: ErrorCode::Version,
            message,
            hint: "Restart the daemon after an upgrade".to_owned(),
        });
    };
    // This runs in the daemon's event loop, which a panic would end.
    let described = catch_unwind(AssertUnwindSafe(|| (entry.describe)(request, cib, user)));
    described.unwrap_or_else(|_| Err(Refusal::invalid("the task's request is invalid".to_owned(), "")))
}

fn describe_as<P: Procedure>(request: &str, cib: &Cib, user: Option<&User>) -> Result<Description, Refusal> {
    let procedure: P = serde_json::from_str(request)
        .map_err(|error| Refusal::invalid(format!("the task's request is invalid: {error}"), ""))?;
    let as_root = user.map_or(Ok(true), |user| rights::admit(&procedure, cib, user))?;
    Ok(Description { as_root, ..description(&procedure) })
}

pub(super) fn description<P: Procedure>(procedure: &P) -> Description {
    let can_cancel = procedure.can_cancel(&P::State::default());
    Description {
        kind: P::KIND,
        title: procedure.title(),
        subjects: procedure.subjects(),
        can_cancel,
        has_begun: procedure.has_begun(),
        as_root: false,
    }
}

/// Runs one step of a task, or of its undo.
pub fn run_step(turn: &Turn, context: &mut TaskContext) -> StepEnd {
    match REGISTRY.0.get(turn.procedure.as_str()) {
        Some(entry) => (entry.run)(turn, context),
        None => turn.unchanged(Outcome::Halt(format!("{} does not know this kind of task", context.host()))),
    }
}

pub(super) fn run_as<P: Procedure>(turn: &Turn, context: &mut TaskContext) -> StepEnd {
    let end = match catch_unwind(AssertUnwindSafe(|| try_step::<P>(turn, context))) {
        Ok(Ok(end)) => end,
        Ok(Err(error)) => turn
            .unchanged(Outcome::Halt(format!("{} cannot read the task's record: {error}", context.host()))),
        Err(_) => {
            let message =
                format!("a step has failed with an error within Hafen. See the log of {}", context.host());
            turn.unchanged(Outcome::Failed(TaskResult { message, cause: Some(FailureCause::Other) }))
        }
    };
    context.flush_progress();
    end
}

fn try_step<P: Procedure>(turn: &Turn, context: &mut TaskContext) -> serde_json::Result<StepEnd> {
    let procedure: P = serde_json::from_str(&turn.request)?;
    if procedure.subjects() != turn.subjects {
        return Err(serde::de::Error::custom("its request has other subjects than those that were checked"));
    }
    let before: P::State = turn.state.as_deref().map(serde_json::from_str).transpose()?.unwrap_or_default();
    let mut state = before.clone();
    let flow = match turn.undoes_for {
        None => procedure.step(&mut state, context),
        Some(_) => procedure.undo(&mut state, context),
    };
    let outcome = match flow {
        Ok(Flow::Continue) => Outcome::Continue { pause_ms: 0 },
        Ok(Flow::Wait(time)) => {
            Outcome::Continue { pause_ms: u64::try_from(time.as_millis()).unwrap_or(u64::MAX) }
        }
        Ok(Flow::Done(message)) => Outcome::Done(message),
        Ok(Flow::Halt(message)) => Outcome::Halt(message),
        Err(failure) => {
            let result = TaskResult { message: failure.to_string(), cause: Some(failure.cause()) };
            if failure.is_transient() {
                return Ok(turn.unchanged(Outcome::Retry(result)));
            }
            Outcome::Failed(result)
        }
    };
    Ok(StepEnd {
        state: (state != before).then(|| serde_json::to_string(&state)).transpose()?,
        can_cancel: procedure.can_cancel(&state),
        is_committed: context.is_committed,
        outcome,
    })
}

//! The rights to submit, cancel, resume and see a task.
//!
//! A task's changes of the configuration are checked against its submitter's rights like any other. But a task also holds its
//! subjects and calls hosts as root, so the submission itself needs a role.

use hafen_api::{Edit, Failure as Refusal, edited};
use hafen_cib::Cib;
use hafen_cib::acl::{self, Access, Permissions, Rights, User};
use hafen_cib::views::Resource;

use super::{Procedure, Subject, TaskKind};

/// A procedure's decision on a user who lacks the role that its kind needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Admission {
    /// No exception: the user is refused.
    ByKind,
    /// The user may submit it, and its steps have the user's rights.
    AsUser,
    /// The user may submit it, and its steps have root's rights.
    AsRoot,
    /// The user is refused with this message.
    Refused(String),
}

/// Whether a user sees the tasks of others, whose logs can be about any object.
#[must_use]
pub fn sees_all_tasks(cib: &Cib, user: &User) -> bool {
    !acl::applies(cib, user) || rights_of(cib, user).reads_all(cib.document())
}

/// Whether a user is an operator of the whole cluster, and so may put hosts in standby.
#[must_use]
pub fn operates_hosts(cib: &Cib, user: &User) -> bool {
    rights_of(cib, user).is_operator()
}

fn rights_of(cib: &Cib, user: &User) -> Rights {
    Permissions::of(cib.document(), user).on(cib.document())
}

/// Checks that a user may submit a procedure. Returns whether its steps run with root's rights.
pub(super) fn admit<P: Procedure>(procedure: &P, cib: &Cib, user: &User) -> Result<bool, Refusal> {
    if !acl::applies(cib, user) {
        return Ok(false);
    }
    let (rights, subjects) = (rights_of(cib, user), procedure.subjects());
    let is_covered = |subject: &Subject| matches!(subject, Subject::Resource(id) | Subject::Shared(id) if operates(P::KIND, id, cib, user, &rights));
    if rights.writes_resources(cib) || (!subjects.is_empty() && subjects.iter().all(is_covered)) {
        return Ok(false);
    }
    match procedure.admission(cib, user) {
        Admission::AsUser => Ok(false),
        Admission::AsRoot => Ok(true),
        Admission::Refused(message) => Err(Refusal::not_permitted(&user.name, message)),
        Admission::ByKind => {
            let title = procedure.title();
            let mut letters = title.chars();
            let action: String =
                letters.next().into_iter().flat_map(char::to_lowercase).chain(letters).collect();
            Err(Refusal::not_permitted(&user.name, format!("{} may not {action}", user.name)))
        }
    }
}

/// Whether a user who is no administrator may run a task of this kind on a resource.
fn operates(kind: TaskKind, id: &str, cib: &Cib, user: &User, rights: &Rights) -> bool {
    let Some(element) = cib.resource(id).map(Resource::element) else { return false };
    let has_role = rights.operates(element) || rights.access(element) == Access::Writable;
    // A custom role may permit just the change by which Pacemaker's tools do the same.
    let may = |edit| {
        edited(cib, &[edit]).is_ok_and(|after| after != *cib && acl::allowed(cib, &after, user).is_ok())
    };
    let constrain = |constraint: String| Edit::Put {
        section: "constraints".to_owned(),
        xml: format!(
            r#"<rsc_location id="{constraint}" rsc="{id}" role="Started" node="-" score="INFINITY"/>"#
        ),
    };
    let stop = || Edit::ResourceMeta {
        resource: id.to_owned(),
        name: "target-role".to_owned(),
        value: Some("Stopped".to_owned()),
    };
    match kind {
        TaskKind::Power => has_role,
        TaskKind::Migrate => has_role || may(constrain(format!("cli-prefer-{id}"))),
        TaskKind::Restart => has_role || may(stop()) || may(constrain(format!("cli-ban-{id}-for-restart"))),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use hafen_cib::acl::roles::{self, AccessRole, Grantee};

    use super::*;
    use crate::maintenance::{Drain, RebootHost};
    use crate::rewriting::replace;
    use crate::tasks::{Hold, Migrate, Restart};

    fn user(name: &str) -> User {
        User { name: name.to_owned(), groups: Vec::new() }
    }

    #[test]
    fn a_task_needs_the_role_or_the_right_to_its_change() {
        let text = "node n1\nprimitive a Dummy meta target-role=Started\nprimitive b Dummy\nproperty enable-acl=true\n\
            role starter read cib write meta:a:target-role\nacl_target starts starter\n\
            role mover read cib write xpath:\"//rsc_location[@rsc='a']\"\nacl_target moves mover";
        let mut cib = Cib::new();
        replace(&mut cib, &[], text).expect("it fits");
        let of_a = vec![AccessRole::Viewer, AccessRole::OperatorOf("a".to_owned())];
        for (name, held) in [
            ("views", vec![AccessRole::Viewer]),
            ("operates", of_a),
            ("boss", vec![AccessRole::Administrator]),
        ] {
            roles::set(&mut cib, &Grantee { is_group: false, name: name.to_owned() }, &held);
        }
        let both = Restart::all(vec!["a".to_owned(), "b".to_owned()]);
        let delete: crate::DeleteVm = serde_json::from_str(r#"{"vm":"a","files":[]}"#).expect("a request");
        for (name, wanted) in [
            ("stranger", [false; 4]),
            ("views", [false; 4]),
            ("starts", [true, false, false, false]),
            ("moves", [true, true, false, false]),
            ("operates", [true, true, false, false]),
            ("boss", [true; 4]),
        ] {
            let user = user(name);
            let admitted = [
                admit(&Restart::of("a"), &cib, &user),
                admit(&Migrate::one("a", "n1", Hold::Once), &cib, &user),
                admit(&both, &cib, &user),
                admit(&delete, &cib, &user),
            ];
            assert_eq!(
                admitted.each_ref().map(|as_root| *as_root == Ok(false)),
                wanted,
                "{name}: {admitted:?}"
            );
        }
        assert_eq!(
            admit(&Restart::of("b"), &cib, &user("views")).expect_err("refused").message,
            "views may not restart b"
        );
        assert!(sees_all_tasks(&cib, &user("views")) && !sees_all_tasks(&cib, &user("stranger")));
    }

    #[test]
    fn an_operator_of_the_whole_cluster_may_drain_a_host_but_not_reboot_it() {
        let mut cib = Cib::new();
        replace(&mut cib, &[], "node n1\nprimitive a Dummy\nproperty enable-acl=true").expect("it fits");
        let drain = Drain { host: "n1".to_owned(), allow_stop: false };
        let reboot = RebootHost { host: "n1".to_owned(), allow_stop: false };
        for (role, may_drain) in [
            (AccessRole::Viewer, false),
            (AccessRole::OperatorOf("a".to_owned()), false),
            (AccessRole::Operator, true),
        ] {
            roles::set(&mut cib, &Grantee { is_group: false, name: "ann".to_owned() }, &[role]);
            assert_eq!(admit(&drain, &cib, &user("ann")).ok(), may_drain.then_some(false));
            assert!(admit(&reboot, &cib, &user("ann")).is_err());
        }
    }
}

//! Tests the tasks that create, clone, rename and delete VMs. The steps run on the cluster of another test, to save its start.

use hafen_operations::Cluster;
use hafen_operations::tasks::{Task, TaskKind};
use hafen_sys::Signal;

use crate::fixture::{Fixture, TIMEOUT, until};

impl Fixture {
    fn last_task(&self) -> Task {
        let mut cluster = Cluster::of_daemon(self.lab.client("host2", TIMEOUT).expect("a daemon"));
        cluster.tasks().expect("the tasks").pop().expect("a task")
    }

    /// Starts a clone of `big`, and returns its task once the other host shows the bytes copied.
    fn copying(&self) -> Task {
        self.run("host1", "hafen vm clone big copy --thin --detach");
        let has_bytes =
            |task: Task| task.progress.is_some_and(|now| now.done > Some(0) && now.rate_per_second > Some(0));
        until("the copy reports bytes", || has_bytes(self.last_task()));
        self.last_task()
    }

    fn files(&self) -> String {
        self.run("host1", &format!("ls -A {} | grep -e copy -e part$; true", self.shared()))
    }
}

pub(super) fn a_clone_finishes_or_leaves_nothing(fixture: &Fixture) {
    let shared = fixture.shared();
    fixture.run("host1", "hafen vm create big --stopped --memory 16 --disk 500G --thin");
    let task = fixture.copying();
    assert!(task.kind == TaskKind::CloneVm && fixture.files().ends_with(".part"), "{task:?}");
    let id = task.id;
    assert!(fixture.try_run("host2", "hafen vm create copy --stopped --disk 1M").contains(&id.to_string()));
    assert!(
        !fixture
            .try_run("host2", &format!("hafen task cancel {id}; hafen task wait {id}"))
            .ends_with("exit 0")
    );
    assert_eq!(fixture.files(), "");

    // The original shrinks while its writer is stopped, so that the second writer has little to copy.
    let id = fixture.copying().id;
    let writer =
        fixture.run("host1", &format!("grep -lsa new-disks/{id} /proc/[0-9]*/environ | cut -d/ -f3"));
    fixture.run("host1", &format!("kill -STOP {writer} && echo data >{shared}/big-disk1.img"));
    fixture.signal("host1", &["hafen", "daemon"], Signal::KILL);
    fixture.run("host1", &format!("kill -KILL {writer}"));
    fixture
        .run("host2", &format!("hafen task wait {id} && cmp {shared}/big-disk1.img {shared}/copy-disk1.img"));
    assert_eq!(fixture.files(), "copy-disk1.img");
    fixture.reboot(&[]);

    fixture.run("host2", &format!("hafen vm delete copy && echo theirs >{shared}/copy-disk1.img"));
    fixture.refuses("host1", "hafen vm clone big copy", 65, &["exists already"]);
    fixture.expect_output("host1", &format!("cat {shared}/copy-disk1.img"), "theirs");
}

pub(super) fn a_renamed_vm_stays_the_same(fixture: &Fixture) {
    let run = |command: &str| fixture.run("host2", command);
    run(
        "hafen vm create app --stopped --memory 16 --disk 1M --bridge br0 && hafen crm resource param app set force_stop true",
    );
    // Both hosts then know its UUID under the old name.
    run("hafen vm start app");
    let other = if fixture.host_of("host2", "app") == "host1" { "host2" } else { "host1" };
    run(&format!("hafen vm migrate app {other} --once --wait"));
    let identity = |vm: &str| {
        let command = format!("virsh domuuid {vm} && virsh dumpxml {vm} | grep 'mac address'");
        fixture.run(&fixture.host_of("host2", vm), &command)
    };
    let process = |vm: &str| fixture.run(&fixture.host_of("host2", vm), &format!("virsh domid {vm}"));
    let before = (identity("app"), process("app"));
    run(
        "hafen vm tag add app prod eu && hafen vm tag remove app eu && printf 'Owner: \"Ann\"\\nsecond\\n' | hafen vm note app -",
    );
    assert_eq!(process("app"), before.1);
    fixture.refuses("host2", "hafen vm rename app shop", 65, &["--restart"]);
    run("hafen vm rename app shop --restart --wait");
    assert!(run("hafen vm list").lines().any(|line| line.starts_with("shop ") && line.contains(" running ")));
    assert_eq!(identity("shop"), before.0);
    assert_eq!(run("hafen vm tag list && hafen vm note shop"), "prod: shop\nOwner: \"Ann\"\nsecond");
    fixture.expect_output("host2", "hafen vm show shop 2>&1 >/dev/null", "Tags: prod");
    fixture.expect_output(
        "host2",
        "hafen vm create app --stopped --memory 16 --disk 1M --dry-run",
        "app-disk1-2.img",
    );

    // A VM that does not stop is not deleted, and gets its role and the constraints of its dependents back.
    run("hafen crm configure order later Optional: shop big && hafen crm resource unmanage shop");
    let state = || run(&format!("hafen crm configure show; ls {}", fixture.shared()));
    let (before, output) = (state(), fixture.try_run("host2", "hafen vm delete shop --delete-disks"));
    assert!(output.contains("has not stopped") && output.ends_with("exit 65"), "{output}");
    assert_eq!(state(), before);
    run("hafen crm resource manage shop && hafen vm delete shop --delete-disks");
    assert_eq!(run(&format!("hafen vm tag list; ls {} | grep app; true", fixture.shared())), "");

    let output = fixture.try_run("host2", "hafen vm create broken --memory 16 --disk /missing.img --wait");
    assert!(
        output.contains("does not start") && output.contains("/missing.img") && output.ends_with("exit 65"),
        "{output}"
    );
    run("hafen vm delete broken --keep-disks && hafen vm delete big --delete-disks");
}

//! Tests backups while their VM moves, and while their target fails. Plain restic judges them.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use hafen_operations::hypervisor::ListedBackup;
use hafen_sys::Signal;

use super::writer::Writer;
use crate::fixture::until;
use crate::support::wall_ms;

/// The pool with the repository.
pub(super) const POOL: usize = 2;

impl Writer {
    fn repository(&self) -> String {
        format!("{}/repository", self.pool(POOL))
    }

    /// Adds the target `vault` in a folder.
    pub(super) fn add_target(&self) {
        self.add_target_at(&self.repository());
    }

    fn add_target_at(&self, location: &str) {
        let password = format!("{}/password", self.shared());
        self.shell(&format!(
            "echo lab-backup-password >{password} && hafen backup target add vault {location} --password-file {password}"
        ));
    }

    #[track_caller]
    fn with_repository(&self, script: &str) -> String {
        let (repository, shared) = (self.repository(), self.shared());
        self.shell(&format!(
            "export RESTIC_REPOSITORY={repository} RESTIC_PASSWORD_FILE={shared}/password; {script}"
        ))
    }

    /// Runs restic without its cache and its locks. A host that has lost its power may have left one.
    #[track_caller]
    pub(super) fn restic(&self, arguments: &str) -> String {
        self.with_repository(&format!("restic --no-cache --no-lock {arguments}"))
    }

    /// Restores a backup with the commands in the manual. Returns the path of its first disk.
    #[track_caller]
    fn restore_with_restic(&self, id: &str) -> String {
        let (_, block) = include_str!("../../../../../../docs/reference/backup-format.md")
            .split_once("```sh\n")
            .expect("commands");
        let (commands, folder) =
            (block.split_once("```").expect("their end").0, format!("{}/restored", self.shared()));
        self.with_repository(&format!(
            "rm -rf {folder} && mkdir {folder} && cd {folder} || exit; ID={id}\n{commands}"
        ));
        format!("{folder}/vda.raw")
    }

    /// Lists the backups of vm1, the newest first.
    #[track_caller]
    pub(super) fn backups(&self) -> Vec<ListedBackup> {
        serde_json::from_str(&self.hafen("backup list vm1 --json")).expect("a list")
    }

    #[track_caller]
    pub(super) fn back_up(&self) -> ListedBackup {
        self.hafen("backup run vm1 --wait");
        self.backups().remove(0)
    }

    /// Restores each listed backup that no earlier call has seen, with restic alone. It must hold the first disk exactly as it was
    /// at a freeze. Returns the last block of each, the newest first.
    #[track_caller]
    pub(super) fn check_new_backups(&self) -> Vec<u64> {
        let mut blocks = Vec::new();
        for ListedBackup { id, .. } in self.backups() {
            if fs::create_dir(format!("{}/seen-{id}", self.shared())).is_ok() {
                let block = self.blocks_in(&self.restore_with_restic(&id), "raw");
                assert!(self.was_frozen_at(block), "the guest was not frozen at block {block} of {id}");
                blocks.push(block);
            }
        }
        self.restic("check --read-data");
        let jobs =
            "find /var/lib/libvirt/qemu/hafen-backup -type f 2>/dev/null; LC_ALL=C virsh domjobinfo vm1";
        until("no job and no scratch file is left", || {
            self.run(self.host(), jobs).split_whitespace().eq(["Job", "type:", "None"])
        });
        blocks
    }

    /// Makes a backup, and checks it. Returns the number of bytes that it has read.
    #[track_caller]
    fn back_up_and_check(&self) -> u64 {
        let backup = self.back_up();
        assert_eq!(self.check_new_backups(), [self.frozen_at()]);
        self.check();
        backup.read_bytes
    }

    /// Adds an alert target that appends each message to the shared file `alerts`.
    fn collect_alerts(&self) {
        let (program, file) = (format!("{}/alert", self.shared()), format!("{}/alerts", self.shared()));
        for (path, text, mode) in
            [(&program, format!("#!/bin/sh\ncat >>{file}\n"), 0o755), (&file, String::new(), 0o666)]
        {
            fs::write(path, text)
                .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)))
                .expect("written");
        }
        self.hafen(&format!("alert add command {program}"));
    }

    /// Asserts that a command fails with `words`, that an alert has them too, and that the guest is not disturbed.
    #[track_caller]
    fn fails_with_alert(&self, command: &str, words: &str) {
        let (file, boots) = (format!("{}/alerts", self.shared()), self.boots());
        fs::write(&file, "").expect("emptied");
        let output = self.try_run("host1", &format!("hafen {command} --wait"));
        println!("{output}");
        assert!(!output.ends_with("exit 0") && output.contains(words), "no '{words}' in: {output}");
        until("the alert arrives", || fs::read_to_string(&file).is_ok_and(|alerts| alerts.contains(words)));
        self.check();
        assert_eq!((self.boots(), self.status("host1").failures), (boots, Vec::new()));
    }

    /// Makes a good backup, and waits until the earlier failure is no longer reported.
    #[track_caller]
    fn recovers(&self) {
        assert!(self.try_run("host1", "hafen status").contains("vault has failed"));
        self.back_up_and_check();
        until("the problem is gone", || !self.try_run("host1", "hafen status").contains("vault has failed"));
        // Until then, another failure would be no new alert.
        let file = format!("{}/alerts", self.shared());
        until("the alert ends", || {
            fs::read_to_string(&file).is_ok_and(|alerts| alerts.contains("on vault is over"))
        });
    }

    /// Begins a backup that would never end by itself.
    #[track_caller]
    fn begin_endless_backup(&self, host: &str) {
        self.run(host, "hafen backup run vm1 --full --limit 1M --detach");
        let restic = ["restic", "backup", "--limit-upload=1024"];
        until("the backup reads, with its limit", || {
            self.has_backup_job(host) && !self.processes(host, &restic).is_empty()
        });
        self.signal(host, &restic, Signal::STOP);
    }

    fn has_backup_job(&self, host: &str) -> bool {
        self.try_run(host, "LC_ALL=C virsh domjobinfo vm1").contains("Backup")
    }

    /// Asserts that the task of a backup that was cut off at a block makes another, of the frozen guest.
    #[track_caller]
    fn backs_up_again(&self, host: &str, since_ms: u64, cut_off: u64) {
        let task = self.await_task(host, since_ms);
        assert_eq!(task.state.as_str(), "succeeded", "{task:#?}");
        assert_eq!(self.check_new_backups(), [self.frozen_at()]);
        assert_ne!(self.frozen_at(), cut_off, "the backup has run again");
        self.check();
    }
}

#[test]
fn full_only_changes_are_read_until_the_vm_moves() {
    let Some(writer) = Writer::start("--disk 20M").inspect(Writer::add_fixed_data) else { return };
    writer.add_target();
    writer.back_up_and_check();
    let changes = writer.back_up_and_check();
    writer.hafen("vm snapshot create vm1 a --wait");
    assert!(changes < writer.back_up_and_check(), "only the changes of a raw disk were read");
    let changes = writer.back_up_and_check();
    writer.migrate();
    assert!(changes < writer.back_up_and_check(), "only the changes of a qcow2 disk were read");
    // The VM returns to a host that has made an earlier backup, but has not seen the writes since.
    writer.migrate();
    writer.migrate();
    writer.back_up_and_check();
    writer.fail_over();
    writer.back_up_and_check();
    writer.hafen("vm snapshot create vm1 b --wait");
    let block = writer.frozen_at();
    writer.back_up_and_check();
    writer.goes_back(block..=block, || drop(writer.hafen("vm snapshot revert vm1 b --yes --wait")));
    writer.back_up_and_check();
    writer.hafen("vm snapshot delete vm1 a --yes --wait && hafen vm snapshot delete vm1 b --yes --wait");
    writer.back_up_and_check();

    writer.hafen("vm stop vm1 --wait");
    let image = writer.restore_with_restic(&writer.back_up().id);
    writer.shell(&format!("cmp {image} {}/vm1-disk1.img", writer.pool(0)));
}

#[test]
fn full_a_backup_holds_up_no_drain_and_no_failover() {
    let Some(writer) = Writer::start("--disk 20M").inspect(Writer::add_fixed_data) else { return };
    writer.add_target();
    for is_drain in [true, false] {
        let (host, other, boots, since_ms) = (writer.host(), writer.other(), writer.boots(), wall_ms());
        writer.begin_endless_backup(host);
        let cut_off = writer.frozen_at();
        if is_drain {
            writer.hafen(&format!("node drain {host} --yes --wait && hafen node online {host}"));
            assert_eq!((writer.host(), writer.boots()), (other, boots), "a live migration");
        } else {
            writer.fail_over();
        }
        writer.backs_up_again(other, since_ms, cut_off);
    }
}

#[test]
fn full_the_monitor_ends_a_backup_without_a_supervisor_and_a_daemon() {
    let Some(writer) = Writer::start("--disk 20M").inspect(Writer::add_fixed_data) else { return };
    writer.add_target();
    let (host, since_ms) = (writer.host(), wall_ms());
    writer.begin_endless_backup(host);
    let cut_off = writer.frozen_at();
    writer.signal(host, &["hafen", "daemon"], Signal::STOP);
    writer.signal(host, &["hafen", "hypervisor"], Signal::KILL);
    until("the job has ended", || {
        // This stands in for the executor's next monitor, so that the daemon is away only for a moment.
        writer.try_run(host, "timeout 1 hafen ocf libvirt monitor");
        !writer.has_backup_job(host)
    });
    writer.signal(host, &["hafen", "daemon"], Signal::CONT);
    writer.backs_up_again(host, since_ms, cut_off);
    assert_eq!(writer.boots(), 1);
}

#[test]
fn full_a_guest_that_reboots_during_a_backup_keeps_its_agent() {
    let Some(writer) = Writer::start("--disk 20M").inspect(Writer::add_fixed_data) else { return };
    writer.add_target();
    for migrates in [false, true] {
        let (host, other, boots, since_ms) = (writer.host(), writer.other(), writer.boots(), wall_ms());
        writer.begin_endless_backup(host);
        let cut_off = writer.frozen_at();
        writer.await_writes();
        writer.run(host, "virsh reset vm1");
        if migrates {
            // libvirt now holds the backup job, although it is aborted.
            writer.hafen(&format!("vm migrate vm1 {other} --once --wait && hafen crm_resource --wait"));
            assert_eq!((writer.host(), writer.status("host1").failures), (other, Vec::new()));
        }
        writer.backs_up_again(if migrates { other } else { host }, since_ms, cut_off);
        assert_eq!(writer.boots(), boots + 1, "only the reset has restarted the guest");
    }
}

#[test]
fn full_a_failing_target_is_reported_and_harms_no_guest() {
    let Some(writer) = Writer::start("--disk 20M").inspect(Writer::add_fixed_data) else { return };
    writer.collect_alerts();
    writer.add_target();
    let (repository, shared, run) = (writer.repository(), writer.shared(), "backup run vm1");
    writer.fill(POOL);
    writer.fails_with_alert(run, "the target is full");
    writer.free(POOL);
    assert_eq!(writer.backups(), []);
    writer.recovers();

    writer.shell(&format!("echo another >{shared}/new && cp -a {repository}/keys {shared}"));
    writer.restic(&format!("key passwd --new-password-file {shared}/new"));
    writer.fails_with_alert(run, "password is wrong");
    writer.shell(&format!("cp -a {shared}/keys {repository}"));
    writer.recovers();

    let largest = format!("$(ls -S {repository}/data/*/* | head -n 1)");
    writer.shell(&format!("dd if=/dev/urandom of={largest} bs=4k seek=512 count=1 conv=notrunc"));
    writer.fails_with_alert("backup verify --read-data", "damaged");
    let restore = writer.try_run("host1", "hafen backup restore vm1 --in-place --yes --wait");
    assert!(!restore.ends_with("exit 0") && restore.contains("damaged"), "{restore}");
    writer.check();
    assert_eq!(writer.boots(), 1, "a damaged backup replaces nothing");
}

#[test]
fn full_a_backup_ends_before_its_scratch_space_is_full() {
    let Some(writer) = Writer::without_vm(256) else { return };
    let scratch = "/var/lib/libvirt/qemu/hafen-backup";
    // The overlay shows that the folder is the lab's own. QEMU may not see a mount that is made after its start.
    let mount = format!(
        "findmnt -t overlay /var/lib && mkdir -p {scratch} && mount -t tmpfs -o size=64m lab-scratch {scratch}"
    );
    writer.hosts().for_each(|host| drop(writer.run(host, &mount)));
    writer.create_vm("--disk 20M");
    writer.add_fixed_data();
    writer.add_target();
    let (host, since_ms) = (writer.host(), wall_ms());
    writer.begin_endless_backup(host);
    let is_own = format!("findmnt --source lab-scratch --mountpoint {scratch}");
    writer.run(host, &format!("{is_own} && fallocate -l 52M {scratch}/filler"));

    let task = writer.await_task(host, since_ms);
    let words = format!("{scratch} is 80 % full");
    assert_eq!(task.state.as_str(), "failed", "{task:#?}");
    assert!(task.result.as_ref().is_some_and(|result| result.message.contains(&words)), "{task:#?}");
    until("the job has ended", || !writer.has_backup_job(host));
    writer.check();
    assert_eq!(writer.backups(), []);

    writer.run(host, &format!("{is_own} && rm {scratch}/filler"));
    writer.back_up_and_check();
    assert_eq!((writer.boots(), writer.status("host1").failures), (1, Vec::new()));
}

#[test]
fn full_an_unreachable_sftp_server_is_reported() {
    let has_sshd = hafen_test_support::require_file("/usr/sbin/sshd");
    let Some(writer) = has_sshd.then(|| Writer::start("--disk 20M")).flatten() else { return };
    let keys = format!("{}/keys", writer.shared());
    for host in writer.hosts() {
        writer.run(
            host,
            &format!(
                "findmnt -t overlay /root && rm -rf /root/.ssh && ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 && \
                 echo 'StrictHostKeyChecking accept-new' >/root/.ssh/config && cat /root/.ssh/id_ed25519.pub >>{keys}"
            ),
        );
    }
    let sshd = format!(
        "/usr/sbin/sshd -f /dev/null -h /run/hostkey -o AuthorizedKeysFile={keys} -o StrictModes=no -o PidFile=/run/sshd.pid \
         -o 'Subsystem sftp internal-sftp' -E /run/sshd.log"
    );
    writer.run(
        "host2",
        &format!("mkdir -p /run/sshd && ssh-keygen -q -t ed25519 -N '' -f /run/hostkey && {sshd}"),
    );
    writer.collect_alerts();
    writer.add_target_at(&format!("sftp:root@host2:{}", writer.repository()));
    writer.back_up_and_check();
    writer.run("host2", "kill $(cat /run/sshd.pid)");
    writer.fails_with_alert("backup run vm1", "cannot be reached");
    writer.run("host2", &sshd);
    writer.recovers();
}

#[test]
fn full_an_s3_server_stores_and_restores_a_backup() {
    let script = "rclone serve s3 --help 2>&1 | grep -q -e --auth-key && command -v rclone";
    let found = Command::new("sh").args(["-c", script]).output().expect("a shell");
    let has_server =
        hafen_test_support::require(found.status.success(), "it needs rclone 1.65 or later on the PATH");
    let Some(writer) = has_server.then(|| Writer::start("--disk 20M")).flatten() else { return };
    writer.add_fixed_data();
    // The bucket is a folder, so plain restic can judge it without the server. That ends with its host.
    let (rclone, pool) = (String::from_utf8_lossy(&found.stdout), writer.pool(POOL));
    let server = format!(
        "setsid --fork {} serve s3 --config /dev/null --cache-dir /tmp/rclone --addr :9000 --auth-key lab-key,lab-secret {pool} \
         </dev/null >/run/rclone.log 2>&1",
        rclone.trim()
    );
    writer.run("host2", &server);
    until("the server listens", || !writer.run("host2", "ss -Hltn sport = :9000").is_empty());
    // Both files have keys, since restic would otherwise ask a cloud's metadata service for some.
    let [right, wrong] = ["lab-secret", "another-secret"].map(|secret| {
        let file = format!("{}/{secret}.env", writer.shared());
        fs::write(&file, format!("AWS_ACCESS_KEY_ID=lab-key\nAWS_SECRET_ACCESS_KEY={secret}\n"))
            .expect("written");
        file
    });
    writer.collect_alerts();
    writer.add_target_at(&format!("s3:http://host2:9000/repository --env-file {right}"));
    let refusal = writer.try_run("host1", &format!("hafen backup target set vault --env-file {wrong} --yes"));
    assert!(!refusal.ends_with("exit 0") && refusal.contains("refuses access"), "{refusal}");

    let first = writer.back_up_and_check();
    assert!(writer.back_up_and_check() < first, "only changes are read");
    let block = writer.frozen_at();
    assert_eq!(writer.backups().len(), 2);
    writer.hafen("backup verify --read-data --wait");
    writer.hafen("backup prune --yes --wait");
    writer.goes_back(block..=block, || drop(writer.hafen("backup restore vm1 --in-place --yes")));
    writer.check();

    writer.signal("host2", &["rclone", "serve"], Signal::KILL);
    writer.fails_with_alert("backup run vm1", "cannot be reached");
}

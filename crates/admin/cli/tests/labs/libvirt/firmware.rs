//! UEFI variables and a TPM, on the hardware for Windows. The guest counts in both, and reports each count that they have taken.

use std::fs;

use hafen_sys::Signal;

use crate::fixture::{Fixture, until};

/// A cluster with the VM `win`.
struct Windows(Fixture);

impl Windows {
    fn started() -> Option<Self> {
        Self::created("").inspect(|vm| assert_eq!(vm.found(1), [0, 0]))
    }

    /// `options` are those of `hafen vm create`.
    fn created(options: &str) -> Option<Self> {
        let vm = Self(Fixture::cluster(2)?);
        let boots = vm.0.boots("win").replace("quiet", "quiet hafen.firmware=1 hafen.interval=0.3");
        let sizes = format!("--memory 256 --cpus 1 --disk 2M,bus=virtio --folder {}", vm.0.shared());
        let preview = vm.run(&format!("hafen vm create win --os windows {sizes} {boots} {options} --wait"));
        assert!(preview.contains("win-tpm.img") && !preview.contains("moves by shutdown"), "{preview}");
        Some(vm)
    }

    /// Runs a command on a host that is on.
    #[track_caller]
    fn run(&self, command: &str) -> String {
        let is_on = self.0.lab.power().is_on("host1").unwrap_or(false);
        self.0.run(if is_on { "host1" } else { "host2" }, command)
    }

    /// Returns the host of a VM, and the other one.
    fn hosts(&self, vm: &str) -> [&'static str; 2] {
        if self.0.host_of("host1", vm) == "host1" { ["host1", "host2"] } else { ["host2", "host1"] }
    }

    /// Returns what follows `word` in the guest's complete lines.
    fn reports(&self, word: &str) -> Vec<String> {
        let serial = fs::read(self.0.lab.layout().guest_serial("win")).unwrap_or_default();
        let serial = String::from_utf8_lossy(&serial);
        let lines = serial.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        lines.filter_map(|line| Some(line.split_once(word)?.1.trim().to_owned())).collect()
    }

    fn last_stored(&self) -> u64 {
        self.reports("STORED n=").last().and_then(|count| count.parse().ok()).unwrap_or(0)
    }

    #[track_caller]
    fn counts_on(&self) {
        let count = self.last_stored();
        until("the guest counts on", || self.last_stored() > count + 1);
    }

    /// Waits for a boot, and returns the counts that it has found in the TPM and in the variable.
    #[track_caller]
    fn found(&self, boot: usize) -> [u64; 2] {
        until("the guest boots", || self.reports("FOUND ").len() >= boot);
        let all = self.reports("FOUND ");
        assert!(all.len() == boot && all[boot - 1].ends_with("secure=1"), "{all:?}");
        let mut counts = all[boot - 1].split([' ', '=']).filter_map(|word| word.parse::<u64>().ok());
        [(); 2].map(|()| counts.next().expect("a count"))
    }

    /// Asserts that a boot finds at least this count in both.
    #[track_caller]
    fn finds(&self, boot: usize, acknowledged: u64) {
        let found = self.found(boot);
        assert!(
            acknowledged > 0 && found.iter().all(|count| *count >= acknowledged),
            "{found:?} after {acknowledged}"
        );
    }

    fn leftovers(&self, host: &str) -> String {
        self.0.run(host, "find /run/libvirt -path '*/hafen*/*' -prune; pgrep -a 'swtp[m]'; true")
    }

    #[track_caller]
    fn shows(&self, words: &str) {
        until(words, || self.0.try_run("host1", "hafen status").contains(words));
    }
}

impl Drop for Windows {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let serial = self.reports("");
        println!("== guest\n{}", serial[serial.len().saturating_sub(20)..].join("\n"));
        for host in self.0.hosts().filter(|host| self.0.lab.power().is_on(host).unwrap_or(false)) {
            let logs =
                "tail /run/libvirt/hafen/*/log /run/libvirt/hafen/*/unsaved-* /var/log/libvirt/qemu/*.log";
            println!("== firmware on {host}\n{}", self.0.try_run(host, logs));
        }
    }
}

pub(crate) fn follows_a_migration_and_a_power_cut() -> Option<()> {
    let vm = Windows::started()?;
    vm.counts_on();
    let [source, target] = vm.hosts("win");
    vm.run(&format!("hafen vm migrate win {target} --once --wait"));
    assert_eq!(vm.hosts("win"), [target, source]);
    vm.counts_on();
    assert_eq!(vm.leftovers(source), "");

    vm.0.lab.power().off(target).expect("off");
    vm.finds(2, vm.last_stored());
    assert_eq!(vm.reports("NOSTORE "), Vec::<String>::new());
    Some(())
}

pub(crate) fn survives_faults_and_changes() -> Option<()> {
    let vm = Windows::started()?;
    let ([host, other], shared) = (vm.hosts("win"), vm.0.shared());

    // A migration that fails on the target changes nothing.
    vm.0.run(other, "chmod 000 /usr/share/OVMF");
    let output = vm.0.try_run(host, &format!("hafen vm migrate win {other} --once --wait"));
    assert!(!output.ends_with("exit 0") && vm.hosts("win")[0] == host, "{output}");
    vm.0.run(other, "chmod 755 /usr/share/OVMF && hafen crm resource cleanup win");
    vm.counts_on();

    // The guest gets no acknowledgement while the state cannot be saved.
    vm.run(&format!("mv {shared}/win-tpm.img {shared}/away"));
    until("a save fails", || {
        vm.0.try_run(host, "cat /run/libvirt/hafen/domain-win/unsaved-tpm").ends_with("exit 0")
    });
    let held = vm.last_stored();
    vm.shows("its TPM waits until its state can be saved");
    assert!(vm.last_stored() <= held + 1, "{held}");
    vm.run(&format!("mv {shared}/away {shared}/win-tpm.img"));
    vm.counts_on();

    // The VM runs on without its keeper, and its next start has all that was acknowledged.
    vm.0.signal(host, &["firmware-keeper"], Signal::KILL);
    vm.shows("its TPM has ended");
    vm.shows("hafen vm restart win");
    until("the variables have a keeper again", || !vm.0.processes(host, &["firmware-keeper"]).is_empty());
    let count = vm.last_stored();
    assert_eq!(vm.reports("FOUND ").len(), 1);
    vm.run("hafen vm rename win shop --restart --wait");
    vm.finds(2, count);
    vm.counts_on();

    vm.run("hafen vm stop shop --wait");
    let count = vm.last_stored();
    vm.0.expect_output("host1", "hafen vm clone shop copy", "gets a new TPM");
    // A clone loses the log of its serial port.
    let log = format!("<log file=\"{}\" append=\"on\"/>", vm.0.lab.layout().guest_serial("win").display());
    vm.run(&format!("hafen vm show copy | sed 's,</serial>,{log}&,' >/tmp/copy.xml && hafen vm edit copy --file /tmp/copy.xml"));
    vm.run("hafen vm start copy --wait");
    let [tpm, variable] = vm.found(3);
    assert!(tpm == 0 && variable >= count, "{tpm} and {variable} after {count}");
    vm.run("hafen vm delete copy --delete-disks");

    // A damaged state is never replaced by a new one.
    vm.run(&format!("for at in 2097252 3145828; do echo damage | dd of={shared}/win-tpm.img bs=1 seek=$at conv=notrunc; done"));
    let output = vm.0.try_run("host1", "hafen vm start shop --wait; hafen status");
    assert!(output.contains("both copies in it are damaged"), "{output}");
    vm.run("hafen vm delete shop --delete-disks");
    assert_eq!(vm.run(&format!("ls {shared} | grep -e uefi -e tpm; true")), "");
    assert_eq!([host, other].map(|host| vm.leftovers(host)), ["", ""]);
    Some(())
}

pub(crate) fn comes_back_from_a_backup() -> Option<()> {
    let vm = Windows::created("--stopped")?;
    // The guest has no agent. With a channel for one, a backup would wait for it until two minutes after the start.
    let edit = "sed '/<channel/,/<.channel>/d' >/tmp/win.xml";
    vm.run(&format!("hafen vm show win | {edit} && hafen vm edit win --file /tmp/win.xml"));
    vm.run("hafen vm start win --wait");
    let add = format!("hafen backup target add vault {}/repository --no-mount-check", vm.0.shared());
    vm.run(&format!("echo lab-backup-password >/tmp/password && {add} --password-file /tmp/password"));
    assert_eq!(vm.found(1), [0, 0]);
    until("the guest counts", || vm.last_stored() > 0);

    let before = vm.last_stored();
    vm.run("hafen backup run win --wait");
    // The guest stores a count before it reports it.
    let in_backup = before..=vm.last_stored() + 1;
    vm.counts_on();
    vm.run("hafen backup restore win --in-place --yes");
    let found = vm.found(2);
    assert!(found.iter().all(|count| in_backup.contains(count)), "{found:?} is not in {in_backup:?}");
    Some(())
}

pub(crate) fn keeps_what_is_written_during_a_migration() -> Option<()> {
    writes_during_a_migration(&Windows::started()?, 2);
    Some(())
}

pub(crate) fn keeps_what_is_written_to_its_own_nvram() -> Option<()> {
    let vm = Windows::started()?;
    let file = format!("{}/win_VARS.fd", vm.0.shared());
    vm.run("hafen vm stop win --wait");
    vm.run(&format!("cp /usr/share/OVMF/OVMF_VARS_4M.ms.fd {file} && chmod 666 {file}"));
    let edit = format!("sed 's,/run/libvirt/hafen/domain-win/variables.fd,{file},' >/tmp/win.xml");
    vm.run(&format!("hafen vm show win | {edit} && hafen vm edit win --file /tmp/win.xml"));
    vm.run("hafen vm start win --wait");
    assert_eq!(vm.found(2)[1], 0);
    writes_during_a_migration(&vm, 3);
    Some(())
}

/// Lets the guest count after QEMU has sent its flash, and checks what its next boot finds.
fn writes_during_a_migration(vm: &Windows, next_boot: usize) {
    let [source, target] = vm.hosts("win");
    // With these limits the migration cannot end. QEMU has sent the flash when its second round begins.
    let set = "hafen crm resource param win set";
    vm.run(&format!("{set} migration_downtime 1 && {set} migration_speed 10"));
    vm.run(&format!("hafen vm migrate win {target} --once --detach"));
    let later_round = "LC_ALL=C virsh domjobinfo win | awk '/^Iteration/ && $2 > 1' | grep . && virsh migrate-setspeed win 1";
    until("the flash is sent", || vm.0.try_run(source, later_round).ends_with("exit 0"));
    (0..4).for_each(|_| vm.counts_on());
    vm.0.run(source, "virsh migrate-setspeed win 1000 && virsh migrate-setmaxdowntime win 5000");
    until("the VM has arrived", || vm.0.try_run(target, "LC_ALL=C virsh domstate win").contains("running"));
    vm.counts_on();
    vm.run("hafen vm stop win --wait");
    let count = vm.last_stored();
    vm.run("hafen vm start win --wait");
    vm.finds(next_boot, count);
}

/// Gives a stopped VM without a TPM one of libvirt's, as an imported VM has. Returns the file for its state, which all hosts share.
fn give_emulated_tpm(fixture: &Fixture, vm: &str) -> String {
    let (top, shared) = ("/var/lib/libvirt/swtpm", fixture.shared());
    for host in fixture.hosts() {
        fixture.run(host, &format!("mkdir -p {shared}/swtpm {top} && mount --bind {shared}/swtpm {top}"));
    }
    let device = r#"<tpm model="tpm-crb"><backend type="emulator" version="2.0"/></tpm>"#;
    let edit =
        format!("sed 's,</devices>,{device}&,' >/tmp/{vm}.xml && hafen vm edit {vm} --file /tmp/{vm}.xml");
    fixture.expect_output("host1", &format!("hafen vm show {vm} | {edit}"), "moves by shutdown");
    let shown = fixture.run("host1", &format!("hafen vm show {vm}"));
    let mut uuid = shown.split_once("<uuid>").expect("a UUID").1.replace('-', "")[..32].to_owned();
    [20, 16, 12, 8].into_iter().for_each(|at| uuid.insert(at, '-'));
    fixture.run("host1", &format!("mkdir -p {top}/{uuid}/tpm2"));
    format!("{top}/{uuid}/tpm2/tpm2-00.permall")
}

pub(crate) fn is_added_removed_and_taken_over() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let shared = fixture.shared();
    let says = |command: &str, words: &str| fixture.expect_output("host1", command, words);
    fixture.run(
        "host1",
        &format!("hafen vm create old --kvm --memory 64 --stopped --disk 2M --folder {shared}"),
    );
    says("hafen vm tpm add old --wait", "Windows 11 needs UEFI");
    says("hafen vm show old", &format!("{shared}/old-tpm.img"));
    says("hafen vm tpm add old", "nothing to change");
    says("hafen vm tpm remove old --wait", &format!("stays in {shared}/old-tpm.img"));
    says("hafen vm tpm add old --dry-run", &format!("--state {shared}/old-tpm.img"));
    says(&format!("hafen vm tpm add old --state {shared}/old-tpm.img --dry-run"), "is empty, so");
    says("hafen vm delete old --delete-disks --dry-run | grep -A1 'files earlier'", "/old-tpm.img");

    // Neither a missing state nor a wrong file becomes a new TPM.
    let state = give_emulated_tpm(&fixture, "old");
    let check = || fixture.try_run("host1", "hafen check");
    assert!(check().contains("a power cut can lose the TPM state of old"), "{}", check());
    fixture.refuses("host1", "hafen vm tpm add old", 65, &["no host of old has the state of its TPM"]);
    fixture.run("host1", &format!("echo a letter >{state}"));
    let output = fixture.try_run("host1", "hafen vm tpm add old");
    assert!(
        output.contains("does not hold the unencrypted state") && !output.ends_with("exit 0"),
        "{output}"
    );

    fixture.run("host1", &format!("rm {state} && swtpm_setup --tpm2 --tpmstate $(dirname {state})"));
    says("hafen vm tpm add old --wait", "It migrates live from now on");
    says(
        &format!(
            "cmp -n $(stat -c %s {state}) {state} {shared}/old-tpm2.img && stat -c %s {shared}/old-tpm2.img"
        ),
        "4194304",
    );
    assert!(!check().contains("a power cut can lose the TPM state"), "{}", check());
    Some(())
}

pub(crate) fn a_start_needs_the_state_that_another_host_has() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let device = "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm></devices>";
    let config = fixture.define(1, |xml| xml.replace("</devices>", device));
    let folder = "/var/lib/libvirt/swtpm/5d2c0a3e-0000-4000-8000-000000000001/tpm2";
    fixture.run("host2", &format!("mkdir -p {folder} && echo state >{folder}/tpm2-00.permall"));
    let start = format!(
        "OCF_RESOURCE_INSTANCE=vm1 OCF_RESKEY_config={config} /usr/lib/ocf/resource.d/hafen/libvirt start"
    );
    fixture.refuses("host1", &start, 1, &["is on host2 and not here"]);
    fixture.run("host1", &format!("test ! -e {folder}"));
    Some(())
}

pub(crate) fn keeps_its_state_when_taken_over() -> Option<()> {
    let vm = Windows::started()?;
    let ([host, _], shared) = (vm.hosts("win"), vm.0.shared());
    vm.counts_on();
    let count = vm.last_stored();
    vm.0.run(host, &format!("cp /run/libvirt/hafen/domain-win/tpm/tpm2-00.permall {shared}/permall"));

    // A removal that has not taken effect is undone without a copy.
    vm.0.expect_output("host1", "hafen vm tpm remove win --wait", "from the next start");
    vm.0.refuses(
        "host1",
        &format!("hafen vm tpm add win --state {shared}/win-tpm.img"),
        65,
        &["must be off"],
    );
    vm.0.expect_output("host1", "hafen vm tpm add win --wait", "the one that win runs with");
    vm.counts_on();

    vm.run("hafen vm stop win --wait && hafen vm tpm remove win --wait");
    let state = give_emulated_tpm(&vm.0, "win");
    vm.run(&format!(
        "cp {shared}/permall {state} && hafen vm tpm add win --wait && hafen vm start win --wait"
    ));
    vm.finds(2, count);
    let [source, target] = vm.hosts("win");
    vm.run(&format!("hafen vm migrate win {target} --once --wait"));
    assert_eq!(vm.hosts("win"), [target, source]);
    until("the guest counts past the copy", || vm.last_stored() > count + 20);

    vm.run("hafen vm stop win --wait && hafen vm tpm remove win --wait");
    let count = vm.last_stored();
    vm.run(&format!(
        "hafen vm tpm add win --state {shared}/win-tpm2.img --wait && hafen vm start win --wait"
    ));
    vm.finds(3, count);
    Some(())
}

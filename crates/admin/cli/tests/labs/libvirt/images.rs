//! Tests `hafen image`, and the copies that VMs get of an image.

use hafen_operations::Cluster;
use hafen_operations::hypervisor::Origin;
use hafen_operations::images::{ImageSpec, ImageUpload};
use hafen_operations::tasks::{TaskState, Until};

use crate::fixture::{Fixture, TIMEOUT};

fn begin_upload(cluster: &mut Cluster, name: &str, bytes: usize) -> ImageUpload {
    let spec = ImageSpec {
        name: name.to_owned(),
        origin: Origin::Upload(bytes as u64),
        pool: None,
        folder: None,
        checksum: None,
    };
    let prepared = cluster.prepare_image(&spec).expect("a preview");
    cluster.begin_upload(&prepared).expect("a task")
}

/// Uploads the ISO `cd`, and cancels another upload halfway.
fn upload(fixture: &Fixture) {
    let mut cluster = Cluster::of_daemon(fixture.lab.client("host1", TIMEOUT).expect("a daemon"));
    let mut iso = vec![0; 2 << 20];
    iso[32_768..32_774].copy_from_slice(b"\x01CD001");
    for (name, wanted) in [("half", TaskState::Cancelled), ("cd", TaskState::Succeeded)] {
        let mut upload = begin_upload(&mut cluster, name, iso.len());
        upload.send(&mut cluster, 0, &iso[..1 << 20]).expect("sent");
        match wanted {
            TaskState::Cancelled => cluster.cancel_task(upload.task).expect("cancelled"),
            _ => upload.send(&mut cluster, 1 << 20, &iso[1 << 20..]).expect("sent"),
        }
        let task = cluster.wait_task(upload.task, Until::Ended, |_| {}).expect("it ends");
        assert_eq!(task.state, wanted, "{task:?}");
    }
}

pub(crate) fn from_add_to_remove() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, run) = (fixture.shared(), |command: &str| fixture.run("host2", command));
    let files = || run(&format!("ls -A {shared} | grep -e hafen-image -e part$ -e stage$; true"));
    run(&format!("hafen crm configure property vm-folder={shared} && hafen cibadmin -Q >/root/old.xml"));
    // Only host2 has the source, and only root may read it.
    run(
        "cd /root && umask 077 && head -c 3M /dev/urandom >disk && qemu-img convert -O vmdk disk disk.vmdk && gzip -1k disk.vmdk",
    );
    let wrong = format!("hafen image add base /root/disk.vmdk.gz --sha256 {}", "0".repeat(64));
    fixture.refuses("host2", &wrong, 65, &["has the SHA-256 checksum"]);
    run("qemu-img create -q -f qcow2 -b /root/disk -F raw /root/backed");
    fixture.refuses("host2", "hafen image add base /root/backed", 65, &["only the changes"]);
    assert_eq!(files(), "");
    run("cd /root && hafen image add base disk.vmdk.gz --sha256 \"$(sha256sum disk.vmdk.gz)\"");
    upload(&fixture);
    assert_eq!(files(), "hafen-image-base.img\nhafen-image-cd.img");

    fixture.refuses("host2", "hafen config undo --yes", 65, &["added or removed an image"]);
    run("hafen config load --force --yes /root/old.xml");
    fixture.run("host1", "hafen vm create web --kvm --stopped --memory 16 --disk 8M --image base --iso cd");
    run(&format!("cmp -n 3M /root/disk {shared}/web-disk1.img"));
    let list = run("hafen image list");
    assert!(
        list.contains("vmdk disk")
            && list.lines().any(|line| line.starts_with("cd ") && line.ends_with("web")),
        "{list}"
    );
    fixture.refuses("host1", "hafen image remove cd", 65, &["in use by web"]);
    run(&format!("qemu-img create -q -f qcow2 -b {shared}/hafen-image-cd.img -F raw {shared}/top.qcow2"));
    run(&format!("hafen vm cd set web --eject && hafen vm disk add web {shared}/top.qcow2"));
    fixture.refuses("host1", "hafen image remove cd", 65, &["in use by web, as a backing file"]);
    run("hafen vm delete web --delete-disks");
    fixture.refuses("host1", "hafen image remove cd", 65, &["--yes"]);
    run("hafen image remove cd --yes && hafen image remove base --yes");
    assert_eq!((files(), run("hafen image list --json")), (String::new(), "[]".to_owned()));

    // A host on which a pool is not mounted has a folder of its own there.
    let small = format!("mkdir -p {shared}/small && mount -t tmpfs -o size=2m tmpfs {shared}/small");
    run(&format!("{small} && hafen crm configure property vm-folder={shared}/small"));
    fixture.refuses("host2", "hafen image add base /root/disk.vmdk", 65, &["no other host shares"]);
    Some(())
}

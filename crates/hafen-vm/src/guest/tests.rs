use super::*;
use crate::{Recipe, keeping_tpm_state, parse_mib};

const DOMAIN: &str = "<domain type='kvm'><name>büro &amp; co</name><uuid>5D2C0A3E-0000-4000-8000-000000000001</uuid>
    <memory unit='GiB'>4</memory><currentMemory>2097152</currentMemory><vcpu current='2'>4</vcpu>
    <os firmware='efi'><type arch='x86_64' machine='q35'>hvm</type></os><cpu mode='host-passthrough'/><devices>
    <disk type='file'><source file='/srv/a.qcow2'/><target dev='vda'/></disk>
    <disk type='volume'><source pool='san' volume='b'/><target dev='vdb'/></disk>
    <disk type='file' device='cdrom'><source file='/root/c.iso'/><target dev='sda'/></disk>
    <interface type='network'><mac address='52:54:00:AA:00:01'/><source network='default'/></interface>
    <tpm><backend type='emulator'/></tpm><hostdev type='usb'/></devices></domain>";

const XL: &str = "# the book's guest\nname = 'vm1' # web\nmemory=512; vcpus = '2'\nbootloader = 'pygrub'\nkernel = '/boot/vmlinuz'\n\
    disk = [ 'phy:/dev/vg/root,xvda1,w', # root\n  \"tap:aio:/srv/b.img,ioemu:hdb,w!\", ',hdc:cdrom,r',\n\
    'format=qcow2, vdev=xvdd, target=/srv/a,b.qcow2' ]\nvif = ['mac=00:16:3E:00:00:01, bridge=xenbr0']\n";

fn guest(text: &str) -> Guest {
    Guest::parse(text).expect("a guest")
}

fn subjects(guest: &Guest) -> String {
    guest.needs.iter().map(Need::subject).collect::<Vec<_>>().join("; ")
}

#[test]
fn what_ties_a_domain_to_a_host_is_found() {
    let domain = guest(DOMAIN);
    assert_eq!(
        (domain.id().as_str(), domain.sizes),
        ("b_ro___co", Sizes { memory_mib: 2048, max_memory_mib: 4096, cpus: 2 })
    );
    for part in [
        "/srv/a.qcow2",
        "san/b",
        "ISO image /root/c.iso",
        "UEFI",
        "TPM",
        "network default",
        "usb device",
        "q35",
        "the CPU",
    ] {
        assert!(subjects(&domain).contains(part), "{part}: {}", subjects(&domain));
    }
    assert_eq!(keeping_tpm_state(&keeping_tpm_state(DOMAIN).expect("changed")), None);
}

#[test]
fn both_syntaxes_of_xl_are_read_and_changed_in_place() {
    let old = guest(XL);
    assert_eq!(
        subjects(&old),
        "the disk /dev/vg/root; the disk /srv/a,b.qcow2; the disk /srv/b.img; the bridge xenbr0; the CPU"
    );
    let sizes = Sizes { memory_mib: 600, max_memory_mib: 900, cpus: 3 };
    let new = old.resized(sizes).expect("resized");
    assert!(new.sizes == sizes && new.disks == old.disks && new.text.contains("# web"), "{}", new.text);
    let plugged = old
        .with_xl_disks(&["vdev=xvda1,target=/dev/vg/root".into(), "vdev=xvde,target=/e".into()])
        .expect("read");
    assert!(
        old.against(&plugged).is_some_and(|how| how.starts_with("lose the disk xvde (/e), get the disk hdb"))
    );
    assert!(
        plugged.text.contains("phy:/dev/vg/root") && plugged.text.contains("hdc:cdrom"),
        "{}",
        plugged.text
    );
}

#[test]
fn a_definition_is_the_same_however_it_was_saved_or_stored() {
    for text in [DOMAIN, XL] {
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let wide: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [windows.as_bytes(), &wide] {
            assert_eq!(Guest::read(bytes), Ok(guest(text)));
        }
        assert_eq!(Guest::unpack(&guest(text).packed()), Ok(guest(text)));
        for length in (0..text.len()).filter(|length| text.is_char_boundary(*length)) {
            assert!(Guest::parse(&text[..length]).is_err() || text == XL);
        }
    }
    assert_eq!(Guest::read(std::io::repeat(b'a')), Err(too_large()));
    let endless = Guest { text: " ".repeat(8 << 20), ..Guest::default() }.packed();
    assert!(Guest::unpack(&endless).is_err_and(|why| why.contains("larger than")));
}

#[test]
fn a_copy_has_nothing_in_common_with_its_original() {
    let recipe = Recipe {
        name: "web".into(),
        sizes: Sizes { memory_mib: 64, max_memory_mib: 128, cpus: 1 },
        iso: Some("/a \"b\" <c>.iso".into()),
        bridges: vec!["br0".into()],
        ..Recipe::default()
    };
    for hypervisor in [Hypervisor::Kvm, Hypervisor::Xl] {
        let old =
            recipe.guest(hypervisor, true, &[("/old".into(), "raw".into())], Identities(1)).expect("made");
        assert_eq!((old.sizes, Some(&old.disks[1].source)), (recipe.sizes, recipe.iso.as_ref()));
        let copy = |files: &[_]| old.cloned("new", files, Identities(1 << 20)).expect("copied");
        assert_eq!(copy(&[]).clash(&old, str::to_owned).as_deref(), Some("the disk /old"));
        assert_eq!(copy(&[("/old".into(), "/new".into())]).clash(&old, str::to_owned), None);
    }
}

#[test]
fn sizes_are_read_as_people_type_them() {
    for (text, mib) in [("512", 512), ("4G", 4096), (" 1.5 GiB", 1536), ("20gb", 20480), ("1T", 1 << 20)] {
        assert_eq!(parse_mib(text), Ok(mib));
    }
    for text in ["", "G", "-1G", "1,5G", "4X", "99999999999999999999G"] {
        assert!(parse_mib(text).is_err(), "{text}");
    }
}

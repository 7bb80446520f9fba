use super::*;
use crate::{Card, DefinitionSpec, DiskFormat, Drive, keeping_tpm_state};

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

fn vm(text: &str) -> VmDefinition {
    VmDefinition::parse(text).expect("a guest")
}

fn subjects(vm: &VmDefinition) -> String {
    vm.needs.iter().map(Requirement::subject).collect::<Vec<_>>().join("; ")
}

#[test]
fn a_listing_reads_the_same_sizes_as_the_whole_definition() {
    let fixed = DOMAIN.replace("<tpm>", "<memballoon model='none'/><tpm>");
    let full = DOMAIN.replace("<currentMemory>2097152</currentMemory>", "");
    let late =
        full.replace("<vcpu current='2'>4</vcpu>", "").replace("</devices>", "</devices><vcpu>3</vcpu>");
    let commented =
        full.replace("<vcpu", "<!-- <devices> --><vcpu").replace("</domain>", "<!-- end --></domain>");
    for text in [DOMAIN, &fixed, &full, &late, &commented, XL] {
        assert_eq!(Sizes::unpack(&pack(text)), Some(vm(text).sizes), "{text}");
    }
}

#[test]
fn what_ties_a_domain_to_a_host_is_found() {
    let domain = vm(DOMAIN);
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
fn only_a_xen_hvm_vm_below_its_maximum_needs_a_balloon_driver() {
    let xl = |kind: &str, maximum: u32| format!("name = 'a'\n{kind}\nmemory = 512\nmaxmem = {maximum}\n");
    for (text, needs) in [
        (xl("type = 'hvm'", 1024), true),
        (xl("builder = 'hvm'", 1024), true),
        (xl("type = 'hvm'", 512), false),
        (xl("type = 'pv'", 1024), false),
        (DOMAIN.replace("'kvm'", "'xen'"), true),
        (DOMAIN.replace("'kvm'", "'xen'").replace(">hvm<", ">xen<"), false),
        (DOMAIN.to_owned(), false),
    ] {
        assert_eq!(vm(&text).needs_balloon_driver(), needs, "{text}");
    }
}

#[test]
fn both_syntaxes_of_xl_are_read_and_changed_in_place() {
    let old = vm(XL);
    assert_eq!(
        subjects(&old),
        "the disk /dev/vg/root; the disk /srv/a,b.qcow2; the disk /srv/b.img; the image /srv/a,b.qcow2; the bridge xenbr0; the CPU"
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
            assert_eq!(VmDefinition::read(bytes), Ok(vm(text)));
        }
        assert_eq!(VmDefinition::unpack(&vm(text).packed()), Ok(vm(text)));
        assert_eq!(DomainId::unpack(&vm(text).packed()), Some(vm(text).into()));
        for length in (0..text.len()).filter(|length| text.is_char_boundary(*length)) {
            assert!(VmDefinition::parse(&text[..length]).is_err() || text == XL);
        }
    }
    assert_eq!(VmDefinition::read(std::io::repeat(b'a')), Err(too_large()));
    let endless = VmDefinition { text: " ".repeat(8 << 20), ..VmDefinition::default() }.packed();
    assert!(VmDefinition::unpack(&endless).is_err_and(|why| why.contains("larger than")));
}

#[test]
fn a_copy_has_nothing_in_common_with_its_original() {
    let recipe = DefinitionSpec {
        name: "web".into(),
        sizes: Sizes { memory_mib: 64, max_memory_mib: 128, cpus: 1 },
        iso: Some("/a \"b\" <c>.iso".into()),
        cards: vec![Card::on("br0")],
        ..DefinitionSpec::default()
    };
    for hypervisor in [Hypervisor::Kvm, Hypervisor::Xl] {
        let old = recipe
            .definition(hypervisor, true, &[Drive::disk("/old", DiskFormat::Raw)], IdentitySeed(1))
            .expect("made");
        assert_eq!((old.sizes, Some(&old.disks[1].source)), (recipe.sizes, recipe.iso.as_ref()));
        let copy = |files: &[_]| old.cloned("new", files, IdentitySeed(1 << 20)).expect("copied");
        assert_eq!(copy(&[]).clash(&old, |_, _| false).as_deref(), Some("the disk /old"));
        assert_eq!(copy(&[("/old".into(), "/new".into())]).clash(&old, |_, _| false), None);
    }
}

#[test]
fn a_copy_on_a_volume_is_a_block_device_without_the_data_file_of_its_original() {
    let data = "<dataStore type='file'><source file='/data'/></dataStore>";
    let old = domain_with(
        "",
        &format!("<disk type='file'><source file='/old'>{data}</source><target dev='vda'/></disk>"),
    );
    let text =
        old.cloned("new", &[("/old".into(), "/dev/vg/new".into())], IdentitySeed(1)).expect("copied").text;
    assert!(text.contains(r#"<disk type="block">"#) && text.contains(r#"dev="/dev/vg/new""#), "{text}");
    assert!(!text.contains("/old") && !text.contains("/data"), "{text}");
}

#[test]
fn disks_that_xl_attaches_or_detaches_are_followed_and_edits_are_kept() {
    let running =
        |names: &str| Vec::from_iter(names.chars().map(|name| format!("vdev=xvd{name},target=/{name}")));
    // An edit has removed c and added d.
    let edited = VmDefinition::parse("name='a'\ndisk=['phy:/a,xvda,w', 'phy:/b,xvdb,w', 'phy:/d,xvdd,w']")
        .expect("read");
    let follow = |names| {
        edited
            .following_xl(&running(names), &crate::Hardware::of_xl(&running("abc")))
            .expect("read")
            .definition
    };
    assert_eq!(follow("abc"), edited);
    let followed = follow("ace");
    assert_eq!(String::from_iter(followed.disks.iter().map(|disk| disk.source.as_str())), "/a/d/e");
    assert!(followed.text.contains("phy:/a,xvda,w"), "{}", followed.text);
}

#[test]
fn a_new_vm_can_report_a_panic_and_discards_only_on_thin_disks() {
    for discards in [false, true] {
        let sizes = Sizes { memory_mib: 64, max_memory_mib: 64, cpus: 1 };
        let recipe = DefinitionSpec { name: "web".into(), sizes, discards, ..DefinitionSpec::default() };
        let made =
            recipe.definition(Hypervisor::Kvm, true, &[Drive::disk("/a", DiskFormat::Raw)], IdentitySeed(1));
        let text = made.expect("made").text;
        assert!(text.contains("<panic ") && text.contains("<rng "), "{text}");
        assert_eq!(text.contains("unmap"), discards, "{text}");
    }
}

fn domain_with(top: &str, devices: &str) -> VmDefinition {
    vm(&format!(
        "<domain type='kvm'><name>a</name><memory unit='MiB'>64</memory>{top}<devices>{devices}</devices></domain>"
    ))
}

/// Describes everything that a VM needs from its host.
fn ties(vm: &VmDefinition) -> String {
    let unchecked = vm.unchecked.iter().map(|what| format!("unchecked {what}"));
    let immovable = vm.immovable.iter().map(|why| format!("immovable: {why}"));
    vm.needs.iter().map(Requirement::subject).chain(unchecked).chain(immovable).collect::<Vec<_>>().join("; ")
}

#[test]
fn each_reference_of_a_domain_to_its_host_is_a_need_or_named() {
    for (top, tie) in [
        ("<os firmware='efi'><loader secure='yes'/></os>", "UEFI firmware with Secure Boot"),
        ("<os><acpi><table type='slic'>/etc/slic</table></acpi></os>", "the file /etc/slic"),
        (
            "<memoryBacking><hugepages><page size='1' unit='G'/></hugepages></memoryBacking>",
            "huge pages of 1048576 KiB",
        ),
        ("<vcpu cpuset='1-9,^12'>1</vcpu>", "CPU 9,"),
        ("<cputune><emulatorpin cpuset='40'/></cputune>", "CPU 40,"),
        ("<numatune><memory nodeset='0,3'/></numatune>", "NUMA node 3"),
        ("<blkiotune><device><path>/dev/sdq</path></device></blkiotune>", "the file /dev/sdq"),
        ("<cpu mode='host-model'><feature policy='require' name='invtsc'/></cpu>", "immovable: its clock"),
        ("<qemu:commandline xmlns:qemu='q'/>", "unchecked <qemu:commandline>"),
        ("<os><nvram><source protocol='nbd' name='a'/></nvram></os>", "immovable: its UEFI"),
    ] {
        assert!(ties(&domain_with(top, "")).contains(tie), "{top}: {}", ties(&domain_with(top, "")));
    }
    for (device, tie) in [
        ("<emulator>/opt/qemu</emulator>", "the file /opt/qemu"),
        (
            "<graphics type='spice'><listen type='address' address='10.0.0.1'/></graphics>",
            "the address 10.0.0.1",
        ),
        ("<serial type='file'><source path='/var/log/vms/a'/></serial>", "the folder /var/log/vms"),
        ("<channel type='unix'><source mode='connect' path='/run/x'/></channel>", "the file /run/x"),
        ("<interface type='bridge'><filterref filter='f'/></interface>", "network filter f"),
        (
            "<interface type='vhostuser'><source path='/run/ovs/a' mode='server'/></interface>",
            "the folder /run/ovs",
        ),
        ("<rng model='virtio'><backend model='random'>/dev/hwrng</backend></rng>", "the file /dev/hwrng"),
        ("<memory model='nvdimm'><source><path>/srv/pmem</path></source></memory>", "the disk /srv/pmem"),
        (
            "<tpm><backend type='emulator'><encryption secret='s'/></backend></tpm>",
            "secret s; the program swtpm; swtpm",
        ),
        ("<disk type='network'><source protocol='rbd' name='p/a'/></disk>", "unchecked the disk rbd:///p/a"),
        (
            "<disk><driver type='vmdk'/><source file='/a'/></disk>",
            "immovable: it has an image in the format vmdk",
        ),
        ("<video><model><acceleration accel3d='yes'/></model></video>", "immovable: it has 3D"),
        ("<shmem name='s'/>", "immovable: it shares memory"),
        ("<novelty/>", "unchecked <novelty>"),
    ] {
        assert!(ties(&domain_with("", device)).contains(tie), "{device}: {}", ties(&domain_with("", device)));
    }
    let generated = "<graphics type='vnc' port='5900' autoport='yes' listen='127.0.0.1'/><shmem role='master'/><sound/>\
        <serial type='pty'><source path='/dev/pts/3'/></serial><interface type='user'><target dev='vnet3'/></interface>\
        <channel type='unix'><source mode='bind' path='/run/libvirt/qemu/channel/1-a/x'/></channel>";
    let running = domain_with("<resource><partition>/machine</partition></resource>", generated);
    assert_eq!((ties(&running), running.claims.len()), (String::new(), 0));
}

#[test]
fn a_vm_with_any_cpu_model_keeps_its_vendor_only_while_it_runs() {
    for model in ["Westmere", "qemu64"] {
        let vm = domain_with(&format!("<cpu mode='custom' check='full'><model>{model}</model></cpu>"), "");
        assert!(vm.needs.contains(&Requirement::CpuVendor), "{model}");
    }
    assert!(Requirement::CpuVendor.is_for_migration());
}

#[test]
fn a_vm_of_xl_needs_what_xl_would_use() {
    let ties_of = |line: &str| ties(&vm(&format!("name = 'a'\n{line}")));
    for (line, tie) in [
        ("vif = [ '' ]", "xl's default bridge"),
        ("vif = [ 'script=vif-openvswitch,bridge=ovs.30' ]", "the bridge ovs;"),
        ("vif = [ 'script=vif-own' ]", "the file /etc/xen/scripts/vif-own"),
        ("disk = [ 'phy:vg0/a,xvda,w' ]", "the disk /dev/vg0/a"),
        ("cpus = '2-17,nodes:1'", "CPU 17, which the VM is pinned to,; NUMA node 1"),
        ("vfb = [ 'vnclisten=10.0.0.1:3' ]", "the address 10.0.0.1"),
        ("p9 = [ 'tag=t,path=/srv/t' ]", "immovable: it mounts"),
        ("pool = 'fast'", "unchecked the CPU pool fast"),
    ] {
        assert!(ties_of(line).contains(tie), "{line}: {}", ties_of(line));
    }
    assert_eq!(
        ties_of("builder = 'hvm'\nkernel = '/usr/lib/xen/boot/hvmloader'"),
        "the CPU; hardware virtualization"
    );
}

#[test]
fn two_vms_share_no_network_disk_and_nothing_that_a_host_has_once() {
    let rbd = |name: &str, hosts: &[&str]| {
        let hosts: String = hosts.iter().map(|host| format!("<host name='{host}'/>")).collect();
        domain_with(
            "",
            &format!("<disk type='network'><source protocol='rbd' name='{name}'>{hosts}</source></disk>"),
        )
    };
    let clashes = |one: VmDefinition, other: VmDefinition| one.clash(&other, |_, _| false).is_some();
    assert!(
        clashes(rbd("rbd/a", &["m1", "m2"]), rbd("a", &["M2", "m3"]))
            && clashes(rbd("p/a", &["m1"]), rbd("p/a", &[]))
    );
    assert!(
        !clashes(rbd("p/a", &["m1"]), rbd("p/a", &["m2"]))
            && !clashes(rbd("p/a", &["m1"]), rbd("p/b", &["m1"]))
    );
    for device in [
        "<graphics type='vnc' port='5911' autoport='no'/>",
        "<serial type='tcp'><source mode='bind' host='0.0.0.0' service='4555'/></serial>",
        "<interface type='bridge'><target dev='tap-a'/></interface>",
        "<channel type='unix'><source mode='bind' path='/run/a'/></channel>",
        "<vsock><cid auto='no' address='3'/></vsock>",
    ] {
        assert!(clashes(domain_with("", device), domain_with("", device)), "{device}");
    }
}

#[test]
fn only_qcow_images_have_a_header() {
    let vm = VmDefinition::parse(
        "name='a'\nmemory=64\ndisk=['tap:qcow:/a,xvda,w', 'tap:qcow2:/b,xvdb,w', 'file:/c,xvdc,w']",
    );
    let needs = vm.expect("a guest").needs;
    assert_eq!(
        ["/a", "/b", "/c"].map(|path| needs.contains(&Requirement::Qcow(path.to_owned()))),
        [true, true, false]
    );
}

#[test]
fn a_packed_file_is_not_unpacked_past_the_limit() {
    let mut packed = hafen_cib::text::Packing::Gzip.pack(" ".repeat(1 << 20)).unwrap();
    // Reading to its end would find it damaged.
    packed.truncate(packed.len() - 4);
    assert!(VmDefinition::read(&packed[..]).unwrap_err().contains("larger than 64 KiB"));
}

#[test]
fn a_stored_definition_is_unpacked_only_once() {
    let text = "name='a'\nmemory=64\n";
    assert!(VmDefinition::unpack(&hafen_vm_config::pack(text)).is_ok());
    // The same text, compressed twice with gzip.
    let twice = "H4sIAAAAAAACA5Pv5mAAASbm095nfLeG-oc8P-V79qz-qi2mxg-ZGGbtOMsqDJQGAKf7M9wnAAAA";
    assert!(VmDefinition::read(hafen_vm_config::unpack(twice).unwrap()).is_ok(), "a file may be compressed");
    assert!(VmDefinition::unpack(twice).is_err_and(|why| why.contains("is damaged")));
}

fn emulated(inside: &str) -> VmDefinition {
    vm(&format!("<domain type='qemu'><name>a</name><memory>65536</memory>{inside}</domain>"))
}

#[test]
fn a_difference_names_a_renamed_disk_and_a_cd() {
    let with = |device: &str, target: &str| {
        emulated(&format!(
            "<devices><disk device='{device}'><source file='/a'/><target dev='{target}'/></disk></devices>"
        ))
    };
    assert_eq!(
        with("disk", "sdb").against(&with("disk", "vda")).as_deref(),
        Some("have the disk vda (/a) as sdb")
    );
    let how = emulated("<devices/>").against(&with("cdrom", "sda"));
    assert!(how.as_ref().is_some_and(|how| how.starts_with("lose the CD in sda (/a)")), "{how:?}");
}

#[test]
fn an_emulated_cpu_does_not_depend_on_the_host() {
    assert!(emulated("<cpu mode='custom' check='none'><model>EPYC</model></cpu>").unchecked.is_empty());
}

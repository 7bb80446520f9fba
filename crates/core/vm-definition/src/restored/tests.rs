use super::*;

fn domain(os: &str, sections: &str, devices: &str) -> VmDefinition {
    VmDefinition::parse(&format!(
        "<domain type='kvm' xmlns:qemu='urn:q'><name>web</name><uuid>00000000-0000-0000-0000-000000000001</uuid>
         <memory>65536</memory><os><type>hvm</type>{os}</os>{sections}<devices>
         <disk type='block' device='disk'><driver name='qemu' type='qcow2'/><source dev='/dev/old/top'/>
         <backingStore type='file'><source file='/old/base'/></backingStore><target dev='vda'/></disk>
         <interface type='bridge'><mac address='52:54:00:00:00:01'/><source bridge='br0.v10'/></interface>
         {devices}</devices></domain>"
    ))
    .expect("a domain")
}

fn plan() -> RestorePlan {
    let disks = ["vda", "xvda"].map(|name| (name.to_owned(), ("/new/a.img".to_owned(), DiskFormat::Raw)));
    let bridges = vec![("br0".to_owned(), "lan".to_owned())];
    RestorePlan { disks: disks.into(), bridges, ..RestorePlan::default() }
}

const HOST_DEVICES: [&str; 9] = [
    "<disk type='file'><source file='/old/other'/><target dev='vdb'/></disk>",
    "<disk type='file' device='cdrom'><source file='/old/secret'/><target dev='sda'/></disk>",
    "<filesystem><source dir='/old'/></filesystem>",
    "<serial type='file'><source path='/old/serial'/><log file='/old/log'/></serial>",
    "<channel type='unix'><source mode='connect' path='/old/socket'/></channel>",
    "<interface type='ethernet'><script path='/old/script'/></interface>",
    "<lease><target path='/old/lease'/></lease>",
    "<tpm><backend type='external'><source path='/old/tpm'/></backend></tpm>",
    "<memory model='nvdimm'><source><path>/old/nvdimm</path></source></memory>",
];

#[test]
fn a_restored_vm_has_only_its_new_disks() {
    let sections = "<qemu:commandline><qemu:arg value='/old/argument'/></qemu:commandline>
        <metadata><h:any xmlns:h='urn:hafen:later:1' unused='/old/layer'/></metadata>";
    let restored = domain("<nvram>/old/vars</nvram>", sections, &HOST_DEVICES.concat()).restored(&plan());
    let RestoredDefinition { definition, left_out, untrusted } = restored.expect("restored");
    assert!(!definition.text.contains("/old") && untrusted.is_empty(), "{}", definition.text);
    assert_eq!(definition.disks, [Disk::raw("vda", "/new/a.img")]);
    assert_eq!(left_out.len(), 9, "{left_out:?}");
    assert!(definition.needs.contains(&Requirement::Bridge("lan.v10".to_owned())));
    assert_eq!(definition.macs, ["52:54:00:00:00:01"]);
}

#[test]
fn a_file_of_the_host_needs_trust() {
    for path in ["/boot/kernel", "etc/shadow", "/usr/share/OVMF/../../../etc/shadow"] {
        let vm = domain(&format!("<kernel>{path}</kernel>"), "", "<emulator>/usr/bin/kvm</emulator>");
        let untrusted = |plan| vm.restored(&plan).expect("restored").untrusted;
        assert_eq!(untrusted(plan()), [path.to_owned()].into());
        assert!(untrusted(RestorePlan { readable: [path.to_owned()].into(), ..plan() }).is_empty());
        assert!(untrusted(RestorePlan { is_trusted: true, ..plan() }).is_empty());
    }
}

#[test]
fn devices_stay_in_place_or_with_trust_but_no_written_disk_does() {
    let shared = "<disk type='file'><source file='/old/shared'/><target dev='vdc'/><shareable/></disk>";
    let vm = domain("", "", &[HOST_DEVICES[0], HOST_DEVICES[2], shared].concat());
    let kept = |plan| {
        let text = vm.restored(&plan).expect("restored").definition.text;
        ["/old/other", "<filesystem", "/old/shared"].map(|part| text.contains(part))
    };
    assert_eq!(kept(RestorePlan { replaced: Some(vm.clone()), ..plan() }), [false, true, true]);
    assert_eq!(kept(RestorePlan { is_trusted: true, ..plan() }), [false, true, false]);
}

#[test]
fn a_test_vm_shares_nothing_with_its_original() {
    let os = "<loader type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader><nvram>/old/vars</nvram>";
    let devices = "<tpm><backend type='emulator'/></tpm><vsock/><graphics type='vnc' port='5901'/>";
    let vm = domain(os, "<memoryBacking><hugepages/></memoryBacking>", devices);
    let [variables, tpm] = ["/new/uefi", "/new/tpm"].map(|path| Some(path.to_owned()));
    let plan =
        RestorePlan { firmware: FirmwareState { variables, tpm, ..FirmwareState::default() }, ..plan() };
    let test = vm.restored(&plan).and_then(|one| one.definition.isolated("test", IdentitySeed(7)));
    let test = test.expect("isolated");
    assert_eq!(test.firmware_state, plan.firmware);
    assert!(test.macs.is_empty() && test.claims.is_empty() && test.huge_pages_mib() == 0);
    assert!(test.clash(&vm, |_, _| false).is_none());
    assert!(
        ["interface", "vsock", "web", "/old"].iter().all(|part| !test.text.contains(part)),
        "{}",
        test.text
    );
}

#[test]
fn xl_gets_new_disks_and_reports_the_rest() {
    let text = "name = 'web'\nbootloader = 'pygrub'\nvif = [ 'mac=00:16:3e:00:00:01, bridge=br0' ]\n\
        disk = [ 'phy:/dev/old/a,xvda,w' ]\ndisk += [ '/old/b,raw,xvdb,w' ]\n";
    let restore =
        |more: &str| VmDefinition::parse(&format!("{text}{more}")).and_then(|vm| vm.restored(&plan()));
    let plain = restore("").expect("restored");
    assert_eq!(plain.definition.disks, [Disk::raw("xvda", "/new/a.img")]);
    assert!(plain.untrusted.is_empty() && plain.left_out.len() == 1);
    assert!(plain.definition.needs.contains(&Requirement::Bridge("lan".to_owned())));
    for more in
        ["serial = 'file:/etc/x'", "pci = [ '01:00.0' ]", "bootloader = 'sh'", "device_model_args = [ '-x' ]"]
    {
        assert_eq!(restore(more).expect("restored").untrusted.len(), 1, "{more}");
    }
}

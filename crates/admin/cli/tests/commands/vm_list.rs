//! Measures the client's share of `hafen vm list`, against a fake daemon. Part of `./dev bench list`.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixListener;
use std::process::Command;
use std::time::{Duration, Instant};

use hafen_api::{Numbered, Reply, Request, ResourceReport, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_vm_config::DEFINITION;
use hafen_vm_definition::VmDefinition;

const VMS: usize = 1_000;

/// Returns the daemon's replies for VMs whose definitions have about 3 KiB.
fn replies() -> [Reply; 2] {
    let (mut cib, mut status) = (Cib::new(), StatusReport::default());
    let controller = |index| {
        format!(
            "<controller type='pci' index='{index}' model='pcie-root-port'><model name='pcie-root-port'/><target chassis='{index}'/>\
             <address type='pci' domain='0x0000' bus='0x00' slot='0x02' function='0x{index}'/></controller>"
        )
    };
    let devices: String = (1..=14).map(controller).collect();
    for number in 0..VMS {
        let xml = format!(
            "<domain type='kvm'><name>vm{number}</name><memory unit='MiB'>4096</memory><vcpu>2</vcpu><os><type>hvm</type></os>\
             <devices>{devices}</devices></domain>"
        );
        let vm = VmDefinition::parse(&xml).expect("a definition");
        vm.add_to(
            &mut cib,
            &[(DEFINITION, &vm.packed()), ("allow-migrate", "true"), ("on-guest-shutdown", "stay-off")],
        );
        status.resources.push(ResourceReport {
            id: vm.name,
            state: ResourceState::Running,
            hosts: vec![format!("host{}", number % 32)],
            since_ms: Some(1_000_000),
            ..ResourceReport::default()
        });
    }
    [Reply::Xml { xml: cib.to_xml() }, Reply::Status(Box::new(status))]
}

#[test]
fn full_figures_of_listing_a_thousand_vms() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("daemon.sock");
    let listener = UnixListener::bind(&socket).expect("bound");
    // Encoded once, because the test's build is slow at it, and that is not the client's share.
    let [cib, status] = replies().map(|reply| serde_json::to_string(&reply).expect("JSON"));
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            for line in BufReader::new(&stream).lines().map_while(Result::ok) {
                let Numbered { number, body } =
                    serde_json::from_str::<Numbered<Request>>(&line).expect("a request");
                let body = if matches!(body, Request::Cib { .. }) { &cib } else { &status };
                let reply = format!("{{\"number\":{number},\"body\":{body}}}\n");
                (&stream).write_all(reply.as_bytes()).expect("sent");
            }
        }
    });
    let program = std::env::var("HAFEN_PROGRAM").unwrap_or_else(|_| env!("CARGO_BIN_EXE_hafen").to_owned());
    let run = |_| {
        let began = Instant::now();
        let output = Command::new(&program)
            .args(["vm", "list"])
            .env("HAFEN_SOCKET", &socket)
            .output()
            .expect("it runs");
        let took = began.elapsed();
        assert_eq!(String::from_utf8_lossy(&output.stdout).matches(" 4096 MiB ").count(), VMS);
        took
    };
    let mut times: Vec<Duration> = (0..9).map(run).collect();
    times.sort();
    println!("hafen vm list, {VMS} VMs: median {:.0?}, {:.0?} to {:.0?}", times[4], times[0], times[8]);
}

//! The coordinator refuses a definition with an old chain of layers, whichever request brings it.

use hafen_api::{Edit, Reply, Request};
use hafen_vm_config::chain_guard::NAMESPACE;
use hafen_vm_config::{DEFINITION, pack};

use crate::world::World;
use crate::{EMPTY, all_synchronised, settled};

fn definition(generation: u64, disk: &str) -> String {
    pack(&format!(
        "<domain type='kvm'><name>web</name><uuid>ab</uuid><metadata><hafen:chain xmlns:hafen='{NAMESPACE}' generation='{generation}'/>
        </metadata><devices><disk><source file='{disk}'/><target dev='vda'/></disk></devices></domain>"
    ))
}

fn load(generation: u64, disk: &str) -> Edit {
    let resources = format!(
        r#"<resources><primitive id="web" class="ocf" provider="test" type="vm"><meta_attributes id="m">
        <nvpair id="d" name="{DEFINITION}" value="{}"/></meta_attributes></primitive></resources>"#,
        definition(generation, disk)
    );
    Edit::ReplaceAll { xml: EMPTY.replace("<resources/>", &resources) }
}

/// Sends the edits at once, each as a request, and returns which of them were accepted.
fn accepted<const N: usize>(world: &mut World, edits: [Edit; N]) -> [bool; N] {
    let change = |edit| Request::Change {
        edits: vec![edit],
        without_quorum: false,
        origin: "a test".into(),
        written: None,
    };
    let requests = edits.map(|edit| world.ask(2, change(edit)));
    world.until("answers", |world| requests.iter().all(|request| world.replies.contains_key(request)));
    requests.map(|request| match &world.replies[&request] {
        Reply::Done { .. } => true,
        Reply::Failed(failure) if failure.message.contains("web") => false,
        other => panic!("{other:?}"),
    })
}

#[test]
fn no_request_brings_an_old_chain_back() {
    let mut world = World::new(3, EMPTY);
    world.until("a cluster", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, 1));
    let all = [load(1, "/a"), load(2, "/b"), load(1, "/a"), load(2, "/a"), load(2, "/b")];
    assert_eq!(accepted(&mut world, all), [true, true, false, false, true]);
    let without_definition = Edit::Delete { id: "d".into(), missing_ok: false };
    assert_eq!(accepted(&mut world, [without_definition]), [false]);

    // The second empty configuration lacks the record of the removal, which must stay.
    let empty = || Edit::ReplaceAll { xml: EMPTY.into() };
    assert_eq!(accepted(&mut world, [empty(), empty(), load(1, "/a")]), [true, true, false]);
    assert_eq!(accepted(&mut world, [load(2, "/b"), load(1, "/a")]), [true, false]);
    assert!(!world.node(2).replica().cib().to_xml().contains("hafen-removed"));
}

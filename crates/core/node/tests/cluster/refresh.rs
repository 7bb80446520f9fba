//! Refreshing resources, which probes them again.

use hafen_api::Request;

use crate::world::World;
use crate::{VMS, running_on, settled};

/// A promotable clone as for DRBD, and a group that runs where it is promoted.
const STORAGE: &str = r#"<clone id="storage"><meta_attributes id="storage-m">
<nvpair id="storage-p" name="promotable" value="true"/><nvpair id="storage-n" name="notify" value="true"/></meta_attributes>
<primitive id="disk" class="ocf" provider="test" type="disk"/></clone>
<group id="share"><primitive id="files" class="ocf" provider="test" type="files"/>
<primitive id="address" class="ocf" provider="test" type="address"/></group></resources><constraints>
<rsc_location id="where" rsc="storage" role="Promoted" node="host2" score="100"/>
<rsc_colocation id="with" rsc="share" with-rsc="storage" with-rsc-role="Promoted" score="INFINITY"/>
<rsc_order id="then" first="storage" first-action="promote" then="share" then-action="start"/></constraints>"#;

#[test]
fn a_refresh_stops_nothing_that_runs() {
    let mut world = World::new(3, &VMS.replace("</resources><constraints/>", STORAGE));
    world.until("all run", |world| settled(world, 1) && running_on(world, "address") == [2]);
    world.ran.clear();
    // Slow probes leave time for a wrong plan to stop the dependent resources.
    world.agents.takes_ms = Some(2_000);
    for resource in ["disk", "files", "disk:0"] {
        let refresh = Request::Cleanup { resource: resource.to_string(), host: None, failures: None };
        world.ask(1, refresh);
    }
    world.pass(60_000);
    assert!(settled(&world, 1), "{}", world.story());
    let touched: Vec<_> = world.ran.iter().filter(|(_, task, _)| task != "monitor").collect();
    assert!(touched.is_empty(), "{touched:?}\n{}", world.story());
    let probed = |resource: &str| world.ran.iter().filter(|(_, _, name)| name == resource).count();
    assert!(probed("disk") >= 3 && probed("files") >= 3, "{:?}", world.ran);
}

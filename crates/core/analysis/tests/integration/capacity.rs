//! Whether VMs still fit after hosts are lost, and the moves that balance the hosts' load.

use hafen_analysis::balance::balance;
use hafen_analysis::capacity::{Capacity, broken_by};
use hafen_cib::Cib;
use hafen_fix::{Fix, Hint};

const NOW: u64 = 1_700_000_000;

/// Returns a CIB with the hosts a, b and c, each with 8 GiB and 8 CPUs. A VM is given as its name, GiB, CPUs and current host.
fn cluster(strategy: &str, vms: &[(&str, u32, u32, &str)], constraints: &str) -> Cib {
    let sizes = |id: &str, gib: u32, cpus: u32| {
        let mib = gib * 1024;
        format!(
            "<utilization id='{id}-u'><nvpair id='{id}-m' name='hv_memory' value='{mib}'/><nvpair id='{id}-c' name='cpu' value='{cpus}'/></utilization>"
        )
    };
    let (mut nodes, mut resources, mut status) = (String::new(), String::new(), String::new());
    let agent = "class='ocf' provider='hafen' type='libvirt'";
    for (name, gib, cpus, _) in vms {
        resources += &format!("<primitive id='{name}' {agent}>{}</primitive>", sizes(name, *gib, *cpus));
    }
    for host in ["a", "b", "c"] {
        nodes += &format!("<node id='{host}' uname='{host}'>{}</node>", sizes(host, 8, 8));
        let history = vms.iter().map(|(name, _, _, place)| {
            let (task, rc) = if *place == host { ("start", 0) } else { ("monitor", 7) };
            format!(
                "<lrm_resource id='{name}' {agent}><lrm_rsc_op id='{name}_last_0' operation_key='{name}_{task}_0' operation='{task}' call-id='1' \
                 rc-code='{rc}' op-status='0' interval='0' transition-key='1:1:{rc}:x' op-digest='f2317cad3d54cec5d7d7aa7d0bf35cf8'/></lrm_resource>"
            )
        });
        status += &format!(
            "<node_state id='{host}' uname='{host}' in_ccm='1' crmd='1' join='member' expected='member'><lrm id='{host}'>\
             <lrm_resources>{}</lrm_resources></lrm></node_state>",
            history.collect::<String>()
        );
    }
    let mut cib = Cib::parse(&format!(
        "<cib crm_feature_set='3.20.1' validate-with='pacemaker-4.0' epoch='1' num_updates='0' admin_epoch='0' have-quorum='1'><configuration>\
         <crm_config/><nodes>{nodes}</nodes><resources>{resources}</resources><constraints>{constraints}</constraints><rsc_defaults>\
         <meta_attributes id='d'><nvpair id='d1' name='allow-migrate' value='true'/><nvpair id='d2' name='resource-stickiness' value='1'/>\
         </meta_attributes></rsc_defaults></configuration><status>{status}</status></cib>"
    ))
    .expect("a CIB");
    for (name, value) in
        [("stonith-enabled", "false"), ("placement-strategy", strategy), ("capacity-policy", "warn")]
    {
        cib.set_property(name, value);
    }
    cib
}

fn problems(cib: &Cib, hosts_lost: usize) -> Vec<String> {
    let capacity = Capacity::of(cib, NOW);
    let describe = |lost: &Vec<String>| {
        Some(format!(
            "{}: {}",
            capacity.shortfall(lost)?,
            Vec::from_iter(capacity.advice(lost).into_iter().map(|hint| hint.text)).join("; ")
        ))
    };
    capacity.cases(hosts_lost).expect("few").iter().filter_map(describe).collect()
}

const ROOMY: [(&str, u32, u32, &str); 3] = [("web", 4, 1, "a"), ("db", 4, 1, "b"), ("mail", 2, 1, "c")];

#[test]
fn one_host_may_fail_and_two_may_not() {
    let cib = cluster("balanced", &ROOMY, "");
    assert_eq!(problems(&cib, 1), [""; 0]);
    assert_eq!(problems(&cib, 2).len(), 3);
}

#[test]
fn room_that_is_spread_over_two_hosts_does_not_count() {
    let cib = cluster("balanced", &[("big", 6, 1, "a"), ("db", 4, 1, "b"), ("mail", 5, 1, "c")], "");
    let first = &problems(&cib, 1)[0];
    assert!(
        first.starts_with("without a, ")
            && first.contains("would not run: It would help to add 2048 MiB of memory to b"),
        "{first}"
    );
}

#[test]
fn cpus_and_constraints_count() {
    let cpus = cluster("balanced", &[("web", 1, 5, "a"), ("db", 1, 5, "b"), ("mail", 1, 5, "c")], "");
    assert!(problems(&cpus, 1)[0].contains("2 virtual CPUs"), "{:?}", problems(&cpus, 1));
    let bans = ["b", "c"]
        .map(|host| format!("<rsc_location id='off-{host}' rsc='web' node='{host}' score='-INFINITY'/>"));
    let found = problems(&cluster("balanced", &ROOMY, &bans.concat()), 1);
    assert!(
        matches!(&found[..], [only] if only.starts_with("without a, web would not run") && only.contains("off-b")),
        "{found:?}"
    );
    let found = problems(&cluster("default", &ROOMY, &bans.concat()), 1);
    assert!(found[0].contains("off-b") && !found[0].contains("placement-strategy"), "{found:?}");
}

#[test]
fn an_overloaded_host_is_reported_if_the_cluster_ignores_sizes() {
    let found =
        problems(&cluster("default", &[("web", 6, 1, "a"), ("db", 6, 1, "b"), ("mail", 1, 1, "c")], ""), 1);
    assert!(
        found[0].contains("b would lack 4096 MiB") && found[0].contains("placement-strategy=balanced"),
        "{found:?}"
    );
}

#[test]
fn placing_by_size_is_not_suggested_where_it_would_not_help() {
    let vms = [("web", 1, 5, "a"), ("db", 1, 5, "b"), ("mail", 1, 5, "c")];
    let lost = ["a".to_owned(), "c".to_owned()];
    let apart = "<rsc_colocation id='apart' rsc='web' with-rsc='db' score='-INFINITY'/>";
    let advice = Capacity::of(&cluster("default", &vms, apart), NOW).advice(&lost);
    let remedies: Vec<_> = advice.iter().filter_map(|hint| hint.remedy.clone()).collect();
    assert_eq!(remedies, [Fix::Edit { id: "apart".into() }], "{advice:?}");
    let advice = Capacity::of(&cluster("default", &vms, ""), NOW).advice(&lost);
    assert_eq!(advice, [Hint::from("It would help to add 7 virtual CPUs to b")]);
}

#[test]
fn only_a_change_for_the_worse_breaks_the_promise() {
    let with = |gib| cluster("balanced", &[("web", gib, 1, "a"), ("db", 5, 1, "b"), ("mail", 4, 1, "c")], "");
    assert!(broken_by(&with(3), &with(6), NOW).is_some());
    assert_eq!((broken_by(&with(2), &with(3), NOW), broken_by(&with(7), &with(6), NOW)), (None, None));
}

#[test]
fn balance_evens_hosts_out_with_what_may_move() {
    let crowded = [("web", 2, 1, "a"), ("db", 2, 1, "a"), ("mail", 2, 1, "a")];
    let pin = "<rsc_location id='pin' rsc='web' node='a' score='100'/>";
    let found = balance(&cluster("balanced", &crowded, pin), NOW, |_| true);
    let moves: Vec<_> = found.moves.iter().map(|one| (one.resource.as_str(), one.to.as_str())).collect();
    assert_eq!(moves, [("db", "b"), ("mail", "c")]);
    assert_eq!(found.moves[0].reason, "a goes from 75 % of its memory to 50 %, b from 0 % to 25 %");
    let refused = balance(&cluster("balanced", &crowded, ""), NOW, |_| false);
    assert_eq!((refused.moves.len(), refused.immovable.len()), (0, 3));
    assert_eq!(balance(&cluster("balanced", &ROOMY, ""), NOW, |_| true).moves, []);
}

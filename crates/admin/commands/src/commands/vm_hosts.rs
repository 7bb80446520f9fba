//! `hafen vm hosts`: previews the move of a VM to each host.

use hafen_operations::{
    Cluster, Failure, MoveEffects, MoveMethod, MoveOptions, MovePreview, StrandedResources,
};
use serde_json::{Value, json};

use super::table::Column::Left;
use super::table::widest;
use super::text::wrapped;

/// Largest cluster for which the hosts are checked and a host failure after each move is simulated. That takes a forecast for
/// each pair of hosts.
const HOSTS_MAXIMUM: usize = 8;

/// A candidate host with the preview of a move to it.
struct Candidate {
    host: String,
    move_preview: MovePreview,
    /// Resources that a host failure would leave without a host after the move, but not before it.
    stranded: Vec<StrandedResources>,
}

pub(super) fn show(cluster: &mut Cluster, vm: &str, json: bool) -> anyhow::Result<()> {
    let candidates = candidates(cluster, vm)?;
    if json {
        let candidates: Vec<Value> = candidates.iter().map(to_json).collect();
        outln!("{}", serde_json::to_string_pretty(&candidates)?);
        return Ok(());
    }
    let width = widest(candidates.iter().map(|candidate| &candidate.host));
    for candidate in &candidates {
        out!("{}", text(vm, candidate, width));
    }
    Ok(())
}

fn candidates(cluster: &mut Cluster, vm: &str) -> anyhow::Result<Vec<Candidate>> {
    let destinations = cluster.destinations(vm)?;
    let is_small = destinations.len() <= HOSTS_MAXIMUM;
    let known = if is_small { cluster.stranded()? } else { Vec::new() };
    let mut candidates = Vec::new();
    for found in destinations {
        let host = found.host;
        let move_preview = match (found.runs_here, found.obstacles.is_empty()) {
            (true, _) => MovePreview::Here,
            (false, false) => MovePreview::No(found.obstacles),
            (false, true) => cluster.preview_move(vm, &host)?,
        };
        let move_preview = match move_preview {
            MovePreview::Here => MovePreview::Here,
            other if is_small => with_host_checks(cluster, vm, &host, other)?,
            other => other,
        };
        let mut stranded = Vec::new();
        if is_small && matches!(move_preview, MovePreview::Yes(_)) {
            let moved = cluster.forecast(|draft| {
                draft.move_to(vm, &host, &MoveOptions::default())?;
                draft.stranded()
            });
            stranded = moved?.0;
            stranded.retain(|one| !known.contains(one));
        }
        candidates.push(Candidate { host, move_preview, stranded });
    }
    Ok(candidates)
}

/// Adds the result of the host checks that `hafen vm migrate` would run to a preview.
fn with_host_checks(
    cluster: &mut Cluster,
    vm: &str,
    host: &str,
    move_preview: MovePreview,
) -> Result<MovePreview, Failure> {
    let why = match cluster.check_move(vm, host) {
        Err(why @ (Failure::Machine(_) | Failure::Objected(_))) => {
            why.to_string().split_whitespace().collect::<Vec<_>>().join(" ")
        }
        other => return other.map(|()| move_preview),
    };
    let known = if let MovePreview::No(known) = move_preview { known } else { Vec::new() };
    Ok(MovePreview::No([known, vec![why]].concat()))
}

/// Returns the effects of the move on resources other than `vm`.
fn others<'a>(vm: &'a str, outcome: &'a MoveEffects) -> impl Iterator<Item = String> + 'a {
    let consequences = outcome.preview.consequences.iter().filter(move |one| one.subject != vm);
    let idle = outcome.preview.idle.iter().map(ToString::to_string);
    consequences.map(ToString::to_string).chain(idle)
}

fn text(vm: &str, candidate: &Candidate, width: usize) -> String {
    let head = format!("{}  ", Left(width).pad(&candidate.host));
    let line = |text: &str| wrapped(&head, text);
    let more = |text: &str| wrapped(&" ".repeat(width + 4), text);
    let outcome = match &candidate.move_preview {
        MovePreview::Here => return line("runs here"),
        MovePreview::No(why) => return line(&format!("no: {}", why.join(" "))),
        MovePreview::Yes(outcome) => outcome,
    };
    let mut text = line(&match &outcome.way {
        MoveMethod::Live => "yes, live".to_owned(),
        MoveMethod::Restart => "yes, with a restart".to_owned(),
        MoveMethod::Start => "yes: it does not run now, and would start there".to_owned(),
        MoveMethod::AfterFencing(lost) => format!("yes, once {lost} is fenced or known to be off"),
    });
    if !outcome.leaves.is_empty() {
        text += &more(&format!("It would go back once the move is cleared: {}", outcome.leaves.join(" ")));
    }
    outcome.preview.warnings.iter().for_each(|warning| text += &more(&format!("Warning: {warning}")));
    others(vm, outcome).for_each(|other| text += &more(&format!("Also: {other}")));
    for StrandedResources { host, resources } in &candidate.stranded {
        text += &more(&format!("If {host} fails then, no host is left for {}.", resources.join(", ")));
    }
    text
}

fn to_json(candidate: &Candidate) -> Value {
    let (answer, why, outcome) = match &candidate.move_preview {
        MovePreview::Here => ("here", Vec::new(), None),
        MovePreview::No(why) => ("no", why.clone(), None),
        MovePreview::Yes(outcome) => ("yes", outcome.leaves.clone(), Some(outcome)),
    };
    let also: Vec<String> = outcome.iter().flat_map(|outcome| others("", outcome)).collect();
    let stranded =
        candidate.stranded.iter().map(|one| json!({ "lost": one.host, "resources": one.resources }));
    json!({
        "host": candidate.host,
        "answer": answer,
        "live": outcome.map(|outcome| outcome.way == MoveMethod::Live),
        "reasons": why,
        "consequences": also,
        "stranded": stranded.collect::<Vec<Value>>(),
    })
}

#[cfg(test)]
mod tests {
    use hafen_analysis::Preview;

    use super::*;

    #[test]
    fn each_host_has_its_answer() {
        let yes = |is_live: bool, leaves: &[&str]| {
            let leaves = leaves.iter().map(|text| (*text).to_owned()).collect();
            MovePreview::Yes(Box::new(MoveEffects {
                way: if is_live { MoveMethod::Live } else { MoveMethod::Restart },
                leaves,
                preview: Preview::default(),
            }))
        };
        let candidate = |move_preview| Candidate {
            host: "host2".to_owned(),
            move_preview,
            stranded: vec![StrandedResources { host: "host1".into(), resources: vec!["build".into()] }],
        };
        assert_eq!(text("vm1", &candidate(MovePreview::Here), 6), "host2   runs here\n");
        assert_eq!(
            text("vm1", &candidate(MovePreview::No(vec!["it is full".into()])), 6),
            "host2   no: it is full\n"
        );
        assert_eq!(
            text("vm1", &candidate(yes(false, &["host1 is preferred."])), 5),
            "host2  yes, with a restart\n         It would go back once the move is cleared: host1 is preferred.\n         If host1 \
             fails then, no host is left for build.\n"
        );
        assert_eq!(to_json(&candidate(yes(true, &[])))["live"], true);
    }
}

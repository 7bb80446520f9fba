//! `hafen explain`: why a resource runs where it runs, or why it does not run.

use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_analysis::explain::{
    Contribution, Counterfactual, Explanation, HostScore, PrimitiveExplanation, explain,
};
use hafen_cib::Cib;
use hafen_scheduler::{ScoreChange, score};
use serde_json::{Value, json};

use crate::arguments::{ConnectionOptions, ExplainArguments};
use crate::exit::WrongInput;
use crate::{target, trial};

use super::config::read;

pub(super) fn run(arguments: &ExplainArguments, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let clock = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let file = arguments.file.clone().or_else(|| arguments.at.is_none().then(trial::file).flatten());
    let (source, date) = match (file, arguments.at) {
        (Some(file), _) => (read(&file)?, None),
        (None, Some(number)) => (past(number, connection)?, None),
        (None, None) => (target::connect(connection)?.cib(true)?, Some(clock)),
    };
    let mut cib = Cib::parse(&source).map_err(|error| WrongInput(error.to_string()))?;
    hafen_cib::upgrade::upgrade(&mut cib);
    let recorded = cib.root().attribute("execution-date").and_then(|date| date.parse().ok());
    let now = date.or(recorded).unwrap_or(clock);
    let mut explanation = explain(&cib, now, &arguments.resource, arguments.host.as_deref())
        .map_err(|unknown| WrongInput(unknown.to_string()))?;
    // Only the present has a date of its own, and a status.
    if date.is_some()
        && let Ok(status) = target::connect(connection)?.brief_status()
    {
        hafen_operations::explain_faults(&mut explanation, &status);
    }
    if arguments.json {
        outln!("{}", serde_json::to_string_pretty(&to_json(&explanation, arguments.at, now))?);
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(number) = arguments.at {
        let moment = i64::try_from(now).ok().and_then(|now| jiff::Timestamp::from_second(now).ok());
        outln!("Transition {number}, {}:", moment.map_or_else(String::new, |moment| moment.to_string()));
    }
    out!("{}", explanation.to_text());
    Ok(ExitCode::SUCCESS)
}

/// Fetches the saved input of a transition from all daemons that the command addresses. Only the host that planned it has
/// the input. Each host numbers its own transitions, so the newest input with this number wins.
fn past(number: u64, connection: &ConnectionOptions) -> anyhow::Result<String> {
    let mut found = None;
    let mut refusal = None;
    for mut client in target::connect_all(connection)? {
        match client.transition_input(number) {
            Ok(xml) => found = found.max(Some((execution_date(&xml), xml))),
            Err(error) => refusal = Some(error),
        }
    }
    match (found, refusal) {
        (Some((_, xml)), _) => Ok(xml),
        (None, Some(error)) => Err(error.into()),
        (None, None) => Err(WrongInput("no daemon answers".to_owned()).into()),
    }
}

fn execution_date(xml: &str) -> Option<u64> {
    Cib::parse(xml).ok()?.root().attribute("execution-date")?.parse().ok()
}

fn to_json(explanation: &Explanation, at: Option<u64>, now: u64) -> Value {
    json!({
        "resource": explanation.resource, "host": explanation.host, "transition": at, "date": now,
        "notes": explanation.notes, "parts": explanation.parts.iter().map(part).collect::<Vec<_>>(),
        "parts_omitted": explanation.parts_omitted,
        "counterfactuals": explanation.counterfactuals.iter().map(counterfactual).collect::<Vec<_>>(),
        "runs": explanation.runs, "complete": explanation.complete,
    })
}

fn part(part: &PrimitiveExplanation) -> Value {
    json!({
        "resource": part.resource, "running_on": part.running_on, "role": part.role,
        "planned_on": part.planned_on, "planned_role": part.planned_role, "headline": part.headline,
        "because": part.because, "hosts": part.hosts.iter().map(standing).collect::<Vec<_>>(),
    })
}

fn standing(standing: &HostScore) -> Value {
    let steps = |steps: &[Contribution]| steps.iter().map(contribution).collect::<Vec<_>>();
    json!({
        "host": standing.host, "runs_here": standing.runs_here, "chosen": standing.chosen,
        "unavailable": standing.unavailable, "score": standing.score.map(score::text),
        "contributions": steps(&standing.contributions), "promotion": standing.promotion.map(score::text),
        "promotion_contributions": steps(&standing.promotion_contributions),
    })
}

fn contribution(step: &Contribution) -> Value {
    let (change, value) = match step.change {
        ScoreChange::Add(value) => ("add", value),
        ScoreChange::Set(value) => ("set", value),
    };
    json!({
        "change": change, "value": score::text(value), "after": score::text(step.after),
        "source": step.source, "rule": step.rule, "reason": step.reason,
    })
}

fn counterfactual(found: &Counterfactual) -> Value {
    json!({
        "if": found.condition, "then": found.outcome, "hosts": found.hosts, "side_effects": found.side_effects,
    })
}

//! `start`, `stop`, `manage` and similar commands. Each sets one meta attribute, at the place where it takes effect.

use hafen_cib::Element;
use hafen_cib::values::parse_boolean;
use hafen_cib::views::NO_RULES;
use hafen_operations::Switch;
use hafen_terminal::guard;
use hafen_validation::tags;

use super::shell::{Outcome, Shell};

pub(super) fn start(shell: &mut Shell, words: &[String]) -> Outcome {
    switch(shell, words, Switch::Start)
}

pub(super) fn stop(shell: &mut Shell, words: &[String]) -> Outcome {
    switch(shell, words, Switch::Stop)
}

pub(super) fn promote(shell: &mut Shell, words: &[String]) -> Outcome {
    switch_role(shell, words, Switch::Promote)
}

pub(super) fn demote(shell: &mut Shell, words: &[String]) -> Outcome {
    switch_role(shell, words, Switch::Demote)
}

pub(super) fn manage(shell: &mut Shell, words: &[String]) -> Outcome {
    switch(shell, words, Switch::Manage)
}

pub(super) fn unmanage(shell: &mut Shell, words: &[String]) -> Outcome {
    switch(shell, words, Switch::Unmanage)
}

pub(super) fn maintenance(shell: &mut Shell, words: &[String]) -> Outcome {
    let (ids, switched) = match words {
        [id, word] if word == "off" => (std::slice::from_ref(id), Switch::EndMaintenance),
        [id, word] if word == "on" => (std::slice::from_ref(id), Switch::Maintain),
        [_] => (words, Switch::Maintain),
        _ => return shell.fail("it is `maintenance ID [on | off]`"),
    };
    switch(shell, ids, switched)
}

/// Sets the role of the named resources. Only promotable clones and bundles have one.
fn switch_role(shell: &Shell, words: &[String], switched: Switch) -> Outcome {
    let cib = shell.read(false)?;
    let is_promotable = |id: &str| {
        let resource = cib.resource(id)?;
        let configured = resource.configured_meta("promotable", NO_RULES).and_then(parse_boolean);
        let is_old = |element: Element<'_>| element.name() == "master";
        let element = resource.element();
        let within = element.parent().is_some_and(is_old);
        let counts = |part: Element<'_>| {
            part.attribute("promoted-max").or(part.attribute("masters")).is_some_and(|count| count != "0")
        };
        let in_bundle = [Some(element), element.parent()]
            .into_iter()
            .flatten()
            .any(|one| one.name() == "bundle" && one.children().any(counts));
        Some(configured.unwrap_or(false) || is_old(element) || within || in_bundle)
    };
    let ids = tags::expand(&cib, words.iter().map(String::as_str));
    if let Some(other) = ids.iter().find(|id| is_promotable(id) == Some(false)) {
        let text = format!("{other} cannot be promoted: it is no clone with `meta promotable=true`");
        return shell.fail(&text);
    }
    switch(shell, words, switched)
}

/// Applies a switch to the named resources, all or none.
fn switch(shell: &Shell, words: &[String], switched: Switch) -> Outcome {
    if words.is_empty() {
        return shell.fail("it needs the id of a resource");
    }
    let cib = shell.read(false)?;
    // An instance number is dropped: all instances of a clone are switched together.
    let ids = tags::expand(&cib, words.iter().map(|id| id.split(':').next().unwrap_or(id)));
    if let Some(unknown) = ids.iter().find(|id| cib.resource(id).is_none()) {
        return shell.fail(&format!("there is no resource {unknown}: nothing was changed"));
    }
    let _acting = guard::acting_on(ids.iter().copied(), shell.settings.force);
    let made = shell.source()?.cluster("crm_resource").switch(&ids, switched);
    let kept = made.map_err(|failure| shell.report_failure(&failure.into()))?;
    kept.iter().for_each(|kept| eprintln!("note: {kept}"));
    Ok(())
}

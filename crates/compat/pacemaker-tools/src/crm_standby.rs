//! `crm_standby`: shows and changes a host's standby attribute, through `crm_attribute`.

use std::process::ExitCode;

use hafen_cib::PairIds;
use hafen_operations::Scope;

use super::crm_attribute::{self, AttributeAction, AttributeSelector};
use super::options::{CommandSpec, Operand, OptionSpec, ParsedArgs, flag, old, valued};
use super::output::{self, CrmExit, Failed, Printed};
use super::source::Source;

const OPTIONS: &[OptionSpec] = &[
    flag('G', "query", "Show whether the host is in standby (nothing else given: this)"),
    valued('v', "update", "VALUE", "on or off"),
    flag('D', "delete", "Forget what was set"),
    valued('N', "node", "NODE", "The host; without it this one"),
    valued('l', "lifetime", "LIFETIME", "forever, or reboot: until the host leaves the cluster"),
    valued('i', "id", "ID", "Only the attribute with this id"),
    flag('q', "quiet", "Only the value"),
    old('Q', "quiet-old", Operand::None),
    old('U', "uname", Operand::Required("NODE")),
    old('v', "attr-value", Operand::Required("VALUE")),
    old('i', "attr-id", Operand::Required("ID")),
    old('G', "get-value", Operand::None),
    old('D', "delete-attr", Operand::None),
];

const SPEC: CommandSpec = CommandSpec {
    name: "crm_standby",
    about: "Shows and changes whether a host may run resources",
    options: OPTIONS,
    examples: "Examples:\n  crm_standby -N host1 -v on\n  crm_standby -N host1 -G -q\n  crm_standby -N host1 -D",
};

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run_as(&SPEC, CrmExit::Error, words, act)
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    let source = &mut Source::open().map_err(Failed::of_crm_attribute)?;
    let wanted = |scope| AttributeSelector {
        host: given.value(&['N', 'U']),
        ids: PairIds { set: None, pair: given.value(&['i']) },
        quiet: given.has('q') || given.has('Q'),
        ..AttributeSelector::new(scope, "standby")
    };
    let mut perform = |wanted: &AttributeSelector<'_>, action| {
        crm_attribute::perform(wanted, action, source).map_err(Failed::of_crm_attribute)
    };
    let scope =
        given.value(&['l']).map(crm_attribute::scope_named).transpose().map_err(Failed::of_crm_attribute)?;
    match (given.last(&['G', 'v', 'D']), scope) {
        (Some('v'), scope) => {
            let value = given.value(&['v']).unwrap_or_default();
            perform(&wanted(scope.unwrap_or(Scope::Host)), AttributeAction::Set(value))
        }
        // Delete the permanent attribute first, then the transient one.
        (Some('D'), None) => {
            let mut printed = perform(&wanted(Scope::Host), AttributeAction::Delete)?;
            printed.append(perform(&wanted(Scope::Transient), AttributeAction::Delete)?);
            Ok(printed)
        }
        (Some('D'), Some(scope)) => perform(&wanted(scope), AttributeAction::Delete),
        (_, Some(scope)) => perform(&wanted(scope), AttributeAction::Show),
        (_, None) => match perform(&wanted(Scope::Host), AttributeAction::Show) {
            Err(failed) if crm_attribute::is_unset(&failed) => perform(
                &AttributeSelector { default: Some("off"), ..wanted(Scope::Transient) },
                AttributeAction::Show,
            ),
            outcome => outcome,
        },
    }
}

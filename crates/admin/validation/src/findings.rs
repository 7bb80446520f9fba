//! Checks a change before it is committed. Only new problems are reported, so existing ones do not block it.

mod agents;
mod constraints;
pub(crate) mod values;
pub(crate) mod vms;

use std::collections::BTreeSet;

use hafen_cib::options::{self, OPERATION_OPTIONS, OptionInfo, RESOURCE_OPTIONS};
use hafen_cib::{Cib, Element, checks};

use crate::verify;

/// The findings for a change, one line each. A missing agent takes several lines.
#[derive(Debug, Default)]
pub struct Findings {
    /// Violations of the schema. They count as errors, but are printed without a severity.
    pub schema_violations: Vec<String>,
    /// Settings that cannot work. Committing them needs force.
    pub errors: Vec<String>,
    /// Settings that may be unintended.
    pub warnings: Vec<String>,
}

impl Findings {
    /// Checks a change against the configuration's rules and the agents' metadata.
    pub fn of(before: &Cib, after: &Cib) -> Self {
        Self::with_force_hint(before, after, "commit with force")
    }

    /// Like [`Self::of`], with the front end's own words for how to override an error.
    pub(crate) fn with_force_hint(before: &Cib, after: &Cib, force_hint: &str) -> Self {
        let mut found = Self::of_verification(before, after);
        found.errors.extend(vms::new_duplicates(before, after));
        found.errors.extend(constraints::errors(before, after));
        agents::check(before, after, force_hint, &mut found);
        // New findings about names, values and references are only warnings.
        let text = |finding: &checks::Finding| format!("{}; {}", finding.problem, finding.hint);
        let known: BTreeSet<String> = checks::check_writing(before).iter().map(text).collect();
        let mut new = checks::check_writing(after);
        new.retain(|finding| !known.contains(&text(finding)));
        found.warnings.extend(new.iter().map(text));
        let pairs = new
            .iter()
            .filter_map(|finding| after.document().by_id(&finding.id))
            .filter(|element| element.name() == "nvpair");
        found.meta_attributes(before, after, pairs.filter_map(|pair| pair.attribute("name")).collect());
        found.misspelt_operations(before, after);
        let unreadable = |cib: &Cib| Self {
            errors: values::errors(cib),
            warnings: values::warnings(cib),
            ..Self::default()
        };
        found.extend_with_new(unreadable(after), &unreadable(before));
        found.warnings.extend(constraints::warnings(before, after));
        found.warnings.extend(vms::harm(before, after));
        found
    }

    /// Returns the errors of `crm_verify` that a change adds.
    fn of_verification(before: &Cib, after: &Cib) -> Self {
        let mut found = Self::default();
        found.extend_with_new(verify::errors(after), &verify::errors(before));
        found
    }

    /// Returns the schema violations and the other errors.
    pub fn all_errors(&self) -> impl Iterator<Item = &String> {
        self.schema_violations.iter().chain(&self.errors)
    }

    /// Returns all findings as they are printed, errors first.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let errors = self.errors.iter().map(|text| format!("error: {text}"));
        let warnings = self.warnings.iter().map(|text| format!("warning: {text}"));
        self.schema_violations.iter().cloned().chain(errors).chain(warnings).collect()
    }

    /// Adds the findings that are not in `known`.
    fn extend_with_new(&mut self, found: Self, known: &Self) {
        self.schema_violations.extend(
            found.schema_violations.into_iter().filter(|line| !known.schema_violations.contains(line)),
        );
        self.errors.extend(found.errors.into_iter().filter(|line| !known.errors.contains(line)));
        self.warnings.extend(found.warnings.into_iter().filter(|line| !known.warnings.contains(line)));
    }

    /// Warns of new meta attributes that nothing reads, in resources, operations and defaults.
    /// `warned` holds the names that have a warning already.
    fn meta_attributes<'a>(&mut self, before: &Cib, after: &'a Cib, mut warned: BTreeSet<&'a str>) {
        let known: BTreeSet<(&str, &str)> = meta_names(before).map(|(id, name, _)| (id, name)).collect();
        for (id, name, options) in meta_names(after).filter(|(id, name, _)| !known.contains(&(id, name))) {
            // Skip names that have a warning already, such as deprecated ones with their replacements.
            let is_reported = !warned.insert(name);
            if options::find(options, name).is_some()
                || is_reported
                || [
                    hafen_vm_config::DEFINITION,
                    hafen_vm_config::STOPPED_BY_GUEST,
                    hafen_vm_config::VM_TEMPLATE,
                    hafen_operations::OLD_STORAGE,
                    hafen_operations::apply_vm::DISK_SIZES,
                    hafen_operations::STOPPED_UNTIL_BOOT,
                ]
                .contains(&name)
            {
                continue;
            }
            if let Some(today) = hafen_crm_language::renamed_meta(name) {
                self.warnings.push(format!("{id}: `{name}` is called `{today}` today"));
                continue;
            }
            let near = hafen_crm_language::nearest(name, options.iter().map(|option| option.name));
            let hint = near.map_or_else(String::new, |near| format!(": did you mean `{near}`?"));
            self.warnings.push(format!("{id}: nothing reads the meta attribute `{name}`{hint}"));
        }
    }

    /// Warns of new operation parameters that resemble an option. An unknown option, even a mistyped one, goes to the agent as a
    /// parameter.
    fn misspelt_operations(&mut self, before: &Cib, after: &Cib) {
        let known: BTreeSet<(&str, &str)> = operation_parameters(before).collect();
        for (id, name) in operation_parameters(after).filter(|one| !known.contains(one)) {
            if let Some(near) =
                hafen_crm_language::nearest(name, OPERATION_OPTIONS.iter().map(|option| option.name))
            {
                self.warnings
                    .push(format!("{id}: `{name}` goes to the agent as a parameter: did you mean `{near}`?"));
            }
        }
    }
}

/// Returns the errors of `crm_verify` that a change adds.
pub fn new_errors(before: &Cib, after: &Cib) -> Vec<String> {
    Findings::of_verification(before, after).lines()
}

/// Returns the operation's ID and the parameter's name for each instance attribute of an operation.
fn operation_parameters(cib: &Cib) -> impl Iterator<Item = (&str, &str)> {
    let all = cib.configuration().into_iter().flat_map(|configuration| configuration.descendants());
    all.filter(|element| element.name() == "op").flat_map(|operation| {
        let sets = operation.children_named("instance_attributes");
        let names =
            sets.flat_map(|set| set.children_named("nvpair")).filter_map(|pair| pair.attribute("name"));
        names.map(move |name| (operation.id().unwrap_or_default(), name))
    })
}

/// Returns the owner's ID, the name and the owner's valid options for each meta attribute.
fn meta_names(cib: &Cib) -> impl Iterator<Item = (&str, &str, &'static [OptionInfo])> {
    let all = cib.configuration().into_iter().flat_map(|configuration| configuration.descendants());
    // Alerts have different meta attributes.
    let is_meant = |set: &Element<'_>| {
        set.name() == "meta_attributes"
            && !set.parent().is_some_and(|owner| matches!(owner.name(), "alert" | "recipient"))
    };
    let sets = all.filter(is_meant);
    sets.flat_map(|set| {
        let owner = set.parent();
        let options = match owner.map(Element::name) {
            Some("op" | "op_defaults") => OPERATION_OPTIONS,
            _ => RESOURCE_OPTIONS,
        };
        let id = owner.and_then(Element::id).or(set.id()).unwrap_or_default();
        let names = set.children_named("nvpair").filter_map(|pair| pair.attribute("name"));
        names.map(move |name| (id, name, options))
    })
}

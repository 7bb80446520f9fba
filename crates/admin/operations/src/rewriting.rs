//! Shows objects of the configuration as text for an editor, and replaces them with the edited text. Secrets stay in the cluster.

use std::collections::BTreeSet;

use hafen_cib::{Cib, Element};
use hafen_crm_language::{Diagnostic, Filter, Mode, RewriteError, Statement};

use crate::Failure;

/// Placeholder for a hidden value. In an edited text, it means that the value is unchanged.
const HIDDEN: &str = "******";
/// Placeholder for a secret that the editor has not kept.
const DROPPED: &str = "??????";
/// The name of the text in error messages.
const SOURCE: &str = "text";
const PCS: &str = "These are commands of pcs, and this is the crm language. Write
  primitive NAME AGENT params ...    for pcs resource create
  primitive NAME stonith:AGENT ...   for pcs stonith create
  colocation ID inf: A B             for pcs constraint colocation add A with B
  order ID Mandatory: A B            for pcs constraint order A then B
  location ID A 100: HOST            for pcs constraint location A prefers HOST=100
  property NAME=VALUE                for pcs property set";

fn pairs(cib: &Cib) -> impl Iterator<Item = Element<'_>> {
    cib.configuration().into_iter().flat_map(Element::descendants).filter(|one| one.name() == "nvpair")
}

/// Makes a filter hide secrets, and the packed definitions of VMs and of the site.
#[must_use]
pub fn hiding(filter: Filter, cib: &Cib, is_secret: fn(&str) -> bool) -> Filter {
    let names = pairs(cib).filter_map(|pair| pair.attribute("name"));
    let names = names.filter(|name| {
        is_secret(name) || [hafen_vm_config::DEFINITION, hafen_site_config::PROPERTY].contains(name)
    });
    names.collect::<BTreeSet<_>>().into_iter().fold(filter, Filter::hiding)
}

fn mistakes(all: &[Diagnostic], text: &str) -> Failure {
    Failure::Mistakes(
        all.iter().map(|one| one.render(SOURCE, text)).collect::<String>().trim_end().to_owned(),
    )
}

/// The name under which a statement's object is listed.
fn name_of(statement: &Statement) -> &str {
    statement.id().unwrap_or(statement.word.word)
}

fn is_options(statement: &Statement) -> bool {
    matches!(statement.word.word, "property" | "rsc_defaults" | "op_defaults")
}

/// Summarizes what a text adds, changes, deletes and sets.
pub(crate) fn words(replaces: &[String], text: &str) -> String {
    let statements = hafen_crm_language::parse(&hafen_crm_language::plain_text(text)).unwrap_or_default();
    let name = |one: &Statement| match one.word.word {
        "monitor" => format!("a monitor to {}", name_of(one)),
        _ => name_of(one).to_owned(),
    };
    let named: Vec<String> = statements.iter().map(name).collect();
    let (changed, mut new): (Vec<_>, Vec<_>) = named.iter().partition(|id| replaces.contains(id));
    let options =
        statements.iter().filter(|one| is_options(one) && !replaces.iter().any(|id| id == name_of(one)));
    new.retain(|id| options.clone().all(|one| name_of(one) != *id));
    let options = options.flat_map(|one| &one.draft.children);
    let options: Vec<String> =
        options.filter_map(|pair| Some(format!("{}={}", pair.get("name")?, pair.get("value")?))).collect();
    let gone = replaces.iter().filter(|id| !named.contains(id)).collect();
    let parts = [("add", new), ("change", changed), ("delete", gone), ("set", options.iter().collect())]
        .into_iter()
        .filter(|(_, ids)| !ids.is_empty());
    let mut words = parts
        .map(|(verb, ids)| format!("{verb} {}", crate::problems::names(&ids)))
        .collect::<Vec<_>>()
        .join("; ");
    words.get_mut(..1).map(str::make_ascii_uppercase);
    words
}

/// Replaces these objects with a text. Those that the text omits are deleted. No other object is overwritten.
pub(crate) fn replace(cib: &mut Cib, replaces: &[String], text: &str) -> Result<(), Failure> {
    let text = &*hafen_crm_language::plain_text(text);
    if text.lines().any(|line| line.split_whitespace().take(3).any(|word| word == "pcs")) {
        hafen_crm_language::parse(text).map_err(|_| Failure::Mistakes(PCS.to_owned()))?;
    }
    let statements = hafen_crm_language::parse(text).map_err(|all| mistakes(&all, text))?;
    let rules = |one: &Statement| one.draft.children.iter().filter(|child| child.name == "rule").count();
    if let Some(id) = statements.iter().find(|one| one.word.word == "location" && rules(one) > 1).map(name_of)
    {
        return Err(Failure::Mistakes(format!(
            "{id} has several rules, and a location takes one. Write a location for each rule"
        )));
    }
    let known: BTreeSet<String> = hafen_crm_language::objects(cib).into_iter().map(|one| one.id).collect();
    if let Some(id) = replaces.iter().find(|id| !known.contains(*id)) {
        return Err(Failure::NoSuchObject(id.clone()));
    }
    let is_replaced = |id: &str| replaces.iter().any(|one| one == id);
    // Options that were not shown stay, and `monitor` adds to a resource.
    let (added, statements): (Vec<_>, Vec<_>) = statements
        .into_iter()
        .partition(|one| one.word.word == "monitor" || is_options(one) && !is_replaced(name_of(one)));
    if let Some(id) = statements.iter().map(name_of).find(|id| known.contains(*id) && !is_replaced(id)) {
        return Err(Failure::Mistakes(format!("{id} exists already. Choose another name, or edit that one")));
    }
    let before = cib.clone();
    let add = |cib: &mut Cib, all: &[Statement]| {
        hafen_crm_language::apply(cib, all, Mode::Update).map_err(|all| mistakes(&all, text))
    };
    let renamed = if replaces.is_empty() {
        add(cib, &statements).map(|()| Vec::new())?
    } else {
        match hafen_crm_language::rewrite(cib, &Filter::of_ids(replaces.iter().cloned()), &statements, false)
        {
            Ok(done) => done.renamed,
            Err(RewriteError::Text(all)) => return Err(mistakes(&all, text)),
            Err(RewriteError::Change(error)) => return Err(Failure::Mistakes(error.to_string())),
        }
    };
    add(cib, &added)?;
    restore_hidden(&before, cib, &renamed)
}

/// Returns the id of a pair's owner: a resource, an operation, a host, or a set of options.
fn owner(pair: Element<'_>) -> &str {
    let set = pair.parent();
    set.and_then(Element::parent).and_then(Element::id).or(set.and_then(Element::id)).unwrap_or_default()
}

fn restore_hidden(before: &Cib, after: &mut Cib, renamed: &[(String, String)]) -> Result<(), Failure> {
    let mut values = Vec::new();
    for pair in pairs(after) {
        let (name, id) = (pair.attribute("name").unwrap_or_default(), owner(pair));
        let retype =
            |why: &str| Failure::Mistakes(format!("{id}: the value of `{name}` {why}. Type it again"));
        match pair.attribute("value") {
            Some(DROPPED) => return Err(retype("is a secret, which the browser does not keep")),
            Some(HIDDEN) => {
                let old_id = renamed.iter().find(|(_, new)| new == id).map_or(id, |(old, _)| old);
                let old = before.document().by_id(old_id).into_iter().flat_map(Element::descendants);
                let old: Vec<_> =
                    old.filter(|one| one.attribute("name") == Some(name) && owner(*one) == old_id).collect();
                // Several sets with rules may each have a pair with this name.
                let same = old.iter().find(|one| old.len() == 1 || one.id() == pair.id());
                let value = same
                    .and_then(|one| one.attribute("value"))
                    .ok_or_else(|| retype("is hidden, and not known here"))?;
                values.push((pair.node(), value.to_owned()));
            }
            _ => {}
        }
    }
    values.into_iter().for_each(|(node, value)| after.document_mut().set_attribute(node, "value", &value));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str =
        "primitive pdu stonith:null params passwd=secret ip=a\nprimitive a Dummy\nlocation l pdu -inf: n1\n";

    fn edited(replaces: &[&str], text: &str) -> Result<String, String> {
        let mut cib = Cib::new();
        replace(&mut cib, &[], TEXT).expect("it fits");
        let replaces: Vec<String> = replaces.iter().map(ToString::to_string).collect();
        replace(&mut cib, &replaces, text).map_err(|failure| failure.to_string())?;
        Ok(hafen_crm_language::show(&cib, &Filter::default()))
    }

    #[test]
    fn a_hidden_value_stays_also_under_a_new_name() {
        let mut cib = Cib::new();
        replace(&mut cib, &[], TEXT).expect("it fits");
        let shown = hafen_crm_language::show(
            &cib,
            &hiding(Filter::of_ids(["pdu".to_owned()]), &cib, |name| name == "passwd"),
        );
        assert!(!shown.contains("secret"), "{shown}");
        let made = edited(&["pdu"], &shown.replace("pdu", "rack")).expect("renamed");
        assert!(made.contains("passwd=secret") && made.contains("location l rack"), "{made}");
        for (replaces, text) in
            [(&[][..], shown.replace("pdu", "copy")), (&["pdu"], shown.replace(HIDDEN, DROPPED))]
        {
            assert!(edited(replaces, &text).expect_err("refused").ends_with("Type it again"));
        }
    }

    #[test]
    fn options_beside_an_edit_are_added_to_the_others() {
        let mut cib = Cib::new();
        replace(&mut cib, &[], "primitive a Dummy\nproperty batch-limit=3").expect("it fits");
        replace(
            &mut cib,
            &["a".into()],
            "primitive a Stateful\nproperty\u{a0}maintenance-mode=\u{201c}true\u{201d}",
        )
        .expect("it fits");
        assert_eq!(
            ["batch-limit", "maintenance-mode"].map(|name| cib.property(name)),
            [Some("3"), Some("true")]
        );
    }

    #[test]
    fn what_guides_have_and_is_not_taken_says_what_to_write() {
        let pcs = edited(&[], "# pcs status\nsudo pcs resource create ip IPaddr2 ip=10.0.0.9");
        assert!(pcs.expect_err("refused").starts_with("These are commands of pcs"));
        assert!(edited(&[], "primitive pcs Dummy").is_ok());
        let two = edited(&[], "location m a rule 1: defined x rule 2: defined y");
        assert!(two.expect_err("refused").ends_with("a location for each rule"));
    }

    #[test]
    fn only_what_was_shown_is_replaced() {
        assert!(
            edited(&["pdu"], "primitive a Stateful").expect_err("refused").starts_with("a exists already")
        );
        assert_eq!(edited(&["pdu"], "").as_deref(), Ok("primitive a Dummy\n"), "its constraint goes with it");
        assert_eq!(words(&[], "property maintenance-mode=true"), "Set maintenance-mode=true");
        assert!(edited(&["*"], "").is_err(), "an id is no pattern");
        assert!(edited(&[], "\nprimitve b Dummy").expect_err("refused").contains("text:2:1: error"));
        assert_eq!(
            words(&["a".into(), "l".into()], "primitive a Dummy\ngroup g a"),
            "Add g; change a; delete l"
        );
    }
}

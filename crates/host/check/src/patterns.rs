//! Constraints whose patterns do not select what an administrator may expect.

use hafen_cib::pattern::Pattern;
use hafen_cib::{Cib, Element};
use hafen_fix::Fix;

use crate::{CheckResults, Topic, names};

pub(crate) fn judge(cib: &Cib, lines: &mut CheckResults) {
    for constraint in cib.constraints().into_iter().flat_map(Element::children) {
        let Some((id, text)) = constraint.id().zip(constraint.attribute("rsc-pattern")) else { continue };
        let edit = Fix::Edit { id: id.to_owned() };
        match Pattern::parse(text) {
            Err(why) => {
                let what =
                    format!("the constraint {id} has no effect, since its pattern cannot be read: {why}");
                lines.warning(
                    Topic::Protection,
                    what,
                    edit.hint(|command| format!("Correct it with {command}")),
                );
            }
            Ok(pattern) if pattern.is_extended() || uses_submatches(constraint) => {
                let all = cib.top_resources().map(|one| one.id().to_owned());
                let selected: Vec<String> = all.filter(|one| pattern.find(one).is_some()).collect();
                if !selected.is_empty() {
                    let what = format!(
                        "the constraint {id} applies to {}. The first releases of Hafen misread its pattern",
                        names(&selected)
                    );
                    lines.advice(
                        Topic::Protection,
                        what,
                        edit.hint(|command| format!("If that is not meant, change it with {command}")),
                    );
                }
            }
            Ok(_) => {}
        }
    }
}

/// Whether a rule has `%1` or the like in an attribute's name. The first releases did not replace those.
fn uses_submatches(constraint: Element<'_>) -> bool {
    let names = constraint
        .descendants()
        .filter_map(|one| one.attribute("score-attribute").or(one.attribute("attribute")));
    names
        .flat_map(|name| name.split('%').skip(1))
        .any(|rest| rest.starts_with(|sign: char| sign.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::super::{CheckInput, judge};
    use super::*;

    #[test]
    fn a_pattern_whose_meaning_has_changed_is_named() {
        let ban = |id, pattern| {
            format!(r#"<rsc_location id="{id}" rsc-pattern="{pattern}" node="a" score="-INFINITY"/>"#)
        };
        let submatch = r#"<rsc_location id="submatch" rsc-pattern="^w(.*)"><rule id="r" score-attribute="has-%1"/></rsc_location>"#.to_owned();
        let bans =
            [ban("plain", "^web"), ban("group", "^(web|db)"), ban("broken", "(web"), submatch].concat();
        let xml = format!(
            r#"<cib><configuration><resources><primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/></resources>
            <constraints>{bans}</constraints></configuration></cib>"#
        );
        let lines = judge(&CheckInput { cib: Cib::parse(&xml).ok(), ..CheckInput::default() });
        let found: Vec<_> =
            lines.iter().filter_map(|line| line.what.strip_prefix("the constraint ")).collect();
        assert!(
            matches!(found[..], [other, one, last] if one.starts_with("group applies to web") && last.starts_with("submatch applies") && other.starts_with("broken has no")),
            "{found:?}"
        );
    }
}

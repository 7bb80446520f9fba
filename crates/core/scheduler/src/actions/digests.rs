//! Parameter digests, which show whether the configuration has changed since an operation ran.

use hafen_cib::hexadecimal;
use hafen_cib::secrets::MASK;
use hafen_cib::xml::Element;
use md5::{Digest, Md5};

use crate::input::nvpairs::Values;
use crate::input::record::Record;
use crate::model::{Cluster, NodeIndex, ResourceId};

/// Returns the digest of a set of parameters, as Pacemaker records it in the history. It is the MD5 of an XML element with the
/// parameters as attributes, sorted by name, with a leading space and a trailing newline.
#[must_use]
pub fn parameters_digest(parameters: &Values) -> String {
    let mut text = String::from(" <parameters");
    for (name, value) in parameters {
        text.push(' ');
        text.push_str(name);
        text.push_str("=\"");
        for letter in value.chars() {
            match letter {
                '&' => text.push_str("&amp;"),
                '<' => text.push_str("&lt;"),
                '>' => text.push_str("&gt;"),
                '"' => text.push_str("&quot;"),
                control if control.is_ascii_control() => {
                    text.push_str(&format!("&#x{:02X};", u32::from(control)));
                }
                other => text.push(other),
            }
        }
        text.push('"');
    }
    text.push_str("/>\n");
    hexadecimal(Md5::digest(text.as_bytes()).into())
}

/// Result of comparing an operation's digests with the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Same,
    /// A parameter has changed that only a restart can apply.
    Restart,
    Changed,
    /// The history has no digest for the operation.
    Unknown,
}

impl<'a> Cluster<'a> {
    /// Whether a recorded operation ran with other parameters than the configured ones.
    pub(crate) fn ran_with_other_parameters(
        &self,
        resource: ResourceId,
        node: NodeIndex,
        record: &Record<'a>,
    ) -> bool {
        matches!(self.compare_digests(resource, node, record), Verdict::Restart | Verdict::Changed)
    }

    /// Compares the digests of a recorded operation with the configured parameters.
    pub(crate) fn compare_digests(
        &self,
        resource: ResourceId,
        node: NodeIndex,
        record: &Record<'a>,
    ) -> Verdict {
        let mut parameters = self.parameters(resource, Some(node));
        parameters.retain(|name, _| !name.starts_with("CRM_meta_") && name != "crm_feature_set");
        let own = self.operation_parameters(resource, record.task, record.interval_ms, Some(node));
        // A reload cannot apply the parameters of another operation, such as those of the start.
        let never_reloads = record.interval_ms == 0 && !own.is_empty();
        parameters.extend(own);
        let verdict = self.compare_parameters(resource, &mut parameters, record, never_reloads);
        let same_in_public = verdict != Verdict::Same
            && self.sanitized
            && self.only_secrets_differ(resource, parameters, record);
        if same_in_public { Verdict::Same } else { verdict }
    }

    fn compare_parameters(
        &self,
        resource: ResourceId,
        parameters: &mut Values,
        record: &Record<'a>,
        never_reloads: bool,
    ) -> Verdict {
        if let Some(restart) = record.element.attribute("op-restart-digest") {
            // Without the list, a change of any parameter needs a restart.
            let list = record.element.attribute("op-force-restart");
            let names: Option<Vec<&str>> = list.map(|list| list.split_whitespace().collect());
            let kept: Values = parameters
                .iter()
                .filter(|(name, _)| names.as_ref().is_none_or(|names| names.contains(&name.as_str())))
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect();
            if parameters_digest(&kept) != restart {
                return Verdict::Restart;
            }
        }
        let Some(known) = record.element.attribute("op-digest") else { return Verdict::Unknown };
        if record.interval_ms > 0 {
            let timeout_ms = self.operation_timeout_ms(resource, record.task, record.interval_ms);
            parameters.insert("CRM_meta_timeout".into(), timeout_ms.to_string());
        }
        // The digest is masked for a user who may not read secrets. That user cannot change these parameters either.
        let same = known == MASK || parameters_digest(parameters) == known;
        parameters.remove("CRM_meta_timeout");
        match (same, never_reloads) {
            (true, _) => Verdict::Same,
            (false, true) => Verdict::Restart,
            (false, false) => Verdict::Changed,
        }
    }

    /// Whether the parameters match `op-secure-digest`, which excludes secrets. A sanitized CIB has its secrets masked, which is
    /// not a change.
    fn only_secrets_differ(&self, resource: ResourceId, mut parameters: Values, record: &Record<'a>) -> bool {
        let attribute = |name: &str| record.element.attribute(name);
        let Some(digest) = attribute("op-secure-digest") else { return false };
        let names: Vec<&str> = attribute("op-secure-params").unwrap_or("").split_whitespace().collect();
        let fewer = hashed_fewer(record.element);
        let stonith = self.rsc(resource).class == "stonith";
        // The timeout is not part of this digest.
        parameters.retain(|name, _| {
            !(names.contains(&name.as_str()) || fewer && stonith && name.starts_with("pcmk_"))
        });
        parameters_digest(&parameters) == digest
    }
}

/// Whether the element's `crm_feature_set` is older than 3.16. Those versions omit a fence device's `pcmk_*` parameters from the
/// secure digest.
pub fn hashed_fewer(element: Element<'_>) -> bool {
    let version = element.attribute("crm_feature_set").unwrap_or("");
    let mut parts = version.split('.').map(|part| part.parse::<u32>().unwrap_or(0));
    let (major, minor) = (parts.next().unwrap_or(0), parts.next().unwrap_or(0));
    (major, minor) < (3, 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected digests are the output of Debian 13's `crm_resource --digests` for a parameter `p` with each value.
    #[test]
    fn digests_are_those_that_pacemaker_records() {
        for (value, digest) in [
            ("a", "cf274bd3d97ade89f78d53562507ccd2"),
            ("", "9f6f094afcb74d4658228bc1f940808b"),
            (" a ", "c7651b9c68b5244d98f96d57a8f85daa"),
            ("a\tb", "27780cb7d89a74fce296b0b7c7c89c51"),
            ("a\nb", "54b1fe7678502c3c1f9be30a99c3f532"),
            ("a\n\nb", "dcf9c78f4151b5c420cc7212afb61c27"),
            ("a\rb", "82debabebd454bdb7f633ef9bccb4104"),
            ("a\r\nb", "615847243be45bc22c5e335b8a49dfd4"),
            ("a\u{7f}b", "fe3820f44c30dd272bc4e1059ae40a23"),
            ("a\u{85}b", "55609b9ec828949eac10e5e3dbe5cded"),
            ("a\"b", "27dbfe6325eb9d665bce75452a6599e4"),
            ("a'b", "55e7a9d1ebafe4beb5a04ae287548ef7"),
            ("a&b", "2f2552dbed991ec77f5ef2de658590a9"),
            ("a&#10;b", "ede9cafb279200bbf4e857e0515e2619"),
            ("a<b", "90a35e817c45697e1283a9558b735bfb"),
            ("a>b", "9f5c9f5e04eb8f8c8aa0d185f5276111"),
            ("a\\b", "b406a47656892f106cb3ebf2458a0f5e"),
            ("äö€", "a771214ed425b0951f432f7426c6d32f"),
            ("😀", "f769ec0f770926db0089f455cd10fca3"),
        ] {
            let parameters = Values::from([("p".to_owned(), value.to_owned())]);
            assert_eq!(parameters_digest(&parameters), digest, "{value:?}");
        }
    }
}

//! Generates an agent's OCF metadata from tables.

use std::fmt::Write;

/// The metadata of one parameter.
pub struct ParameterMetadata {
    pub name: &'static str,
    /// The type, such as `string`, `integer` or `time`.
    pub kind: &'static str,
    /// `None` if the parameter is required or has no default.
    pub default: Option<&'static str>,
    pub required: bool,
    /// Text of `shortdesc`.
    pub short: &'static str,
    /// Text of `longdesc`.
    pub long: &'static str,
}

macro_rules! parameter {
    ($name:literal, $kind:literal, $default:expr, $required:literal, $short:literal, $long:literal) => {
        ParameterMetadata {
            name: $name,
            kind: $kind,
            default: $default,
            required: $required,
            short: $short,
            long: $long,
        }
    };
}

pub(crate) use parameter;

/// The metadata of an agent.
pub(crate) struct Agent<'a> {
    pub(crate) name: &'a str,
    pub(crate) short: &'a str,
    pub(crate) long: &'a str,
    /// The parameter whose value must be unique among this agent's resources.
    pub(crate) unique: &'a str,
    /// The parameters whose change needs a restart. The others are reloadable. With `None`, every change needs a restart.
    pub(crate) fixed: Option<&'a [&'a str]>,
    pub(crate) parameters: &'a [ParameterMetadata],
    /// Each action's name, and its suggested timeout and interval in seconds.
    pub(crate) actions: &'a [(&'a str, u32, Option<u32>)],
}

/// Escapes text for an XML element's content or an attribute's value.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

impl Agent<'_> {
    /// Renders the metadata in the format of the OCF resource agent API 1.1.
    pub(crate) fn to_xml(&self) -> String {
        let mut xml =
            String::from("<?xml version=\"1.0\"?>\n<!DOCTYPE resource-agent SYSTEM \"ra-api-1.dtd\">\n");
        let (name, version) = (self.name, env!("CARGO_PKG_VERSION"));
        // Writing to a string cannot fail.
        let _ =
            writeln!(xml, "<resource-agent name=\"{name}\" version=\"{version}\">\n  <version>1.1</version>");
        let _ = writeln!(xml, "  <longdesc lang=\"en\">{}</longdesc>", escaped(self.long));
        let _ = writeln!(xml, "  <shortdesc lang=\"en\">{}</shortdesc>\n  <parameters>", escaped(self.short));
        for parameter in self.parameters {
            let (name, required) = (parameter.name, u8::from(parameter.required));
            let unique = if name == self.unique {
                format!(" unique-group=\"{name}\" unique=\"1\"")
            } else {
                String::new()
            };
            let reloadable =
                if self.fixed.is_some_and(|fixed| !fixed.contains(&name)) { " reloadable=\"1\"" } else { "" };
            let _ =
                writeln!(xml, "    <parameter name=\"{name}\" required=\"{required}\"{unique}{reloadable}>");
            let _ = writeln!(xml, "      <longdesc lang=\"en\">{}</longdesc>", escaped(parameter.long));
            let _ = writeln!(xml, "      <shortdesc lang=\"en\">{}</shortdesc>", escaped(parameter.short));
            let default = parameter.default.map(|value| format!(" default=\"{}\"", escaped(value)));
            let kind = parameter.kind;
            let _ = writeln!(xml, "      <content type=\"{kind}\"{}/>", default.unwrap_or_default());
            xml.push_str("    </parameter>\n");
        }
        xml.push_str("  </parameters>\n  <actions>\n");
        for (name, timeout, interval) in self.actions {
            let interval = interval.map(|seconds| format!(" depth=\"0\" interval=\"{seconds}s\""));
            let interval = interval.unwrap_or_default();
            let _ = writeln!(xml, "    <action name=\"{name}\" timeout=\"{timeout}s\"{interval}/>");
        }
        xml.push_str("  </actions>\n</resource-agent>\n");
        xml
    }
}

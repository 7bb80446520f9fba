//! Enums that travel as names, and to which a later release may add.

/// Defines an enum that is serialized as the given names. Any other name becomes `Other`, and is passed on unchanged. The default
/// is the empty name.
macro_rules! open_enum {
    ($(#[$meta:meta])* pub enum $name:ident { $($(#[$doc:meta])* $variant:ident = $text:literal,)* }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
        #[serde(from = "String")]
        pub enum $name {
            $($(#[$doc])* $variant,)*
            /// A name from a later release.
            Other(String),
        }

        impl $name {
            /// The name that users and programs see.
            #[must_use]
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $text,)*
                    Self::Other(name) => name,
                }
            }
        }

        impl From<&str> for $name {
            fn from(name: &str) -> Self {
                match name {
                    $($text => Self::$variant,)*
                    _ => Self::Other(name.to_owned()),
                }
            }
        }

        impl From<String> for $name {
            fn from(name: String) -> Self {
                name.as_str().into()
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::Other(String::new())
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.pad(self.as_str())
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }
    };
}

pub(crate) use open_enum;

#[cfg(test)]
mod tests {
    use crate::NodeState;

    #[test]
    fn known_and_unknown_names_are_passed_on_unchanged() {
        let json = r#"["daemon lost","asleep"]"#;
        let states: Vec<NodeState> = serde_json::from_str(json).expect("states");
        assert_eq!(states, [NodeState::DaemonLost, NodeState::Other("asleep".to_owned())]);
        assert_eq!(serde_json::to_string(&states).expect("JSON"), json);
        assert_eq!(format!("{:<8}|", NodeState::Online), "online  |");
    }
}

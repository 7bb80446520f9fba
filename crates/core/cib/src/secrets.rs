//! Recognizes secret parameters by name, and defines the placeholders for their values.

/// Shown in place of a secret.
pub const MASK: &str = "******";
/// The placeholder for a value that `cibsecret` keeps in a file on the host.
pub const IN_FILE: &str = "lrm://";

/// Whether a parameter's name marks it as a secret: Pacemaker's `passw.*`, and other names that agents use.
#[must_use]
pub fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let parts = ["passw", "passphrase", "secret", "private_key", "privatekey"];
    let wholes = ["pass", "pwd", "community", "token", "auth_token", "api_key", "apikey", "userpass", "pin"];
    parts.iter().any(|part| name.contains(part))
        || wholes.contains(&name.as_str())
        || ["_pass", "_pwd", "_token"].iter().any(|end| name.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_known_by_their_names() {
        for name in [
            "passwd",
            "password",
            "Passwd_script",
            "login_passwd",
            "community",
            "replication_pass",
            "secretkey",
        ] {
            assert!(is_secret(name), "{name}");
        }
        for name in ["ip", "passive", "bypass", "pinger", "compass_points", "user"] {
            assert!(!is_secret(name), "{name}");
        }
    }
}

//! Adds and revokes API tokens, and finds out when they were last used.

use std::collections::BTreeMap;

use hafen_api::{Edit, Reply, Request};
use hafen_cib::Cib;
use hafen_cib::acl::tokens::{ApiToken, GRANTED_MAXIMUM, NAME_BYTES_MAXIMUM, TokenRole, is_name};
use hafen_client::Client;
use hafen_fix::Objection;
use hafen_vm_config::virtual_machines;
use serde::{Deserialize, Serialize};

use crate::pools::pools;
use crate::{Call, Cluster, Failure};

/// Every secret begins with this, so that scanners for leaked secrets can recognize it.
pub const SECRET_PREFIX: &str = "hafen_";

/// The last use of each token in milliseconds since the Unix epoch, by its digest.
pub type TokenUses = BTreeMap<String, Option<u64>>;

/// Asks a host for the tokens that were used there.
#[derive(Debug, Serialize, Deserialize)]
pub struct ListTokenUses {}

impl Call for ListTokenUses {
    const METHOD: &'static str = "token.uses";
    type Reply = TokenUses;
}

/// Returns all tokens, with their last use on a daemon's host since that daemon started.
pub fn local_token_uses(client: &mut Client) -> Result<TokenUses, Failure> {
    match client.request(Request::TokenUses)? {
        Reply::TokenUses { last_used_ms } => Ok(last_used_ms),
        _ => Ok(TokenUses::new()),
    }
}

/// Formats 256 random bits as a secret.
#[must_use]
pub fn secret_of(random: &[u8; 32]) -> String {
    let digits: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{SECRET_PREFIX}{digits}")
}

/// Returns the prefix of a creator's VMs for a token that names none.
#[must_use]
pub fn default_prefix(token: &str) -> String {
    format!("{token}-")
}

/// Returns the existing VMs that a creator's prefix covers, which it could stop and delete.
#[must_use]
pub fn covered_vms(cib: &Cib, role: &TokenRole) -> Vec<String> {
    let Some(grant) = role.grant() else { return Vec::new() };
    virtual_machines(cib).into_iter().map(|vm| vm.id).filter(|name| name.starts_with(&grant.prefix)).collect()
}

/// Checks the name and the grant of a new token.
pub fn check_token(cib: &Cib, token: &ApiToken) -> Result<(), Failure> {
    let grant = token.role.grant().cloned().unwrap_or_default();
    let prefix = token.role.grant().map(|grant| &grant.prefix);
    let mut names = [&token.name].into_iter().chain(prefix).chain(&grant.pools).chain(&grant.bridges);
    if let Some(name) = names.find(|name| !is_name(name)) {
        return Err(Failure::Machine(format!(
            "{name:?} is not a valid name. Use up to {NAME_BYTES_MAXIMUM} letters (a-z, A-Z), digits, '-', '_' and '.', and begin with a letter or digit"
        )));
    }
    if grant.pools.len().max(grant.bridges.len()) > GRANTED_MAXIMUM {
        return Err(Failure::Machine(format!(
            "a token has at most {GRANTED_MAXIMUM} pools and as many bridges"
        )));
    }
    let known = pools(cib);
    match grant.pools.iter().find(|pool| !known.contains_key(*pool)) {
        Some(pool) => {
            Err(Objection::new(&format!("there is no pool '{pool}'"), ". See `hafen storage list`", "")
                .into())
        }
        None => Ok(()),
    }
}

impl Cluster {
    /// Adds a token. The daemon accepts that only from an administrator.
    pub fn add_token(&mut self, token: &ApiToken) -> Result<(), Failure> {
        check_token(&self.cib(false)?, token)?;
        self.change_token(Edit::add_token(token))
    }

    /// Revokes a token for good.
    pub fn revoke_token(&mut self, name: &str) -> Result<(), Failure> {
        self.change_token(Edit::revoke_token(name))
    }

    fn change_token(&mut self, edit: Edit) -> Result<(), Failure> {
        let origin = self.origin().to_owned();
        self.running()?.change(vec![edit], false, &origin)?;
        Ok(())
    }

    /// Returns the last uses on this host, and on the others that reply. They reply only to an administrator.
    pub fn token_uses(&mut self) -> Result<TokenUses, Failure> {
        let (mut all, status) = (local_token_uses(self.running()?)?, self.running()?.status()?);
        for host in status.hosts.iter().filter(|host| host.is_member() && host.name != status.host) {
            for (digest, used_ms) in self.call(&host.name, &ListTokenUses {}).unwrap_or_default() {
                let latest = all.entry(digest).or_default();
                *latest = used_ms.max(*latest);
            }
        }
        Ok(all)
    }
}

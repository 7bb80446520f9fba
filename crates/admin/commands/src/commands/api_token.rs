//! `hafen api-token`: the tokens with which programs use the API.

use std::collections::BTreeSet;
use std::process::ExitCode;

use hafen_cib::acl::tokens::{self, ApiToken, TokenRole, VmGrant};
use hafen_operations::Cluster;
use hafen_operations::api_tokens::{TokenUses, covered_vms, default_prefix, secret_of};
use hafen_system::disk::{random, sha256_hex};
use hafen_vm_config::{format_until, parse_until};
use serde_json::json;

use super::table::fitted;
use crate::arguments::{ApiTokenCommand, ConnectionOptions, NewApiToken, TokenRoleName};
use crate::exit::WrongInput;
use crate::target;

pub(super) fn run(command: ApiTokenCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let mut cluster = Cluster::of_daemon(target::connect(connection)?);
    match command {
        ApiTokenCommand::Add(new) => add(&mut cluster, &new)?,
        ApiTokenCommand::List { json } => list(&mut cluster, json)?,
        ApiTokenCommand::Revoke { name } => {
            cluster.set_origin(target::origin(&format!("api-token revoke {name}")));
            cluster.revoke_token(&name)?;
            outln!("The API token {name} is revoked.");
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn role(new: &NewApiToken) -> Result<TokenRole, WrongInput> {
    let has_grant = !new.pool.is_empty() || !new.bridge.is_empty() || new.prefix.is_some();
    match new.role {
        TokenRoleName::Creator if new.pool.is_empty() => {
            Err(WrongInput("a creator needs a pool for its disks. Add --pool".to_owned()))
        }
        TokenRoleName::Creator => Ok(TokenRole::Creator(VmGrant {
            prefix: new.prefix.clone().unwrap_or_else(|| default_prefix(&new.name)),
            pools: new.pool.iter().cloned().collect(),
            bridges: new.bridge.iter().cloned().collect(),
        })),
        _ if has_grant => {
            Err(WrongInput("--pool, --bridge and --prefix go only with --role creator".to_owned()))
        }
        TokenRoleName::Viewer => Ok(TokenRole::Viewer),
        TokenRoleName::Operator => Ok(TokenRole::Operator),
        TokenRoleName::Administrator => Ok(TokenRole::Administrator),
    }
}

fn now() -> u64 {
    jiff::Timestamp::now().as_second().unsigned_abs()
}

/// Formats a time in seconds since the Unix epoch.
fn time(seconds: u64) -> String {
    i64::try_from(seconds).ok().and_then(format_until).unwrap_or_else(|| "?".to_owned())
}

fn add(cluster: &mut Cluster, new: &NewApiToken) -> anyhow::Result<()> {
    let created = now();
    let expires = (new.expires != "never").then(|| parse_until(&new.expires, created.cast_signed()));
    let expires = expires.transpose().map_err(|error| WrongInput(format!("--expires: {error}")))?;
    let secret = secret_of(&random()?);
    let token = ApiToken {
        name: new.name.clone(),
        digest: sha256_hex(secret.as_bytes()),
        role: role(new)?,
        created,
        expires: expires.map(i64::unsigned_abs),
    };
    let covered = covered_vms(&cluster.cib(false)?, &token.role);
    cluster.set_origin(target::origin(&format!("api-token add {}", token.name)));
    cluster.add_token(&token)?;
    outln!("{secret}");
    let expiry =
        token.expires.map_or_else(|| "never expires".to_owned(), |at| format!("expires at {}", time(at)));
    eprintln!("The API token {} {expiry}. Its secret cannot be shown again.", token.name);
    if !covered.is_empty() {
        eprintln!(
            "warning: its prefix covers VMs that exist, so it can stop and delete {}",
            covered.join(", ")
        );
    }
    Ok(())
}

fn role_text(role: &TokenRole) -> String {
    let Some(grant) = role.grant() else { return role.name().to_owned() };
    let list = |names: &BTreeSet<String>| match names.is_empty() {
        true => "none".to_owned(),
        false => Vec::from_iter(names.iter().map(String::as_str)).join(","),
    };
    format!("creator of {}* (pools {}; bridges {})", grant.prefix, list(&grant.pools), list(&grant.bridges))
}

fn list(cluster: &mut Cluster, as_json: bool) -> anyhow::Result<()> {
    let mut all: Vec<ApiToken> = tokens::all(cluster.cib(false)?.document()).collect();
    all.sort_by(|one, other| one.name.cmp(&other.name));
    let uses = if all.is_empty() { TokenUses::new() } else { cluster.token_uses()? };
    let last_use = |token: &ApiToken| uses.get(&token.digest).copied().flatten();
    if as_json {
        let rows = all.iter().map(|token| {
            let grant = token.role.grant();
            json!({
                "name": token.name,
                "role": token.role.name(),
                "prefix": grant.map(|grant| &grant.prefix),
                "pools": grant.map(|grant| &grant.pools),
                "bridges": grant.map(|grant| &grant.bridges),
                "created_ms": token.created.saturating_mul(1000),
                "expires_ms": token.expires.map(|at| at.saturating_mul(1000)),
                "expired": token.has_expired(now()),
                "last_used_ms": last_use(token),
            })
        });
        outln!("{}", serde_json::to_string_pretty(&Vec::from_iter(rows))?);
        return Ok(());
    }
    if all.is_empty() {
        outln!("There are no API tokens. `hafen api-token add` creates one.");
        return Ok(());
    }
    let mut rows = vec![["NAME", "EXPIRES", "LAST USED", "ROLE"].map(str::to_owned)];
    rows.extend(all.iter().map(|token| {
        let expires = match token.expires {
            None => "never".to_owned(),
            Some(_) if token.has_expired(now()) => "expired".to_owned(),
            Some(at) => time(at),
        };
        let used = last_use(token).map_or_else(|| "-".to_owned(), |used_ms| time(used_ms / 1000));
        [token.name.clone(), expires, used, role_text(&token.role)]
    }));
    for line in fitted(&rows) {
        outln!("{line}");
    }
    Ok(())
}

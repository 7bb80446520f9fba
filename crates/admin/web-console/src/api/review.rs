//! The preview and the check of rights that the routes for alerts, users and tokens share.

use axum::http::StatusCode;
use hafen_cib::Cib;
use hafen_cib::acl;
use hafen_operations::{Cluster, administers};
use serde::Serialize;
use utoipa::ToSchema;

use crate::answers::{ApiError, RefusalCode};
use crate::outcome::fingerprint;

/// The effects of a change.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Review {
    /// One sentence for each effect.
    lines: Vec<String>,
    /// Identifies this preview. The request that makes the change must repeat it.
    seen: String,
}

impl Review {
    pub(super) fn of(lines: Vec<String>) -> Self {
        Self { seen: fingerprint(&lines), lines }
    }

    /// Checks that a request confirms this preview.
    pub(super) fn confirmed_by(&self, seen: Option<&str>) -> Result<(), ApiError> {
        if seen == Some(&self.seen) { Ok(()) } else { Err(ApiError::preview_outdated()) }
    }
}

/// Looks up the groups of a user or token.
pub(super) fn account(name: &str) -> acl::User {
    let user = acl::User { name: name.to_owned(), groups: Vec::new() };
    if user.is_token() {
        return user;
    }
    acl::User { groups: hafen_sys::UserDatabase::default().groups_of(name), ..user }
}

/// Returns the configuration if the user is an administrator. The daemon checks the change itself, and this check keeps a preview
/// from promising what it would refuse.
pub(super) fn for_administrator(
    cluster: &mut Cluster,
    user: &acl::User,
    what: &str,
) -> Result<Cib, ApiError> {
    let cib = cluster.unfiltered_configuration()?;
    if administers(&cib, user) {
        return Ok(cib);
    }
    Err(ApiError::new(
        StatusCode::FORBIDDEN,
        RefusalCode::Permission,
        format!("Only an administrator can {what}"),
    ))
}

pub(super) fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, RefusalCode::Invalid, message)
}

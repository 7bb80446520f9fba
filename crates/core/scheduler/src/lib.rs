//! pure: decides what the cluster does next. A CIB and the time go in, a complete, immutable [`Plan`] comes out.

mod actions;
mod assign;
pub mod balance;
pub mod budget;
mod build;
pub mod bundles;
pub mod capacity;
pub mod cluster;
pub mod corrections;
pub mod date;
pub mod explain;
mod fencing;
pub mod forecast;
mod hash_order;
mod input;
pub mod joined;
mod ledger;
pub mod leftovers;
mod lint;
mod lose;
mod model;
mod names;
pub mod obstacles;
mod order;
mod plan;
pub mod playing;
pub mod preview;
pub mod protection;
mod results;
mod role;
pub mod rule_date;
mod run;
pub mod score;
mod score_rows;
mod second_starts;
mod sequence;
pub mod settle;
mod standstill;
mod state;
mod transition;
mod whereabouts;

pub use actions::parameters_digest;
pub use date::readable;
pub use fencing::{FencingFacts, fencing_facts};
pub use forecast::{Fate, Forecast, Hindrance, ResourceForecast, forecast};
pub use hash_order::hash_order;
pub use input::failed_migrations::FAILED_MIGRATION;
pub use input::failures::FAILED_AT;
pub use input::rules::rule_holds_at;
pub use input::status::PROBED_ABSENT;
pub use ledger::{Change, Decision, Entry, Ledger, Measure, Reason};
pub use leftovers::{Leftover, LeftoverKind, leftovers};
pub use lint::{Problem, lint};
pub use lose::remote::planned_on_return;
pub use plan::{
    Action, ActionKind, Attributes, FenceAction, GraphParameters, NodeRef, Plan, ResourceRef, TransitionKey,
    transition_magic,
};
pub use preview::{Consequence, Effect, Idle, Preview, preview};
pub use protection::{
    Extent, GUESTS_DIFFER, Gap, LEFT_ALONE, SHUTDOWN_ALL, SHUTDOWN_STOP_LIMIT, SITE_TROUBLES, protection,
};
pub use results::{execution_status, exit_status};
pub use run::{Options, Report, left_alone, report, schedule, unmanaged_on};
pub use score_rows::ScoreRow;
pub use second_starts::{SecondStarts, second_starts};
pub use settle::{Moving, Settling, settle};
pub use transition::Verb;
pub use whereabouts::{Whereabouts, whereabouts, whereabouts_with};

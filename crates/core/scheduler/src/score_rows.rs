//! Scores and capacities that the assignment phase records on request.

/// Utilization amounts, by name.
pub(crate) type Amounts = Vec<(String, i64)>;

/// One recorded score or capacity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScoreRow {
    /// A resource's score for a node, when a step of the assignment begins.
    Assignment {
        /// The step, by the name that Pacemaker gives it.
        function: &'static str,
        resource: String,
        node: String,
        score: i32,
    },
    /// An instance's score for promotion.
    Promotion {
        resource: String,
        /// The assigned node, if any.
        node: Option<String>,
        score: i32,
    },
    /// A node's capacity.
    Capacity {
        /// Before or after the assignment: `Original` or `Remaining`.
        when: &'static str,
        node: String,
        amounts: Amounts,
    },
    /// A resource's utilization of its node.
    Utilization { resource: String, node: String, amounts: Amounts },
}

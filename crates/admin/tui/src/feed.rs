//! The interface through which the screen reads and changes the cluster.

use hafen_api::Event;

use hafen_operations::ClusterSnapshot;

/// A stream of events. It ends, or yields an error, when the connection to the daemon is lost.
pub type Events = Box<dyn Iterator<Item = Result<Event, String>> + Send>;

/// A connection to a cluster. Errors are messages for the user.
pub trait Feed: Send {
    /// Returns a snapshot of the cluster.
    ///
    /// # Errors
    ///
    /// No daemon answers. The next call reconnects.
    fn snapshot(&mut self) -> Result<ClusterSnapshot, String>;

    /// Opens a separate connection that streams the daemon's stored events, and then new ones.
    ///
    /// # Errors
    ///
    /// No daemon answers.
    fn events(&mut self) -> Result<Events, String>;

    /// Explains why a resource runs where it does.
    fn explain(&mut self, resource: &str) -> Result<String, String>;

    /// Previews the effects of moving a resource to a host, as lines of text.
    ///
    /// # Errors
    ///
    /// The resource cannot be moved there.
    fn preview_move(&mut self, resource: &str, host: &str) -> Result<Vec<String>, String>;

    /// Moves a resource to a host. Returns a message for the user.
    fn make_move(&mut self, resource: &str, host: &str) -> Result<String, String>;

    /// Previews the effects of clearing a resource's failures, as lines of text.
    fn preview_clean_up(&mut self, resource: &str) -> Result<Vec<String>, String>;

    /// Clears a resource's failures, so that it is probed again. Returns a message for the user.
    fn clean_up(&mut self, resource: &str) -> Result<String, String>;

    /// Acknowledges the alarm that a resource ran on several hosts at once. Returns a message for the user.
    fn acknowledge(&mut self, resource: &str) -> Result<String, String>;

    /// Deletes a host's fencing history. Returns a message for the user.
    fn forget_fencings(&mut self, host: &str) -> Result<String, String>;
}

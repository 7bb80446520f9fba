//! The protocol of the frame switch: on a Unix socket one JSON object a line, an answer for each request.
//!
//! ```text
//! {"request":"attach","host":"host1"}    with the descriptors of eth0, eth1 and lan0: plugged in until the connection ends
//! {"request":"shape","from":"host1","to":"host2","link":"eth0","both":true,"change":{"cut":true}}    none of these: all
//! {"request":"heal","host":"host1"}      all of its directions are as new; without "host": all
//! {"request":"status"}
//! ```

use serde::{Deserialize, Serialize};

use super::Link;
use super::shape::{Direction, Shape};

pub(super) const REQUEST_BYTES_LIMIT: usize = 16 * 1024;
pub(super) const ANSWER_BYTES_LIMIT: u64 = 4 * 1024 * 1024;

/// A request to the frame switch.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "request")]
pub enum SwitchRequest {
    /// Attaches a host's interfaces. Their descriptors come with the request.
    Attach { host: String },
    /// Changes the shaping of the matching directions.
    Shape {
        /// The sender. `None` matches any.
        #[serde(default)]
        from: Option<String>,
        /// The receiver. `None` matches any.
        #[serde(default)]
        to: Option<String>,
        /// `None` matches all links.
        #[serde(default)]
        link: Option<Link>,
        /// Whether the opposite direction changes too.
        #[serde(default)]
        both: bool,
        change: ShapeChange,
    },
    /// Removes cuts and shaping.
    Heal {
        /// The host to heal, or `None` for all.
        #[serde(default)]
        host: Option<String>,
    },
    /// Returns the ports, and the directions that are cut or shaped.
    Status,
}

/// A change of a [`Shape`]. Fields that are `None` keep their values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct ShapeChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss_percent: Option<f64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay_ms: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter_ms: Option<u32>,
    /// In bytes. 0 means no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtu: Option<u32>,
}

impl ShapeChange {
    pub(super) fn apply(self, shape: &mut Shape) {
        shape.cut = self.cut.unwrap_or(shape.cut);
        shape.loss_percent = self.loss_percent.unwrap_or(shape.loss_percent);
        shape.delay_ms = self.delay_ms.unwrap_or(shape.delay_ms);
        shape.jitter_ms = self.jitter_ms.unwrap_or(shape.jitter_ms);
        shape.mtu = self.mtu.unwrap_or(shape.mtu);
    }
}

/// A reply of the frame switch.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct SwitchAnswer {
    /// `None` on success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The ports of all hosts (`status`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<PortStatus>,
    /// The directions that are cut or shaped (`status`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shapes: Vec<(Direction, Shape)>,
}

/// The state of a host's port on one link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortStatus {
    pub host: String,
    pub link: Link,
    pub attached: bool,
    /// Frames sent by the host.
    pub sent: u64,
    /// Frames delivered to the host.
    pub received: u64,
    /// Frames lost on the way to the host.
    pub lost: u64,
}

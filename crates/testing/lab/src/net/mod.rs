//! The network of `hafen net`: each host has its own tap devices, and a user-space switch forwards their frames. Loss, delay,
//! jitter and cuts can be set for each direction between two hosts on each link.
//!
//! Each host runs its own Corosync. It overlays `/etc`, `/usr` and `/var/lib` with its own disk, so nothing is mounted outside the
//! lab. Recording agents and guests report to the outside, where double runs are detected.

pub mod address;
mod client;
mod configuration;
mod fabric;
mod frame;
pub(crate) mod image;
mod pass;
mod server;
mod shape;
mod wire;

pub use address::Link;
pub use client::FrameSwitch;
pub use pass::Attachment;
pub use server::run;
pub use shape::{Direction, GATEWAY, Shape};
pub use wire::{PortStatus, ShapeChange, SwitchAnswer, SwitchRequest};

//! The command lines of `hafen lab`, `hafen net` and `hafen demo`.

mod lab;
mod net;

pub(super) use lab::{LabCommand, LabDemo, LabMeasure, LabOptions, LabUp};
pub(super) use net::{NetCommand, NetShape, NetUp};

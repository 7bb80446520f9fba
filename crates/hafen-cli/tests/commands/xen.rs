//! `ocf:hafen:xen` against a fake `xl` and `ssh`. The scenarios `machines/scenarios/xen-*` run it on Xen.

mod host;
mod lifecycle;
mod migration;

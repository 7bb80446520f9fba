//! Named limits of the parser.

/// Size limits of a document. Exceeding one is a parse error that names the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Size of the source in bytes (limit `size_bytes`).
    pub size_bytes: usize,
    /// Nesting of elements, the root counted as 1 (limit `depth`).
    pub depth: usize,
    /// Elements, comments, instructions and texts together (limit `nodes`).
    pub nodes: usize,
    /// Attributes of one element (limit `attributes`).
    pub attributes: usize,
    /// Distinct names of elements and attributes (limit `names`).
    pub names: usize,
    /// Length of one name in bytes (limit `name_bytes`).
    pub name_bytes: usize,
}

impl Limits {
    /// The limits of [`super::Document::parse`]. A CIB with 32 hosts and 1,000 VMs uses a tenth of them.
    pub const DEFAULT: Limits = Limits {
        size_bytes: 256 << 20,
        depth: 128,
        nodes: 8_000_000,
        attributes: 256,
        names: 4096,
        name_bytes: 1024,
    };

    /// The limits for a file that an administrator passes to a local tool. A CIB with 32 hosts and 10,000 VMs uses a third of
    /// them. Input that a daemon receives from the network stays within [`Limits::DEFAULT`].
    pub const OFFLINE: Limits = Limits { size_bytes: 1 << 30, ..Limits::DEFAULT };
}

impl Default for Limits {
    fn default() -> Self {
        Limits::DEFAULT
    }
}

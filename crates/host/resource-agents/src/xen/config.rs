//! Reads a VM's configuration file, in the syntax of xl.cfg(5).

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use hafen_sys::Deadline;
use hafen_vm_config::XlConfig;

const SIZE_LIMIT_BYTES: u64 = 1 << 20;
/// Timeout for reading the file, whose storage may hang.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Config {
    pub(super) settings: XlConfig,
    /// The text to pass to `xl` if it cannot use the file: the file has a byte order mark or carriage returns, or there is no
    /// file.
    pub(super) cleaned: Option<Vec<u8>>,
}

impl Config {
    pub(super) fn read(path: &Path, deadline: Deadline) -> io::Result<Self> {
        let (sender, receiver) = mpsc::channel();
        let path = path.to_owned();
        thread::spawn(move || {
            let mut bytes = Vec::new();
            let read = File::open(path).and_then(|file| file.take(SIZE_LIMIT_BYTES).read_to_end(&mut bytes));
            let _ = sender.send(read.map(|_| bytes));
        });
        let timeout = READ_TIMEOUT.min(deadline.left() / 4);
        let bytes = receiver.recv_timeout(timeout).map_err(|_| io::ErrorKind::TimedOut)??;
        if bytes.len() as u64 == SIZE_LIMIT_BYTES || bytes.contains(&0) {
            return Err(io::Error::other("it is not a short text in UTF-8"));
        }
        Ok(Self::parse(&bytes))
    }

    /// Wraps a definition that is stored in the cluster.
    pub(super) fn stored(text: String) -> Self {
        Self { settings: XlConfig::parse(&text), cleaned: Some(text.into_bytes()) }
    }

    fn parse(bytes: &[u8]) -> Self {
        let mut clean = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).to_vec();
        clean.retain(|byte| *byte != b'\r');
        Self {
            settings: XlConfig::parse(&String::from_utf8_lossy(&clean)),
            cleaned: (clean != bytes).then_some(clean),
        }
    }
}

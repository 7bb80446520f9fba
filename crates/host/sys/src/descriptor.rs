//! Polls raw file descriptors that C libraries own.
#![expect(unsafe_code, reason = "a bare number must be believed; each use says why it is sound")]

use std::io;
use std::os::fd::{BorrowedFd, OwnedFd, RawFd};

use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// Waits for input on a raw file descriptor that a C library owns.
#[derive(Debug)]
pub struct ReadableDescriptor(AsyncFd<OwnedFd>);

impl ReadableDescriptor {
    /// Watches a duplicate of the descriptor. Call it while the library is sure to have the descriptor open. Needs a tokio
    /// runtime.
    ///
    /// # Errors
    /// If the descriptor is not open, or cannot be polled.
    pub fn watch(descriptor: RawFd) -> io::Result<Self> {
        if descriptor < 0 {
            return Err(io::Error::from_raw_os_error(rustix::io::Errno::BADF.raw_os_error()));
        }
        // SAFETY: the descriptor is not -1, and is borrowed for one system call only, which fails if it is not open. Nothing is
        // read, written or closed through it.
        let duplicate = unsafe { BorrowedFd::borrow_raw(descriptor) }.try_clone_to_owned()?;
        // SAFETY: the duplicate is owned, and stays the same descriptor while it is registered.
        Ok(Self(unsafe { AsyncFd::register_with_interest(duplicate, Interest::READABLE) }?))
    }

    /// Waits for new input. This is edge-triggered: the library must then read everything, because remaining input is not
    /// reported again.
    ///
    /// # Errors
    /// If the runtime shuts down.
    pub async fn readable(&self) -> io::Result<()> {
        self.0.readable().await?.clear_ready();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::fd::AsRawFd;

    use super::*;

    #[tokio::test]
    async fn incoming_data_is_reported_once() {
        let (reader, mut writer) = io::pipe().expect("a pipe");
        let watched = ReadableDescriptor::watch(reader.as_raw_fd()).expect("a watch");
        for _ in 0..2 {
            writer.write_all(b"x").expect("it writes");
            watched.readable().await.expect("readable");
        }
        let again = tokio::time::timeout(std::time::Duration::from_millis(50), watched.readable()).await;
        assert!(again.is_err(), "nothing new came");
    }

    #[tokio::test]
    async fn what_is_not_open_is_an_error() {
        for number in [-1, i32::MIN, i32::MAX] {
            assert!(ReadableDescriptor::watch(number).is_err(), "{number}");
        }
    }
}

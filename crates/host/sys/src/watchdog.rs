//! The kernel's watchdog device (docs.kernel.org/watchdog/watchdog-api.html). Opening the device arms it, even if all later calls
//! fail. So the caller must keep feeding an open device until it has stopped it, or the host is reset.
#![expect(unsafe_code, reason = "ioctl is unsafe; each use says why it is sound")]

use std::ffi::c_int;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use rustix::ioctl::{Getter, Opcode, Setter, Updater, ioctl, opcode};

/// `struct watchdog_info`.
#[repr(C)]
struct Info {
    options: u32,
    firmware_version: u32,
    identity: [u8; 32],
}

/// `WDIOC_GETSUPPORT`: the driver's capabilities.
const GET_SUPPORT: Opcode = opcode::read::<Info>(b'W', 0);
/// `WDIOC_SETOPTIONS`: declared as a read, but the driver takes an `int` as input.
const SET_OPTIONS: Opcode = opcode::read::<c_int>(b'W', 4);
/// `WDIOC_SETTIMEOUT`: takes seconds, and returns the timeout that the device has set.
const SET_TIMEOUT: Opcode = opcode::read_write::<c_int>(b'W', 6);
/// `WDIOC_GETTIMEOUT`: the effective timeout, in seconds.
const GET_TIMEOUT: Opcode = opcode::read::<c_int>(b'W', 7);
/// `WDIOF_MAGICCLOSE`.
const OPTION_MAGIC_CLOSE: u32 = 0x0100;
/// `WDIOS_DISABLECARD`.
const DISABLE: c_int = 0x0001;
/// Writing this before closing lets the device stop. Any other write only feeds it.
const MAGIC_CLOSE: &[u8] = b"V";
const FOOD: &[u8] = b"\0";

/// An open watchdog device. Opening arms it: from then on the host is reset unless it is fed in time, even if other calls fail.
/// Closing does not stop it, unless [`WatchdogDevice::allow_close`] was called or the driver lacks magic close.
#[derive(Debug)]
pub struct WatchdogDevice(File);

impl WatchdogDevice {
    /// Opens the device, which arms it with its own timeout.
    pub fn open(path: &Path) -> io::Result<Self> {
        Ok(Self(File::options().write(true).open(path)?))
    }

    /// Sets the timeout in seconds, and returns the one that the driver reports. A device may support only some values, or only a
    /// fixed one.
    pub fn set_timeout_s(&self, timeout_s: u32) -> io::Result<u32> {
        let mut seconds = c_int::try_from(timeout_s).map_err(|_| io::ErrorKind::InvalidInput)?;
        // SAFETY: the ioctl reads and writes one `int`, which is the argument's type.
        unsafe {
            ioctl(&self.0, Updater::<SET_TIMEOUT, c_int>::new(&mut seconds))?;
        }
        u32::try_from(seconds).map_err(|_| io::ErrorKind::InvalidData.into())
    }

    /// Returns the effective timeout, in seconds.
    pub fn timeout_s(&self) -> io::Result<u32> {
        // SAFETY: the ioctl writes one `int`, which is the argument's type.
        let seconds = unsafe { ioctl(&self.0, Getter::<GET_TIMEOUT, c_int>::new())? };
        u32::try_from(seconds).map_err(|_| io::ErrorKind::InvalidData.into())
    }

    /// Whether the watchdog stays armed when the process that opened it dies. A driver without magic close stops it then.
    pub fn outlives_its_holder(&self) -> io::Result<bool> {
        // SAFETY: the ioctl writes one `struct watchdog_info`, which `Info` matches. Every bit pattern is a valid `Info`.
        let info = unsafe { ioctl(&self.0, Getter::<GET_SUPPORT, Info>::new())? };
        Ok(info.options & OPTION_MAGIC_CLOSE != 0)
    }

    /// Feeds the watchdog, which restarts its countdown.
    pub fn feed(&mut self) -> io::Result<()> {
        self.0.write_all(FOOD)
    }

    /// Stops the watchdog. Fails with `EBUSY` if the driver has `nowayout` set.
    pub fn stop(&self) -> io::Result<()> {
        // SAFETY: the ioctl reads one `int`, which is the argument's type.
        unsafe { ioctl(&self.0, Setter::<SET_OPTIONS, c_int>::new(DISABLE)) }.map_err(Into::into)
    }

    /// Lets the next close stop the watchdog, unless it is fed in between. With `nowayout` it stays armed anyway.
    pub fn allow_close(&mut self) -> io::Result<()> {
        self.0.write_all(MAGIC_CLOSE)
    }
}

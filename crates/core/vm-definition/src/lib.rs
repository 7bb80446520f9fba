//! `pure`: the definitions of VMs, in libvirt's XML and xl's syntax.

mod baseline;
mod boot_entries;
mod chain;
mod cloud_init;
mod definition;
mod device;
mod disk;
mod disk_log;
mod domain;
mod edit;
mod failure_devices;
mod firmware;
mod hardware;
mod installation;
mod need;
mod platform;
mod recipe;
mod requirements;
mod restored;
mod tree;
mod vlan;
mod words;
mod xl;
mod xl_requirements;

pub use baseline::{
    CPU_FEATURES, HostPlatform, LEVEL_3_FEATURES, SharedCpu, comparable_cpu, cpu_with, host_model,
    known_cpu_models, shared_cpu, shared_machine,
};
pub use boot_entries::with_boot_entries;
pub use chain::{
    Chain, ChainError, ChainJob, ChainJobKind, Layer, Merge, NewSnapshot, SNAPSHOTS_MAXIMUM, SavedFirmware,
    Snapshot, SnapshotState,
};
pub use cloud_init::{
    CLOUD_INIT_FOLDER, CLOUD_INIT_VOLUME_BYTES, CloudInit, CloudInitVolume, GuestAddress, SshKey, UserData,
    UserName, is_cloud_init_volume,
};
pub use definition::{Hypervisor, Sizes, VmDefinition};
pub use device::{
    Bus, Card, CardModel, DiskFormat, Drive, DriveKind, ListedCard, ListedDrive, Mac, ScsiModel,
};
pub use disk::{Disk, RemoteImage};
pub use disk_log::{BlockJob, DiskLog};
pub use domain::keeping_tpm_state;
pub use edit::{
    CardChange, ColdReason, DeviceChange, DeviceEdit, DriveChange, EditError, Edited, HotPlug, Live, XlLimit,
};
pub use firmware::{
    FIRMWARE_STATE_MIB, FirmwareState, StateKind, Tpm, firmware_folder, fitted_variables, tpm_socket,
    working_variables,
};
pub use hardware::{BASELINE_NAMESPACE, ChangeScope, Hardware, UpdatedDefinition};
pub use need::{PathRole, Requirement};
pub use platform::{Chipset, Clock, CpuModel, Firmware, GuestOs, HardwareSpec, Identity, MachineType};
pub use recipe::{DefinitionSpec, IdentitySeed};
pub use restored::{RestorePlan, RestoredDefinition, TEST_RESTORE_PREFIX};
pub use vlan::VlanBridge;
pub use words::parse_switch;

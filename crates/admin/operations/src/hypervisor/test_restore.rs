//! The calls that run the VM of a test restore. Its name must begin with [`hafen_vm_definition::TEST_RESTORE_PREFIX`].

pub use hafen_procedures::restore::BootObservation;
use hafen_vm_definition::VmDefinition;

hafen_rpc::calls! {
    /// Boots a VM that ends with this session, and after `lifetime_seconds` at the latest.
    "test-vm.start" => StartTestVm { vm: VmDefinition, lifetime_seconds: u64 } -> ();
    /// Reports on this session's VM.
    "test-vm.observe" => ObserveTestVm {} -> BootObservation;
    /// Ends such a VM of any session, if it exists.
    "test-vm.remove" => RemoveTestVm { name: String } -> ();
}

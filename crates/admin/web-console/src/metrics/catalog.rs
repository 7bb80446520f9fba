//! The names, labels and meanings of all metrics. The manual's page is generated from this list.

/// A family of metrics. It is a counter if its name ends with `_total`, and a gauge otherwise.
#[derive(Debug)]
pub struct Metric {
    pub name: &'static str,
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

impl Metric {
    /// Returns Prometheus's name for the type.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        if self.name.ends_with("_total") { "counter" } else { "gauge" }
    }
}

macro_rules! catalog {
    ($($title:literal { $($constant:ident = $name:literal [$($label:literal),*] $help:literal;)* })*) => {
        $($(pub(super) const $constant: Metric = Metric { name: $name, labels: &[$($label),*], help: $help };)*)*
        /// All metrics, in groups with a title.
        pub const METRICS: &[(&str, &[Metric])] = &[$(($title, &[$($constant),*])),*];
    };
}

catalog! {
    "Cluster" {
        UP = "hafen_up" [] "Whether the daemon of this host answers.";
        QUORATE = "hafen_quorate" [] "Whether this host has quorum.";
        SETTLED = "hafen_settled" [] "Whether the cluster has nothing left to do.";
        COORDINATOR = "hafen_coordinator" [] "Whether this host is the coordinator.";
        FAILED_OPERATIONS = "hafen_failed_operations" [] "Failed operations on record.";
        ALARMS = "hafen_alarms" [] "Resources that ran on several hosts at once.";
        PROTECTION_GAPS = "hafen_protection_gaps" [] "What should protect the cluster and does not.";
        FENCINGS = "hafen_fencings_total" ["host", "result"]
            "Attempts to fence a host that have succeeded or failed. An operator's confirmation counts as a success.";
        MIGRATIONS = "hafen_migrations_total" ["result"] "Live migrations that have succeeded or failed.";
        TASKS = "hafen_tasks" ["state"] "The open and recent tasks in each state.";
        TASK_FAILURE = "hafen_task_last_failure_timestamp_seconds" ["kind"]
            "When a task of this kind last failed. Missing if no recent one has.";
    }
    "Hosts" {
        HOST_ONLINE = "hafen_host_online" ["host"] "Whether a host is online.";
        HOST_INFO = "hafen_host_info" ["host", "state"] "The state of a host, as its label.";
        HOST_CPU = "hafen_host_cpu_ratio" ["host"] "How much of a host's processors is used.";
        HOST_AVAILABLE = "hafen_host_available_bytes" ["host"] "The memory of a host that is free for programs.";
        HOST_MEMORY = "hafen_host_memory_bytes" ["host"] "The total memory of a host.";
        HOST_PRESSURE = "hafen_host_pressure_seconds_total" ["host", "kind"]
            "Time in which some threads of this host waited for cpu, memory or io.";
        HOST_MAY_FAIL = "hafen_host_may_fail" ["host"]
            "Whether all VMs would still run after the loss of a host. Only the coordinator reports it.";
        UNSIZED_VMS = "hafen_unsized_vms" [] "VMs whose size is not known, so that hafen_host_may_fail counts them as empty.";
    }
    "Lease, in a cluster with a lease disk" {
        LEASE_ACTIVE = "hafen_lease_active" [] "Whether the lease counts as a fencing level.";
        LEASE_PROBLEMS = "hafen_lease_problems" [] "Problems of the lease that the status shows.";
        LEASE_HELD = "hafen_lease_held" ["host"] "Whether a host holds its lease, or needs none because it is alone.";
        LEASE_DISK = "hafen_lease_disk_working" ["host"] "Whether a host can use the lease disk.";
        LEASE_NETWORK = "hafen_lease_network_working" ["host"] "Whether the other hosts renew a host's lease by network.";
    }
    "Resources and VMs" {
        RESOURCE_RUNNING = "hafen_resource_running" ["resource"] "On how many hosts a resource is known to be active.";
        RESOURCE_INFO = "hafen_resource_info" ["resource", "state"] "The state of a resource, as its label.";
        VM_SHOULD_RUN = "hafen_vm_should_run" ["vm"] "Whether a VM is configured to run.";
        VM_RUNNING = "hafen_vm_running" ["vm"] "Whether a VM is known to run. It does while it migrates, but not while it is paused.";
        VM_PAUSED = "hafen_vm_paused" ["vm", "reason"] "Present while a VM is paused. The reason is user, io-error, disk-switch or other.";
        VM_HOST = "hafen_vm_host_info" ["vm", "host"] "The host of a VM, as its label. Missing while the VM is off, or its state is unknown.";
    }
    "Storage, bridges and guests" {
        HOST_PROBING = "hafen_host_probing" ["host"] "Whether a host reports on its storage and bridges.";
        STORAGE_FAULT = "hafen_storage_fault" ["host", "storage", "state"]
            "Present while a host cannot read a pool or disk. The state is silent or gone.";
        BRIDGE_FAULT = "hafen_bridge_fault" ["host", "bridge", "state"]
            "Present while a bridge fails on a host. The state is missing, no-carrier, isolated or no-gateway.";
        GUEST_FAULT = "hafen_guest_fault" ["vm", "fault"]
            "Present while a guest has a fault: panic, watchdog, qemu-silent or check-failed.";
        GUEST_RESETS = "hafen_guest_resets" ["vm"] "Restarts of a VM for such faults in the last hour. Missing without any fault or restart.";
        VM_IMPAIRED = "hafen_vm_impaired" ["vm", "cause"]
            "Present while a VM is active and does not work. The cause is storage, network or the guest's fault.";
    }
    "Backups" {
        BACKUP_SUCCESS = "hafen_backup_last_success_timestamp_seconds" ["kind", "vm", "target"]
            "The time of the last good backup, or the last success of another job. The kind is vm, cluster, verify, test-restore or prune.";
        BACKUP_FAILURE = "hafen_backup_last_failure_timestamp_seconds" ["kind", "vm", "target"]
            "When a job last failed. Missing once it has succeeded again.";
        BACKUP_OVERDUE = "hafen_backup_overdue" ["kind", "vm", "target"] "Present while the last good backup is too old for its schedule.";
    }
    "Load of the VMs on this host" {
        SAMPLED = "hafen_load_sampled" [] "Whether the last sample of the VMs has succeeded. With 0, the rest of this group is missing.";
        VM_CPU = "hafen_vm_cpu_seconds_total" ["vm", "host"] "CPU time of a VM, including its emulation.";
        VM_MEMORY = "hafen_vm_memory_bytes" ["vm", "host"] "The host's memory that a VM occupies.";
        VM_DISK_BYTES = "hafen_vm_disk_bytes_total" ["vm", "host", "direction"] "Bytes of each direction, read or write, on all disks of a VM.";
        VM_DISK_OPERATIONS = "hafen_vm_disk_operations_total" ["vm", "host", "direction"] "Completed reads or writes on all disks of a VM.";
        VM_DISK_TIME = "hafen_vm_disk_time_seconds_total" ["vm", "host", "direction"]
            "The total duration of those operations. Its rate divided by theirs is the latency.";
        VM_NETWORK = "hafen_vm_network_bytes_total" ["vm", "host", "direction"]
            "Bytes of each direction, receive or transmit, on all interfaces of a VM, as the guest sees them.";
        VM_PRESSURE = "hafen_vm_pressure_seconds_total" ["vm", "host", "kind"]
            "Time in which some threads of a VM waited for the host's cpu, memory or io.";
    }
}

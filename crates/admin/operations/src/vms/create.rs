//! Creates a VM from a spec.

use hafen_cib::Cib;
use hafen_vm_config::{check_name, format_mib, free_id};
use hafen_vm_definition::{DefinitionSpec, GuestOs, Hypervisor, VmDefinition};

use super::advice;
use super::host_fit::Fit;
use super::resource::{constrain, is_banned};
use super::{DiskSource, DiskSpec, PreparedChange, VmKind, VmSpec, all_stored, refuse};
use crate::hypervisor::{CompleteDefinition, NewFile, identities};
use crate::{Cluster, Failure, images};
/// The package's wrapper that runs pygrub without privileges.
const PV_BOOTLOADER: &str = "/usr/lib/hafen/pygrub-restricted";

/// A change of a new VM's definition, before the hosts check it.
pub(super) type Adjustment<'a> = &'a dyn Fn(VmDefinition) -> Result<VmDefinition, Failure>;

pub(super) fn sizes_in_words(guest: &VmDefinition) -> String {
    let sizes = guest.sizes;
    let most = if sizes.max_memory_mib > sizes.memory_mib {
        format!(" (up to {})", format_mib(sizes.max_memory_mib))
    } else {
        String::new()
    };
    format!(
        "{} of memory{most} and {} CPU{}",
        format_mib(sizes.memory_mib),
        sizes.cpus,
        if sizes.cpus == 1 { "" } else { "s" }
    )
}

/// Returns a spec's disks with its image as the first. If no place for that is given or is the default, it goes to the image's pool.
fn disks_with_image(cib: &Cib, spec: &VmSpec) -> Result<Vec<DiskSpec>, Failure> {
    let mut disks = spec.disks.clone();
    let Some(name) = &spec.image else { return Ok(disks) };
    let image = images::disk_image(cib, name)?;
    if disks.first().is_none_or(|disk| disk.source != DiskSource::Empty) {
        // A cloud image itself has hardly any free space.
        let least = super::default_disk_mib(spec.recipe.hardware.os);
        disks.insert(0, DiskSpec::empty(None, image.mib().max(least)));
    }
    let (storage, first) = (&spec.storage, &mut disks[0]);
    first.source = DiskSource::Image(name.clone());
    let has_place = first.pool.is_some() || storage.pool.is_some() || storage.folder.is_some();
    if !has_place && cib.property("vm-folder").is_none() {
        first.pool = image.pool;
    }
    Ok(disks)
}

impl PreparedChange {
    pub(super) fn must_be_free(&self, name: &str) -> Result<(), Failure> {
        check_name(name).map_err(Failure::NoMachine)?;
        if self.base.document().by_id(name).is_some()
            || all_stored(&self.base).any(|(_, guest)| guest.name == name)
        {
            return refuse(format!("'{name}' exists already. Choose another name"));
        }
        match self.hosts.found().find(|(_, found)| found.name == name) {
            Some((host, _)) => refuse(format!(
                "{host} has a guest named {name}. Choose another name, or run `hafen vm import {name}`"
            )),
            None => Ok(()),
        }
    }

    /// Returns the hypervisor of a new VM, and whether a host has hardware virtualization for it.
    fn choose_hypervisor(&mut self, kind: &VmKind) -> Result<(Hypervisor, bool), Failure> {
        let hosts = &self.hosts.all;
        let has = |kind| hosts.iter().any(|host| host.facts.hypervisors.contains(&kind));
        let hypervisor = match kind {
            VmKind::Hypervisor(chosen) => *chosen,
            _ if has(Hypervisor::Xl) => Hypervisor::Xl,
            _ => Hypervisor::Kvm,
        };
        if hypervisor == Hypervisor::Xl && has(Hypervisor::LibvirtXen) {
            return refuse(
                "libvirt manages Xen here. Create the guest with virt-install, then run `hafen vm import`. \
                 To use xl instead, remove the package libvirt-daemon-driver-xen",
            );
        }
        let has_hardware =
            hosts.iter().any(|host| host.facts.has_hardware && host.facts.hypervisors.contains(&hypervisor));
        if !has_hardware && hypervisor == Hypervisor::Kvm {
            self.lines.push("  No host has KVM, so it is emulated and slow.".to_owned());
        }
        Ok((hypervisor, has_hardware))
    }

    /// Returns a spec's recipe with the paths of its CDs, and with the hardware that the hosts share.
    fn resolve_recipe(
        &mut self,
        spec: &VmSpec,
        hypervisor: Hypervisor,
        has_hardware: bool,
    ) -> Result<DefinitionSpec, Failure> {
        // A discard would release the reserved space of a preallocated disk.
        let mut recipe = DefinitionSpec { discards: spec.storage.is_thin, ..spec.recipe.clone() };
        for cd in [&mut recipe.iso, &mut recipe.drivers].into_iter().flatten() {
            *cd = images::cd_path(&self.base, cd)?;
        }
        if spec.image.is_some() {
            recipe.hardware.os.get_or_insert(GuestOs::Linux);
        }
        let is_pv = hypervisor == Hypervisor::Xl && !has_hardware && !recipe.hardware.is_windows();
        // GRUB for Xen cannot load a zstd kernel, which Debian's cloud images have.
        if is_pv && spec.image.is_some() && recipe.kernel.is_none() && recipe.bootloader.is_none() {
            recipe.bootloader = Some(PV_BOOTLOADER.to_owned());
            self.lines
                .push("  No host has hardware virtualization, so pygrub boots it as a PV guest.".to_owned());
        }
        self.apply_baseline(hypervisor, &mut recipe.hardware)?;
        Ok(recipe)
    }

    fn start_on(&mut self, vm: &str, host: &str) -> Result<(), Failure> {
        crate::hosts::known(&self.base, host)?;
        if is_banned(&self.work, vm, host) {
            return refuse(format!("{host} lacks something that {vm} needs. Choose another host"));
        }
        let id = free_id(self.work.document(), &format!("{vm}-first-start"));
        constrain(&mut self.work, "rsc_location", &id, &[("rsc", vm), ("node", host), ("score", "INFINITY")]);
        self.lines.push(format!("  Start {vm} on {host} if possible. No rule keeps {vm} there afterwards."));
        self.first_start = Some(id);
        Ok(())
    }

    /// Adds a VM that has passed [`Self::judge`], with the files to write for it.
    pub(super) fn add_new(
        &mut self,
        guest: VmDefinition,
        fit: &Fit,
        files: Vec<NewFile>,
        meta: &[(&str, &str)],
    ) -> Result<(), Failure> {
        self.hosts.check_writers(&fit.home, &files)?;
        let is_new = |disk: &hafen_vm_definition::Disk| files.iter().any(|file| file.path == disk.source);
        let has_new_disks = guest.disks.iter().filter(|disk| disk.is_exclusive()).all(is_new);
        let guest = if has_new_disks { guest.after_removed(&self.base)? } else { guest };
        let guest: VmDefinition =
            self.hosts.ask(&fit.home, &CompleteDefinition { vm: guest, is_strict: false })?;
        self.lines.insert(0, format!("Create {} with {}.", guest.name, sizes_in_words(&guest)));
        self.lines.extend(files.iter().map(|file| format!("  {}", file.describe())));
        self.lines.extend(self.hosts.check_space(&self.base, &fit.home, &files, &self.source_bytes)?);
        self.sharers = self.sharers_of(guest.hypervisor, fit, &files);
        self.files = Some((fit.home.clone(), files));
        if let Some(inputs) = guest.cloud_init().map_err(Failure::Machine)? {
            self.lines.extend(inputs.describe());
            self.lines.extend(advice::address_warnings(&self.base, &guest, &inputs));
            self.next_steps.extend(advice::login_steps(&guest, &inputs));
        }
        self.add(&guest, meta);
        self.store(&guest.id(), guest, fit);
        Ok(())
    }

    fn create(&mut self, spec: &VmSpec, restrict: bool, adjust: Adjustment<'_>) -> Result<(), Failure> {
        let name = &spec.recipe.name;
        self.must_be_free(name)?;
        let (hypervisor, has_hardware) = self.choose_hypervisor(&spec.kind)?;
        let recipe = self.resolve_recipe(spec, hypervisor, has_hardware)?;
        let disks = disks_with_image(&self.base, spec)?;
        let (mut drives, mut files) = (Vec::new(), Vec::new());
        for (number, disk) in (1..).zip(&disks) {
            let planned = self.plan_disk(hypervisor, name, number, disk, &spec.storage)?;
            drives.push(planned.drive);
            files.extend(planned.file);
        }
        drives.extend_from_slice(&spec.cds);
        let mut guest = adjust(recipe.definition(hypervisor, has_hardware, &drives, identities())?)?;
        if spec.image.is_some() || !spec.cloud_init.is_empty() {
            guest = guest.with_cloud_init(&spec.cloud_init)?;
        }
        let (guest, state_files) = self.plan_firmware(guest, &spec.storage, &spec.firmware)?;
        files.extend(state_files);
        let fit = self.fit_new(&guest, &files, &[])?;
        self.judge(name, &guest, &fit, restrict)?;
        self.lines.splice(0..0, advice::hardware_lines(&recipe, &guest));
        self.next_steps.extend(advice::installation_steps(&recipe, &disks));
        let priority = spec.priority.map(|priority| priority.to_string());
        let meta = [
            priority.as_deref().map(|priority| ("priority", priority)),
            spec.is_stopped.then_some(("target-role", "Stopped")),
        ];
        self.add_new(guest, &fit, files, &meta.into_iter().flatten().collect::<Vec<_>>())?;
        self.lines.extend(advice::warnings(&recipe, &disks));
        Ok(())
    }
}

impl Cluster {
    /// Prepares a new VM. With `restrict`, it is banned from the hosts that lack something it needs.
    pub fn prepare_creation(&mut self, spec: &VmSpec, restrict: bool) -> Result<PreparedChange, Failure> {
        self.prepare_creation_on(spec, restrict, None)
    }

    /// Like [`Self::prepare_creation`]. A libvirt or xl VM first starts on `host` if it can, and is not held there afterwards.
    pub fn prepare_creation_on(
        &mut self,
        spec: &VmSpec,
        restrict: bool,
        host: Option<&str>,
    ) -> Result<PreparedChange, Failure> {
        match spec.plain_definition()? {
            Some(definition) => self.prepare_plain(definition),
            None => self.prepare_stored(spec, restrict, host, &Ok),
        }
    }

    /// Prepares a new VM of libvirt or xl.
    pub(super) fn prepare_stored(
        &mut self,
        spec: &VmSpec,
        restrict: bool,
        host: Option<&str>,
        adjust: Adjustment<'_>,
    ) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        change.create(spec, restrict, adjust)?;
        if let Some(host) = host.filter(|_| !spec.is_stopped) {
            change.start_on(&spec.recipe.name, host)?;
        }
        self.foresee(change)
    }
}

//! Handles the calls about VMs, their files and the hypervisor.

use hafen_hypervisor::files::{definition, real, resolved};
use hafen_hypervisor::{identify, images, overlays};
use hafen_operations::hypervisor::{self as call, HypervisorFacts, ReportedVm};
use hafen_vm_definition::{Chain, ChangeScope, Hypervisor, VmDefinition};

use crate::libvirt::{self, Libvirt};
use crate::methods::Methods;
use crate::{console, files, grow, hardware, offers, running, xl, xl_disks};

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|_: call::GetFacts| facts());
    methods.add(crate::platform::read);
    methods.add(|call::ListVms { files }| guests(&files));
    methods.add_with_state(|state, call::MarkPaths { needs, name }| state.files.mark(&needs, &name));
    methods.add_with_state(|state, call::CheckNeeds { needs, marks }| {
        needs.iter().map(|need| offers::offer(need, &needs, &marks, &state.files)).collect()
    });
    methods.add_with_state(|state, call::OpenConsole { resource, kind }| {
        state.console = Some(console::open(&resource, kind)?);
        Ok(())
    });
    add_files(methods);
    add_definitions(methods);
    add_disks(methods);
    add_domains(methods);
}

fn add_files(methods: &mut Methods) {
    methods.add(|call::ResolvePaths { paths }| Ok(paths.iter().map(|path| resolved(path)).collect()));
    methods.add_with_state(|state, call::CreateFile { file }| state.files.make(&file));
    methods.add_with_state(|state, _: call::KeepFiles| {
        state.files.keep();
        Ok(())
    });
    methods.add(|call::RemoveFile { path }| files::remove(&path));
    methods.add(|call::GetModified { path }| Ok(overlays::modified_ms(&path)));
}

fn add_definitions(methods: &mut Methods) {
    methods.add(|call::CompleteDefinition { vm, is_strict }| complete(vm, is_strict));
    methods.add(|call::PutCloudInitVolume { resource, path, bytes }| {
        hafen_hypervisor::cloud_init::put(&resource, &path, &bytes)
    });
    methods.add(|call::GetLiveDefinition { vm }| match is_xl(&vm) {
        true => xl_disks::accept(&vm),
        false => Libvirt::of(&vm)?.follow(&vm, ChangeScope::All).map(|followed| followed.definition),
    });
    methods.add(|call::CompareDefinitions { vms }| {
        vms.iter().map(|vm| running(vm).map(|live| live.and_then(|live| vm.against(&live)))).collect()
    });
    methods.add(|call::FollowDisks { vm }| match is_xl(&vm) {
        true => xl_disks::follow(&vm),
        false => Libvirt::of(&vm)?.follow(&vm, ChangeScope::Disks),
    });
    methods.add(|call::AcceptChanges { vm }| Libvirt::of(&vm)?.follow(&vm, ChangeScope::All));
    methods.add(|call::SetBaseline { vm, baseline }| match is_xl(&vm) {
        true => xl_disks::set_baseline(&vm, &baseline),
        false => Libvirt::of(&vm)?.set_baseline(&vm, &baseline),
    });
    methods.add(|call::ReleaseDefinition { vm }| match is_xl(&vm) {
        true => xl::release(&vm),
        false => Libvirt::of(&vm)?.release(&vm),
    });
}

fn add_disks(methods: &mut Methods) {
    methods.add(|call::GetBases { images }| images.iter().map(|image| bases(image)).collect());
    methods.add(|call::GetFootprints { sources }| {
        Ok(sources.iter().map(|(source, is_qcow)| images::footprint(source, *is_qcow)).collect())
    });
    methods.add(|_: call::KeepsChains| Ok(()));
    methods.add(|call::GetOverlays { vm }| Ok(overlays::newer(&vm)));
    methods.add(|call::GetDiskSize { vm, target }| grow::size_mib(&vm, &target));
    methods.add(|call::GrowDisk { vm, target, mib }| grow::grow(&vm, &target, mib));
    methods.add_with_state(|state, _: call::AwaitDiskChanges| {
        state.disks.wait().map_err(|error| error.to_string())
    });
}

fn add_domains(methods: &mut Methods) {
    methods.add(|call::Balloon { vm }| match is_xl(&vm) {
        true => xl::balloon(&vm),
        false => Libvirt::of(&vm)?.balloon(&vm),
    });
    methods.add(|_: call::ListBusyDomains| {
        let busy = libvirt::connections()?.into_iter().map(|(_, mut connection)| connection.busy_domains());
        busy.collect::<Result<Vec<_>, _>>().map(|names| names.concat())
    });
    methods.add(|call::IdentifyDomains { vms }| {
        Ok(vms.iter().map(|(id, file)| identify::here(id, file)).collect())
    });
    methods.add_with_state(|state, call::WatchDomains { vms }| {
        state.inventory.watch(vms);
        Ok(())
    });
    methods.add_with_state(|state, call::ListDomains { skip }| state.inventory.list(&skip));
    methods.add_with_state(|state, call::PauseCopy { resource, instance }| {
        state.inventory.pause(&resource, instance)
    });
}

/// Has the hypervisor check and complete a definition, without showing it the user data of cloud-init.
fn complete(vm: VmDefinition, is_strict: bool) -> Result<VmDefinition, String> {
    // The definitions that snapshots have saved can have user data too.
    let (public, user_data) = vm.with_chain(&Chain::default())?.split_user_data()?;
    let completed = match is_xl(&vm) {
        true => xl::check(&public).map(|()| vm)?,
        false => {
            let completed = Libvirt::of(&vm)?.complete(&public, is_strict)?;
            completed.joined_with_user_data(user_data)?.with_chain(&vm.chain)?
        }
    };
    // Invalid inputs would otherwise show only at the next start, which may be a failover.
    completed.cloud_init_volume()?;
    Ok(completed)
}

fn is_xl(vm: &VmDefinition) -> bool {
    vm.hypervisor == Hypervisor::Xl
}

fn bases(image: &str) -> Result<Vec<String>, String> {
    let paths = real(image).map(|image| images::bases(&image)).unwrap_or_default();
    let texts = paths.into_iter().map(|path| path.into_os_string().into_string());
    texts.collect::<Result<_, _>>().map_err(|_| format!("the path of a backing file of {image} is not UTF-8"))
}

fn facts() -> Result<HypervisorFacts, String> {
    let managed = libvirt::connections()?.into_iter().map(|(hypervisor, _)| hypervisor);
    let mut facts = xl::facts()?.unwrap_or_else(hardware::facts);
    facts.hypervisors.extend(managed);
    Ok(facts)
}

pub(crate) fn guests(paths: &[String]) -> Result<Vec<ReportedVm>, String> {
    let mut all = Vec::new();
    for (_, mut connection) in libvirt::connections()? {
        all.extend(connection.guests()?);
    }
    // xl also lists the domains of libvirt.
    let mut of_xl = xl::guests()?;
    of_xl.retain(|found| all.iter().all(|known| known.name != found.name));
    all.extend(of_xl);
    all.extend(paths.iter().filter_map(|path| {
        let vm = definition(path.as_ref())?;
        Some(ReportedVm {
            name: vm.name.clone(),
            defined: Some(vm),
            file: Some(path.clone()),
            ..ReportedVm::default()
        })
    }));
    Ok(all)
}

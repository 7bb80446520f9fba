//! This host's CPUs and memory.

use std::fs;
use std::path::Path;

use hafen_operations::hypervisor::{HostSupport, HypervisorFacts};

use crate::xl;

/// A host keeps a sixteenth of its memory for itself, within these bounds in MiB.
const RESERVE_MIB: (u64, u64) = (256, 8192);
const HUGE_PAGES_FOLDER: &str = "/sys/kernel/mm/hugepages";
/// Prefixes of the CPU flags on which a running guest can depend. Hosts of the previous release report only these.
const GUEST_FLAGS: &str = "adx aes amx avx bmi f16c fma gfni hle invpcid la57 movbe pcid pclmulqdq pku popcnt rdrand rdseed rtm sha_ni sse \
    ssse vaes xsave";
/// More such flags, by their full names. Linux 6.1 knows them all, so a newer kernel on one host makes no difference.
const MORE_GUEST_FLAGS: &str = "3dnowprefetch abm cldemote clflushopt clwb clzero cx16 fsgsbase lahf_lm misalignsse movdir64b movdiri \
    pdpe1gb pni rdpid rdtscp serialize smap smep tbm tsxldtrk umip vpclmulqdq waitpkg wbnoinvd xop";

fn text(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

pub(crate) fn meminfo_kib(field: &str) -> u64 {
    let kib =
        |line: &str| line.strip_prefix(field)?.strip_prefix(':')?.split_whitespace().next()?.parse().ok();
    text("/proc/meminfo").lines().find_map(kib).unwrap_or(0)
}

/// Returns the memory and CPUs of a host without Xen.
pub(crate) fn facts() -> HypervisorFacts {
    let total_mib = meminfo_kib("MemTotal") / 1024;
    HypervisorFacts {
        memory_mib: total_mib.saturating_sub((total_mib / 16).clamp(RESERVE_MIB.0, RESERVE_MIB.1)),
        huge_pages_mib: meminfo_kib("Hugetlb") / 1024,
        cpus: text("/proc/cpuinfo").lines().filter(|line| line.starts_with("processor")).count() as u64,
        has_hardware: fs::exists("/dev/kvm").unwrap_or(false),
        ..HypervisorFacts::default()
    }
}

/// Returns the memory that is reserved as huge pages of this size, or of the default size for `None`.
pub(crate) fn huge_pages_mib(size_kib: Option<u64>) -> u64 {
    let size_kib = size_kib.unwrap_or_else(|| meminfo_kib("Hugepagesize"));
    let count: u64 =
        text(format!("{HUGE_PAGES_FOLDER}/hugepages-{size_kib}kB/nr_hugepages")).trim().parse().unwrap_or(0);
    count.saturating_mul(size_kib) / 1024
}

pub(crate) fn has_cpu(number: u32) -> Result<bool, String> {
    let is_in = |range: &str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        first
            .parse()
            .ok()
            .zip(last.parse().ok())
            .is_some_and(|(first, last): (u32, u32)| (first..=last).contains(&number))
    };
    // Domain-0 sees only its own virtual CPUs.
    let of_xen = xl::count("nr_cpus")?.map(|count| u64::from(number) < count);
    Ok(of_xen.unwrap_or_else(|| text("/sys/devices/system/cpu/online").trim().split(',').any(is_in)))
}

pub(crate) fn has_numa_node(number: u32) -> Result<bool, String> {
    let of_xen = xl::count("nr_nodes")?.map(|count| u64::from(number) < count);
    Ok(number == 0
        || of_xen.unwrap_or_else(|| Path::new(&format!("/sys/devices/system/node/node{number}")).exists()))
}

pub(crate) fn cpu_offer() -> HostSupport {
    let all = text("/proc/cpuinfo");
    let field = |name| all.lines().find(|line| line.starts_with(name)).and_then(|line| line.split_once(':'));
    let words = |name| field(name).into_iter().flat_map(|(_, value)| value.split_whitespace());
    let flags =
        words("flags").filter(|flag| GUEST_FLAGS.split_whitespace().any(|start| flag.starts_with(start)));
    let more = words("flags").filter(|flag| MORE_GUEST_FLAGS.split_whitespace().any(|name| name == *flag));
    HostSupport {
        identity: words("vendor_id").chain(flags).collect::<Vec<_>>().join(" "),
        more_features: Some(more.map(str::to_owned).collect()),
        ..HostSupport::default()
    }
}

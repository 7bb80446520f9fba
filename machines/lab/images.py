"""Kernels and disk images, built from Debian's packages and Hafen's, and cached."""

import fcntl
import gzip
import lzma
import shutil
import struct
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from .common import CACHE, PROJECT, SOURCES, contained, digest, run, say

SUITES = {"12": "bookworm", "13": "trixie"}
# What each kind of image has installed.
KINDS = {
    "libvirt": ["hafen", "hafen-pacemaker", "libvirt-daemon-system", "libvirt-clients"],
    "bare": [],
    # No Hafen yet. Installing libvirt under emulation would take minutes.
    "hypervisor": ["libvirt-daemon-system", "libvirt-clients", "ifupdown", "bridge-utils"],
    "hafen": ["hafen", "hafen-pacemaker"],
    "nfs": ["hafen", "hafen-pacemaker", "nfs-kernel-server"],
    "libvirt-xen": [
        "hafen",
        "hafen-pacemaker",
        "libvirt-daemon-system",
        "libvirt-clients",
        "libvirt-daemon-driver-xen",
    ],
    "site": [
        *("hafen", "hafen-pacemaker", "libvirt-daemon-system", "libvirt-clients", "ifupdown", "ifenslave"),
        *("open-iscsi", "multipath-tools", "lvm2", "lvm2-lockd", "dlm-controld", "nfs-kernel-server", "bridge-utils"),
        *("drbd-utils", "ocfs2-tools", "ovmf", "swtpm-tools"),
    ],
    "pacemaker": ["pacemaker", "pacemaker-cli-utils", "crmsh"],
    "sbd": ["pacemaker", "pacemaker-cli-utils", "crmsh", "sbd", "open-iscsi"],
}
# The initrds of the Xen guest, with their drivers. Each driver makes its boot slower.
XEN_GUESTS = {
    "initrd": ["xen-blkfront", "xen_wdt"],
    "initrd-devices": ["xen-blkfront", "xen-netfront", "vfat", "nls_cp437", "nls_ascii"],
}
# Debian 12's last hypervisor with shadow paging, which the live migration of PV guests needs.
OLD_XEN = "xen-hypervisor-4.17-amd64=4.17.5+72-g01140da4e8-1"


@dataclass(frozen=True)
class Build:
    """What is tested: a hafen executable, on a release of Debian."""

    debian: str
    program: Path


def cached(name: str, key: str, make: Callable[[Path], None]) -> Path:
    """The folder that `make` fills, once for each key. It replaces those of other keys."""
    folder = CACHE / name / key
    folder.parent.parent.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        # Another lab of the same run may be building it.
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            say(f"building {name}")
            began = time.monotonic()
            shutil.rmtree(folder.parent, ignore_errors=True)
            unfinished = folder.with_suffix(".new")
            unfinished.mkdir(parents=True)
            make(unfinished)
            unfinished.rename(folder)
            say(f"built {name} in {time.monotonic() - began:.0f} s")
    return folder


def base(debian: str) -> Path:
    """A folder with Debian's `root`, and the ssh `key` of its machines."""
    script = SOURCES / "bootstrap.sh"

    def make(folder: Path) -> None:
        contained(script, SUITES[debian], folder / "root", limit=1200)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "lab", "-f", folder / "key")

    return cached(f"debian{debian}/base", digest(script), make)


def boot_files(debian: str) -> Path:
    """A folder with what hosts and guests boot from. Nothing is compressed: unpacking is slow under emulation."""
    root = base(debian) / "root"

    def make(folder: Path) -> None:
        (folder / "vmlinux").write_bytes(unpack_kernel(max(root.glob("boot/vmlinuz-*")).read_bytes()))
        (folder / "xen").write_bytes(gzip.decompress(max(root.glob("boot/xen-*.gz")).read_bytes()))
        drivers = ["virtio_pci", "virtio_blk", "virtio_net", "crc32c_generic", "ext4"]
        (folder / "initrd").write_bytes(initrd(root, SOURCES / "host-init", drivers))
        for name, modules in XEN_GUESTS.items():
            (folder / f"guest-{name}").write_bytes(initrd(root, SOURCES / "guests/xen-init", modules))
        run("as", "--32", "-o", folder / "boot-sector", SOURCES / "guests/boot-sector.s")
        run("objcopy", "-O", "binary", "-j", ".text", folder / "boot-sector")

    key = digest(root.parent / "key.pub", SOURCES / "host-init", SOURCES / "guests", Path(__file__))
    return cached(f"debian{debian}/boot", key, make)


def old_xen() -> Path:
    """A hypervisor for Debian 12 that can migrate the lab's guest."""

    def make(folder: Path) -> None:
        contained("mmdebstrap", "--variant=extract", f"--include={OLD_XEN}", "bookworm", folder / "root", limit=600)
        (folder / "xen").write_bytes(gzip.decompress(max(folder.glob("root/boot/xen-*.gz")).read_bytes()))
        shutil.rmtree(folder / "root")

    return cached("debian12/old-xen", digest(OLD_XEN), make) / "xen"


def unpack_kernel(image: bytes) -> bytes:
    """The ELF file in a bzImage. The offsets are those of Linux's x86 boot protocol."""
    offset, length = struct.unpack_from("<II", image, 0x248)
    start = (image[0x1F1] + 1) * 512 + offset
    payload = image[start : start + length - 4]
    return lzma.decompress(payload) if payload.startswith(b"\xfd7zXZ") else run("zstd", "-d", stdin=payload)


def initrd(root: Path, init: Path, drivers: list[str]) -> bytes:
    version = max(root.glob("usr/lib/modules/*")).name
    lines = run("chroot", root, "modprobe", "-S", version, "--show-depends", "-a", *drivers).decode().splitlines()
    modules = dict.fromkeys(line.split()[1] for line in lines if line.startswith("insmod"))
    with tempfile.TemporaryDirectory() as name:
        top = Path(name)
        for folder in ("bin", "sbin", "dev", "proc", "root", "modules"):
            (top / folder).mkdir()
        shutil.copy(root / "usr/bin/busybox", top / "bin")
        (top / "bin/mount").symlink_to("busybox")
        shutil.copy(init, top / "init")
        (top / "init").chmod(0o755)
        for position, module in enumerate(modules):
            code = (root / module.lstrip("/")).read_bytes()
            (top / f"modules/{position:02}.ko").write_bytes(lzma.decompress(code) if module.endswith(".xz") else code)
        return run("cpio", "-o", "-H", "newc", stdin=run("find", ".", cwd=top), cwd=top)


@cache
def packages(build: Build) -> Path:
    """A folder with the packages in `hafen`, and the same with a higher version in `next`."""

    def make(folder: Path) -> None:
        for name, version in (("hafen", "0.1.0"), ("next", "0.1.1")):
            options = ["--debian", build.debian, "--version", version, "--quick", "--without-lab"]
            run(PROJECT / "packaging/build", *options, build.program, folder / name, limit=300)

    return cached(f"debian{build.debian}/packages", digest(build.program, PROJECT / "packaging"), make)


def image(build: Build, kind: str) -> Path:
    """The root disk that all machines of a lab share, read-only."""
    boot, script = boot_files(build.debian), SOURCES / "customize.sh"
    # The guest of the labs in namespaces, for scenarios that need Linux under QEMU.
    has_linux_guest = kind == "site"
    guest = [PROJECT / "guest" / name for name in ("build.sh", "init", "writer.c")] if has_linux_guest else []

    def make(folder: Path) -> None:
        work = folder / "work"
        shutil.copytree(SOURCES / "files", work / "extra")
        shutil.copytree(packages(build), work / "extra/srv")
        (work / "extra/srv/guest").mkdir()
        shutil.copy(boot / "vmlinux", work / "extra/srv/guest/vmlinux")
        for name in XEN_GUESTS:
            shutil.copy(boot / f"guest-{name}", work / "extra/srv/guest" / name)
        if has_linux_guest:
            run(PROJECT / "guest/build.sh", work / "extra/srv/guest/linux", limit=600)
        contained(script, base(build.debian) / "root", work, folder / "disk", *KINDS[kind], limit=600)
        shutil.rmtree(work)

    key = digest(boot.name, packages(build).name, script, SOURCES / "files", *guest)
    return cached(f"debian{build.debian}/image-{kind}", key, make) / "disk"

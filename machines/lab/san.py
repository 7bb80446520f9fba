"""An iSCSI SAN on tgt: one target with CHAP, and a portal in each of two networks."""

import os
import subprocess
import time

from .common import NETWORKS, STATE, LabError, run

TARGET = "iqn.2026-01.org.example:san"
# In MiB, by LUN number. LUN 2 holds a file system.
SIZES = {1: 256, 2: 64, 3: 64}
# Each host also has a disk of its own.
LOCAL_MIB = 512
# The hosts that have a target of their own.
own_targets: set[str] = set()


def make_disks(hosts: list[str]) -> None:
    for host in hosts:
        run("truncate", f"--size={LOCAL_MIB}M", STATE / f"{host}-local.disk")
    for lun, mib in SIZES.items():
        run("truncate", f"--size={mib}M", STATE / f"lun{lun}.disk")
    run("mke2fs", "-q", "-t", "ext4", STATE / "lun2.disk")


def administer(words: str) -> None:
    run("tgtadm", "--lld", "iscsi", *words.split(), cwd=STATE)


def map_own_lun(host: str, *, is_mapped: bool) -> None:
    """Maps or unmaps the disk of vm2 for one host. tgt cannot hide a LUN from an initiator, so each has a target."""
    target = 10 + int(host.removeprefix("host"))
    unit = f"--mode logicalunit --tid {target} --lun 1"
    if not is_mapped:
        administer(f"{unit} --op delete")
        return
    if host not in own_targets:
        administer(f"--mode target --op new --tid {target} --targetname iqn.2026-01.org.example:own-{host}")
        administer(f"--mode target --op bind --tid {target} --initiator-address ALL")
        own_targets.add(host)
    administer(f"{unit} --op new --backing-store vm2.disk")
    administer(f"{unit} --op update --params scsi_id=abcdef02,scsi_sn=abcdef02")


def grow(lun: int) -> None:
    """Doubles a LUN. tgt reads the size only when it opens the file, for which the LUN is briefly offline."""
    run("truncate", f"--size={2 * SIZES[lun]}M", STATE / f"lun{lun}.disk")
    for parameter in ("online=0", f"path=lun{lun}.disk"):
        administer(f"--mode logicalunit --op update --tid 1 --lun {lun} --params {parameter}")


def start() -> None:
    os.environ["TGT_IPC_SOCKET"] = str(STATE / "tgt")
    portals = ",".join(f"portal={NETWORKS[network]}.1:3260" for network in ("san-a", "san-b"))
    subprocess.Popen(["tgtd", "--foreground", "--iscsi", portals], cwd=STATE, stdin=subprocess.DEVNULL)
    for _ in range(100):
        try:
            administer(f"--mode target --op new --tid 1 --targetname {TARGET}")
            break
        except LabError:
            time.sleep(0.1)
    for lun in SIZES:
        administer(f"--mode logicalunit --op new --tid 1 --lun {lun} --backing-store lun{lun}.disk")
    administer("--mode account --op new --user hafen --password lab-secret-123")
    administer("--mode account --op bind --tid 1 --user hafen")
    administer("--mode target --op bind --tid 1 --initiator-address ALL")

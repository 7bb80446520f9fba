"""What a guest did, read from its disk from outside the machines. It does not depend on what the cluster reports."""

from dataclasses import dataclass, field

# Each guest's file, and where its disk begins there. web has the first volume of a volume group on LUN 1.
PLACES = {"vm1": ("vm1.disk", 0), "vm2": ("vm2.disk", 0), "web": ("lun1.disk", 1 << 20)}
OFFSET = 512
SIZE = 16


@dataclass
class Heartbeats:
    """A heartbeat is 8 bytes that identify a boot of the guest, and a count."""

    boots: list[str] = field(default_factory=list)
    beats: int = 0
    ran_twice: bool = False
    last: str = bytes(SIZE).hex()

    def see(self, heartbeat: bytes) -> None:
        if heartbeat.hex() == self.last:
            return
        self.last = heartbeat.hex()
        self.beats += 1
        boot = heartbeat[:8].hex()
        if boot not in self.boots:
            self.boots.append(boot)
        elif boot != self.boots[-1]:
            self.ran_twice = True

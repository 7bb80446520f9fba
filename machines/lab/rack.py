"""The process that owns a lab: networks, machines, power and fence devices.

It is the first process of a PID and a network namespace, so everything ends with it.
A request is a line of words. The answer is text, up to the end of the connection.
"""

import json
import os
import select
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from pathlib import Path

from . import devices, heartbeats, san
from .common import NETWORKS, STATE, LabError, run
from .machine import Machine, Spec

# For fence_monitor.
POWER_ADDRESS = (f"{NETWORKS['management']}.1", 7000)


class Rack:
    def __init__(self, spec: Spec) -> None:
        self.machines = {name: Machine(name, spec) for name in spec.hosts}
        self.guests = {name: heartbeats.Heartbeats() for name in heartbeats.PLACES}
        # Every change of power: "host1 off pdu".
        self.journal: list[str] = []

    def answer(self, words: list[str]) -> str:
        match words:
            case ["hosts"]:
                return "\n".join(self.machines)
            case ["power", host, "on" | "off" | "status" as action, by]:
                return self.power(self.machine(host), action, by)
            case ["link", host, network, "up" | "down" as state] if network in NETWORKS:
                # At the switch, so that it lasts when the machine is power-cycled.
                for card in (at for at, one in enumerate(self.machine(host).spec.cards()) if one == network):
                    run("ip", "link", "set", f"{host}-{card}", state)
            case ["cable", host, card, "in" | "out" as state]:
                self.machine(host).monitor("set_link", {"name": card, "up": state == "in"})
            case ["lun", host, "map" | "unmap" as action]:
                san.map_own_lun(self.machine(host).name, is_mapped=action == "map")
            case ["lun", "1" | "2" | "3" as lun, "grows"]:
                san.grow(int(lun))
            case ["gateway", "up" | "down" as state]:
                run("ip", "address", "add" if state == "up" else "del", f"{NETWORKS['lan']}.1/24", "dev", "lan")
            case ["journal"]:
                return "\n".join(self.journal)
            case ["guest", name] if name in self.guests:
                return json.dumps(asdict(self.guests[name]))
            case ["mark"]:
                for guest in self.guests.values():
                    guest.pause = 0
            case ["save", *folder]:
                self.save(Path(" ".join(folder)))
            case ["load", *folder]:
                self.load(Path(" ".join(folder)))
            case ["down"]:
                os._exit(0)
            case _:
                raise LabError(f"unknown request: {' '.join(words)}")
        return ""

    def machine(self, name: str) -> Machine:
        if name not in self.machines:
            raise LabError(f"there is no machine '{name}', only {', '.join(self.machines)}")
        return self.machines[name]

    def power(self, machine: Machine, action: str, by: str) -> str:
        if action == "on" and not machine.is_on():
            machine.power_on()
        elif action == "off" and machine.is_on():
            machine.power_off()
        if action != "status":
            self.journal.append(f"{machine.name} {action} {by}")
        return "on" if machine.is_on() else "off"

    def save(self, folder: Path) -> None:
        """All machines pause together, so that none misses another."""
        running = [machine for machine in self.machines.values() if machine.is_on()]
        try:
            for machine in running:
                machine.monitor("stop")
            list(ThreadPoolExecutor().map(lambda one: one.save_memory(folder / f"{one.name}.memory"), running))
            run("cp", STATE / "spec.json", *STATE.glob("*.qcow2"), *STATE.glob("*.disk"), folder)
        finally:
            for machine in running:
                machine.monitor("cont")

    def load(self, folder: Path) -> None:
        saved = {self.machine(file.stem): file for file in folder.glob("*.memory")}
        list(ThreadPoolExecutor().map(Machine.load_memory, saved, saved.values()))
        for machine in saved:
            machine.monitor("cont")

    def watch_guests(self) -> None:
        disks = [
            (name, file.name, os.open(file, os.O_RDONLY), start + heartbeats.OFFSET)
            for name, (pattern, start) in heartbeats.PLACES.items()
            for file in STATE.glob(pattern)
        ]
        while True:
            for name, copy, disk, offset in disks:
                self.guests[name].see(os.pread(disk, heartbeats.SIZE, offset), copy, time.monotonic())
            time.sleep(0.02)

    def serve(self, connection: socket.socket) -> None:
        connection.settimeout(10)
        words = connection.makefile(errors="replace").readline(4096).rstrip("\n").split(" ")
        try:
            if connection.family != socket.AF_UNIX and words[0] not in ("hosts", "power"):
                raise LabError("machines may only switch power")
            text = self.answer(words)
        except (LabError, OSError) as error:
            text = f"error: {error}"
        connection.sendall(f"{text}\n".encode())


def make_networks(spec: Spec) -> None:
    lines = ["link set lo up"]
    for number, (network, prefix) in enumerate(NETWORKS.items()):
        # A fixed address: machines from a snapshot remember it.
        lines += [f"link add {network} up address 52:54:00:00:0{number}:ff type bridge forward_delay 0"]
        lines += [f"address add {prefix}.1/24 dev {network}"]
    for card, network in enumerate(spec.cards()):
        for host in spec.hosts:
            lines += [f"tuntap add {host}-{card} mode tap", f"link set {host}-{card} master {network} up"]
    lines += [f"address add {address}/24 dev management" for address in devices.addresses(spec.hosts)]
    run("ip", "-batch", "-", stdin="\n".join(lines).encode())


def main() -> None:
    spec = Spec.read(STATE)
    rack = Rack(spec)
    make_networks(spec)
    devices.start(spec.hosts)
    if spec.san:
        san.start()
    threading.Thread(target=rack.watch_guests, daemon=True).start()
    listeners = [socket.create_server(POWER_ADDRESS), socket.create_server(str(STATE / "rack"), family=socket.AF_UNIX)]
    while True:
        for listener in select.select(listeners, [], [])[0]:
            with listener.accept()[0] as connection:
                try:
                    rack.serve(connection)
                except OSError as error:
                    print(f"a client went away: {error}", file=sys.stderr)


if __name__ == "__main__":
    main()

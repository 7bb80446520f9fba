"""Runs on a host of a lab, in front of the sockets of libvirtd and of Hafen's daemon, and holds tasks at their steps.

It prints the name of each point that a task reaches, and holds the task until it reads a line. The line `kill` also kills
the caller, and `kill and hold` then holds the task's next step for one more line. After the end of its input it holds nothing.
The real sockets have the suffix `.real` meanwhile, and the test renames them back.
"""

import json
import os
import re
import signal
import socket
import struct
import sys
import threading
from collections import Counter

LIBVIRT, DAEMON = "/run/libvirt/libvirt-sock", "/run/hafen/daemon.sock"
PROGRAM, QEMU_PROGRAM = 0x20008086, 0x20008087
# The procedures of libvirt's protocol that change a VM.
CALLS = {
    28: "resume",
    34: "suspend",
    164: "abort",
    185: "snapshot",
    237: "job end",
    290: "commit",
    335: "freeze",
    336: "thaw",
    345: "copy",
    421: "backup",
}
turn, counts, states = threading.Lock(), Counter(), set()


def pid_of(client):
    return struct.unpack("3i", client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]


def hold(name, client):
    counts[name] += 1
    try:
        os.write(1, f"{name} {counts[name]}\n".encode())
    except BrokenPipeError:
        return
    if (line := sys.stdin.readline()).startswith("kill"):
        os.kill(pid_of(client), signal.SIGKILL)
        if line == "kill and hold\n":
            sys.stdin.readline()
        raise ConnectionAbortedError


def hold_new_step(client):
    """Each step connects to its own daemon. States that differ only in numbers are the same step, polling."""
    with open(f"/proc/{pid_of(client)}/cmdline") as line:
        if "daemon" not in line.read().split("\0"):
            return
    with turn, open("/var/lib/hafen/tasks.json") as table:
        now = {re.sub(r"\d+", "", record["state"] or "") for record in json.load(table)["open"]}
        if now - states:
            states.update(now)
            hold("step", client)


def call_name(packet):
    program, _, procedure = struct.unpack_from(">III", packet, 4)
    if program == QEMU_PROGRAM:
        return next((word for word in ("freeze", "thaw") if f"guest-fsfreeze-{word}".encode() in packet), None)
    return CALLS.get(procedure) if program == PROGRAM else None


def copy_packets(source, target, pending, is_request):
    stream = source.makefile("rb")
    while len(packet := stream.read(4)) == 4:
        packet += stream.read(int.from_bytes(packet, "big") - 4)
        serial = packet[20:24]
        name = call_name(packet) if is_request else pending.pop(serial, None)
        if name:
            if is_request:
                pending[serial] = name
            with turn:
                hold(("before " if is_request else "after ") + name, source if is_request else target)
        target.sendall(packet)


def copy_bytes(source, target, *_):
    while (received := socket.recv_fds(source, 1 << 16, 8))[0]:
        data, files = received[:2]
        target.sendall(data[socket.send_fds(target, [data], files) :] if files else data)
        for file in files:
            os.close(file)


def copy_all(copy, source, target, *arguments):
    try:
        copy(source, target, *arguments)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        for side in (source, target):
            try:
                side.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass


def relay(path, client):
    server, pending = socket.socket(socket.AF_UNIX), {}
    if server.connect_ex(path + ".real"):
        server.connect(path)
    if path == DAEMON:
        try:
            hold_new_step(client)
        except FileNotFoundError:
            pass
    copy = copy_bytes if path == DAEMON else copy_packets
    threading.Thread(target=copy_all, args=(copy, server, client, pending, False)).start()
    copy_all(copy, client, server, pending, True)


def listen(path, listener):
    """Ends once the test has put the real socket back. The process ends with its last connection."""
    listener.settimeout(1)
    while True:
        try:
            threading.Thread(target=relay, args=(path, listener.accept()[0])).start()
        except TimeoutError:
            if not os.path.exists(path + ".real"):
                return


listeners = []
for path in (LIBVIRT, DAEMON):
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path + ".new")
    listener.listen(64)
    os.link(path, path + ".real")
    os.rename(path + ".new", path)
    listeners.append(threading.Thread(target=listen, args=(path, listener)))
    listeners[-1].start()
os.write(1, b"ready\n")
for thread in listeners:
    thread.join()

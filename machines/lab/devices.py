"""Fence devices: an APC rack PDU on Net-SNMP's snmpd, and a BMC for each machine on OpenIPMI's ipmi_sim.

Both programs run this module to switch power.
"""

import os
import subprocess
import sys

from .client import ask
from .common import NETWORKS, STATE, number

PDU_ADDRESS = f"{NETWORKS['management']}.9"
# From APC's PowerNet MIB. The tables are indexed by outlet.
PDU_MODEL = ".1.3.6.1.4.1.318.1.3.4.5"
OUTLETS = ".1.3.6.1.4.1.318.1.1.12.3"
CONTROL_TABLE, STATUS_TABLE = f"{OUTLETS}.3.1.1", f"{OUTLETS}.5.1.1"
NAME_COLUMN, STATE_COLUMN = 2, 4
OUTLET_COMMANDS = {"1": ["on"], "2": ["off"], "3": ["off", "on"]}

SELF = f"{sys.executable} -m lab.devices"
SNMPD_CONFIGURATION = f"""\
agentAddress udp:{PDU_ADDRESS}:161
rwcommunity private
sysObjectID {PDU_MODEL}
pass_persist {OUTLETS} {SELF} pdu
"""
BMC_CONFIGURATION = """\
name "{host}"
set_working_mc 0x20
startlan 1
  addr {address} 623
  priv_limit admin
  allowed_auths_callback md5
  allowed_auths_user md5
  allowed_auths_operator md5
  allowed_auths_admin md5
  guid a123456789abcdefa123456789abcdef
endlan
chassis_control "{program} bmc {host}"
user 2 true "admin" "secret" admin 10 md5
"""
BMC_COMMANDS = """\
mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_enable 0x20
"""


def bmc_address(host: str) -> str:
    return f"{NETWORKS['management']}.{100 + number(host)}"


def addresses(hosts: list[str]) -> list[str]:
    return [PDU_ADDRESS, *map(bmc_address, hosts)]


def start(hosts: list[str]) -> None:
    (STATE / "pdu.conf").write_text(SNMPD_CONFIGURATION)
    (STATE / "bmc.commands").write_text(BMC_COMMANDS)
    commands = ["snmpd -f -C -c pdu.conf -LE 4"]
    for host in hosts:
        text = BMC_CONFIGURATION.format(host=host, address=bmc_address(host), program=SELF)
        (STATE / f"{host}.bmc").write_text(text)
        commands.append(f"ipmi_sim -n -c {host}.bmc -f bmc.commands -s .")
    environment = {**os.environ, "MIBS": "", "SNMP_PERSISTENT_DIR": str(STATE / "snmp")}
    for command in commands:
        subprocess.Popen(command.split(), cwd=STATE, env=environment, stdin=subprocess.DEVNULL)


def arcs(oid: str) -> list[int]:
    return [int(arc) for arc in oid.strip(".").split(".")]


def serve_pdu() -> None:
    """Speaks snmpd's pass_persist protocol. An outlet stays on when the machine behind it is dead."""
    hosts = ask("hosts").split()
    outlets = dict.fromkeys(hosts, "on")
    objects = {
        f"{table}.{column}.{number(host)}": (host, column)
        for table in (CONTROL_TABLE, STATUS_TABLE)
        for column in (NAME_COLUMN, STATE_COLUMN)
        for host in hosts
    }

    def read(oid: str) -> str:
        if oid not in objects:
            return "NONE"
        host, column = objects[oid]
        if column == NAME_COLUMN:
            return f"{oid}\nstring\n{host}"
        if ask(f"power {host} status pdu") == "on":
            outlets[host] = "on"
        return f"{oid}\ninteger\n{1 if outlets[host] == 'on' else 2}"

    def write(oid: str, value: str) -> str:
        if oid not in objects or not oid.startswith(f"{CONTROL_TABLE}.{STATE_COLUMN}."):
            return "not-writable"
        host, _ = objects[oid]
        for action in OUTLET_COMMANDS.get(value, []):
            outlets[host] = ask(f"power {host} {action} pdu")
        return "DONE" if value in OUTLET_COMMANDS else "wrong-value"

    for command in filter(None, map(str.strip, sys.stdin)):
        if command == "PING":
            answer = "PONG"
        elif command == "get":
            answer = read(input())
        elif command == "getnext":
            after = arcs(input())
            answer = read(next((oid for oid in objects if arcs(oid) > after), ""))
        else:
            answer = write(input(), input().split()[-1])
        print(answer, flush=True)


def control_chassis(host: str, words: list[str]) -> None:
    match words:
        case ["get", "power"]:
            print(f"power:{int(ask(f'power {host} status ipmi') == 'on')}")
        case ["set", "power", value]:
            ask(f"power {host} {'on' if value == '1' else 'off'} ipmi")
        case ["set", "reset", "1"]:
            ask(f"power {host} off ipmi")
            ask(f"power {host} on ipmi")
        case _:
            sys.exit(1)


if __name__ == "__main__":
    if sys.argv[1] == "pdu":
        serve_pdu()
    else:
        control_chassis(sys.argv[2], sys.argv[3:])

"""The inventory plugin hafen.cluster.inventory."""

import re
from typing import Any

from ansible.errors import AnsibleParserError
from ansible.plugins.inventory import BaseInventoryPlugin, Constructable
from ansible.utils.unsafe_proxy import wrap_var

from ..module_utils.api import OUTAGE_SECONDS, Api, ApiError, Json, path_of

DOCUMENTATION = r"""
name: inventory
short_description: The hosts and VMs of a Hafen cluster
description:
  - Reads a file whose name ends with C(hafen.yml) or C(hafen.yaml). A token of any role is enough.
  - The hosts are in the group C(hafen_hosts), and have the variable C(hafen_host).
  - The VMs have the variable C(hafen_vm). They are in the groups C(hafen_vms), C(hafen_tag_TAG), C(hafen_on_HOST), and
    one for their state, such as C(hafen_running).
  - Ansible connects to each by its name. Use I(compose) to set C(ansible_host).
extends_documentation_fragment: [constructed]
options:
  plugin:
    description: The name of this plugin.
    required: true
    choices: [hafen.cluster.inventory]
  api_hosts:
    description: The web consoles of the hosts, each as C(HOST) or C(HOST:PORT). The first one with quorum is used.
    type: list
    elements: str
    required: true
    env: [{name: HAFEN_API_HOSTS}]
  api_token:
    description: The secret from C(hafen api-token add).
    type: str
    required: true
    env: [{name: HAFEN_API_TOKEN}]
  ca_path:
    description: A file with the output of C(hafen pki browser-ca). The default is the authorities of the system.
    type: path
    env: [{name: HAFEN_CA_PATH}]
  guests:
    description:
      - Ask the hosts for the addresses and operating systems of the guests, which are then in C(hafen_vm.status.guest).
      - A guest can report any address, so keep the check of SSH host keys on.
    type: bool
    default: false
"""

EXAMPLES = r"""
plugin: hafen.cluster.inventory
api_hosts: [host1, host2, host3]
ca_path: hafen-ca.pem
compose:
  ansible_host: inventory_hostname ~ '.example.org'
"""


class InventoryModule(BaseInventoryPlugin, Constructable):  # type: ignore[misc]
    NAME = "hafen.cluster.inventory"

    def verify_file(self, path: str) -> bool:
        return bool(super().verify_file(path)) and path.endswith(("hafen.yml", "hafen.yaml"))

    def parse(self, inventory: Any, loader: Any, path: str, cache: bool = True) -> None:
        super().parse(inventory, loader, path, cache)
        self._read_config_data(path)
        hosts, token = [str(host) for host in self.get_option("api_hosts")], str(self.get_option("api_token"))
        try:
            api = Api(hosts, token, self.get_option("ca_path"), OUTAGE_SECONDS)
            members = api.request("GET", path_of("hosts"))["hosts"]
            vms = api.request("GET", path_of("vms"), guests=self.get_option("guests"))["vms"]
        except ApiError as error:
            raise AnsibleParserError(f"cannot read the Hafen cluster: {error}") from error
        for group in ("hafen_hosts", "hafen_vms"):
            self.inventory.add_group(group)
        for member in members:
            self.add(member, "hafen_host", ["hafen_hosts"])
        # The plays for such a VM would run on a cluster host, or on the control node.
        taken = {member["name"] for member in members} | {"localhost"}
        for vm in vms:
            if vm["name"] in taken:
                self.display.warning(f"The VM {vm['name']} is left out, because a host has its name")
                continue
            status = vm["status"]
            groups = ["hafen_vms", f"hafen_{status['state']}", *(f"hafen_tag_{tag}" for tag in vm["tags"])]
            self.add(vm, "hafen_vm", groups + ([f"hafen_on_{status['host']}"] if status["host"] else []))

    def add(self, resource: Json, variable: str, groups: list[str]) -> None:
        name, strict = resource["name"], self.get_option("strict")
        for group in groups:
            self.inventory.add_host(name, group=self.inventory.add_group(re.sub(r"\W", "_", group, flags=re.ASCII)))
        # Notes are text from other users, which Ansible must not evaluate as a template.
        variables = {variable: wrap_var(resource)}
        self.inventory.set_variable(name, variable, variables[variable])
        self._set_composite_vars(self.get_option("compose"), variables, name, strict=strict)
        self._add_host_to_composed_groups(self.get_option("groups"), variables, name, strict=strict)
        self._add_host_to_keyed_groups(self.get_option("keyed_groups"), variables, name, strict=strict)

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The arguments of ``prepare_node`` and ``_persist_rules``, from the variables of the roles.

The functions raise ``AnsibleActionFail``, which names the variable.
"""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleActionFail

from ....module_utils.agent.agent_options import PersistOptions
from ....module_utils.agent.own_entries import has_own_entries
from ....module_utils.netfilter.nftables.own_table import OWN_LISTS
from ....module_utils.system.localnet_options import names_loopback
from ....module_utils.system.prepare_options import PrepareOptions
from ..variables.entry_lists import parts_of
from ..variables.settings import Variables, calico_modules, unstored_modules
from .agent import agent_arguments
from .role_task import checked_arguments
from .route_localnet import needs_route_localnet

_OF_PERSISTENCE = ("units", "unit_dir", "heal", "heal_interval", "timeout", "python")


def prepare_arguments(variables: Variables, stage: str) -> dict[str, Any]:
    """Return the arguments of ``prepare_node``. Raises ``ValueError``, too."""
    spec, given = PrepareOptions.argument_spec(), {"stage": stage, **_from_modules(variables)}
    given["has_agent"] = not variables.is_on("node_persistence") or variables.read("persistence_state") != "absent"
    given["state_dir"] = variables.read("node_state_dir")
    for option in spec.keys() - {"state", "stage", "state_dir", "has_agent", "has_ipv6"}:
        if (value := variables.read(f"prerequisites_{option}")) is not None:
            given[option] = value
    arguments = checked_arguments(given, spec, "prerequisites_")
    addresses, localhost = arguments.get("nodeport_addresses", ()), arguments.get("localhost_nodeports")
    try:
        if not needs_route_localnet(arguments["layout"], addresses, localhost is not False):
            arguments["localhost_nodeports"] = False
        elif localhost is None and names_loopback(addresses):
            arguments["localhost_nodeports"] = True
    except ValueError as error:
        raise AnsibleActionFail(f"route_localnet: {error}") from None
    return arguments


def _from_modules(variables: Variables) -> dict[str, Any]:
    """Return the options of ``prepare_node`` that follow from those of the modules."""
    # Without input for Services, the node may still have those of an earlier run, which need their sysctls.
    has_services, of_calico = variables.is_on("node_kube_nat", True), calico_modules(variables)
    mode, dataplanes = variables.read("kube_nat_mode"), []
    if has_services or not of_calico:
        dataplanes.append(mode)
    if of_calico:
        dataplanes.append(variables.read("calico_nat_dataplane"))
    serves_localhost: bool | None = False
    if has_services and mode != "nftables":
        name = "kube_nat_localhost_nodeports"
        serves_localhost = None if variables.read(name) is None else variables.is_on(name)
    return {"layout": variables.read("kube_nat_layout"), "localhost_nodeports": serves_localhost,
            "nodeport_addresses": variables.read("kube_nat_nodeport_addresses"),
            "iptables": any(name != "nftables" for name in dataplanes),
            "nftables": "nftables" in dataplanes or _needs_own_table(variables, "floating_ip" in of_calico)}


def _needs_own_table(variables: Variables, has_floating_ips: bool) -> bool:
    """Return whether the host has entries for the collection's own table. The kernel loads its modules on demand."""
    lists = dict.fromkeys(OWN_LISTS.values(), "entries")
    if has_floating_ips:
        lists["calico_nat_floating_ip_mappings"] = "mappings"
    return any(has_own_entries({option: variables.read(name)})
               for base, option in lists.items() for name in (base, *parts_of(base, variables.raw)))


def file_removal_arguments(variables: Variables) -> dict[str, Any]:
    """Return the arguments with which ``prepare_node`` removes its two files."""
    given = {option: variables.read(f"prerequisites_{option}") for option in ("sysctl_file", "modules_file")}
    given.update(state="absent", state_dir=variables.read("node_state_dir"))
    return checked_arguments(given, PrepareOptions.argument_spec(), "prerequisites_")


def persist_arguments(variables: Variables, state: str = "") -> dict[str, Any]:
    """Return the arguments of ``_persist_rules``. ``state`` replaces that of the variables. Raises ``ValueError``."""
    given = {option: variables.read(f"persistence_{option}") for option in _OF_PERSISTENCE}
    given.update(state=state, state_dir=variables.read("node_state_dir"))
    if not state:
        given.update(state=variables.read("persistence_state") if variables.is_on("node_persistence") else "forgotten",
                     leave_to_owner=not variables.is_on("node_kube_nat", True))
    arguments = checked_arguments(given, PersistOptions.argument_spec(), "persistence_")
    if arguments["state"] == "forgotten":
        arguments["modules"] = unstored_modules(variables)
    if arguments["state"] == "present":
        arguments.update(agent_arguments())
    return arguments

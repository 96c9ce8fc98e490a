# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the option ``run_addresses``, which ``module_utils/inside/detect.py`` describes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_dict, check_type_list

from ....module_utils.agent.own_entries import has_filter
from ....module_utils.cluster.lenient import value_at
from ..cluster.host_nodes import InventoryHost, is_named, node_index
from ..cluster.saved_pods import saved_cluster_pods
from ..command_state import STATE
from ..run_store import once_per_run
from ..runtime.private_names import play_id
from ..selection.host_pattern import hosts_beyond_limit
from ..variables.settings import Variables

OPTION = "run_addresses"
#: A sample of this size shows a missing network as well as all pods of a large cluster.
_MOST_PODS = 256


def chooses_sources(options: Mapping[str, Any]) -> bool:
    """Return whether a module has entries that must know what is inside the cluster. It reports invalid ones."""
    if (options.get("state") or "present") not in ("present", "rendered"):
        return False
    with suppress(TypeError, ValueError):
        mappings = map(check_type_dict, check_type_list(options.get("mappings") or []))
        return bool(options.get("entries")) or any(mapping.get("outgoing") for mapping in mappings)
    return False


def node_hosts(options: Mapping[str, Any], cluster_file: str, task: Any, variables: Variables) -> list[str] | None:
    """Return the hosts of the play that a module takes for nodes; None if it needs none. Raises ``ClusterFileError``.

    A filter must let a new host in before it can become a Node.
    """
    if not chooses_sources(options) or options.get("saves"):
        return None
    if not (cluster_file and node_index(cluster_file).names):
        return list(_hosts_with_addresses(task, variables))
    if not has_filter(options):
        return None
    return once_per_run(f"joining hosts {play_id(task.get_play())}", [cluster_file],
                        lambda _path: [host for host in _hosts_in_play(task, variables)
                                       if _is_joining(host, cluster_file, variables)])


def hosts_option(hosts: Sequence[str], task: Any, variables: Variables) -> dict[str, Any]:
    """Return the keys ``hosts``, ``unread`` and ``inventory`` for the result of :func:`node_hosts`."""
    listed, chosen = _hosts_with_addresses(task, variables), set(hosts)
    shown = {host: addresses for host, addresses in STATE.shown_by_hosts.all().items() if host in chosen}
    return {"hosts": shown, "unread": {host: listed[host] for host in hosts if host not in shown},
            "inventory": sorted(set(map(str, variables.raw["groups"]["all"])).difference(listed))}


def _is_joining(host: str, cluster_file: str, variables: Variables) -> bool:
    """A host that is no Node gets rules only if it has a ``node_name``."""
    # The files of a host outside the run can need another vault password.
    with suppress(AnsibleError):
        hostvars = variables.raw["hostvars"]
        name = hostvars[host].get("node_name")
        if name and not node_index(cluster_file).candidates(InventoryHost(str(name))):
            return is_named(host, name, hostvars.raw_get(host).get("node_name"))
    return False


def _hosts_in_play(task: Any, variables: Variables) -> list[str]:
    return sorted(map(str, {*variables.raw["ansible_play_hosts_all"], *hosts_beyond_limit(variables, task)}))


def _hosts_with_addresses(task: Any, variables: Variables) -> dict[str, list[str]]:
    return once_per_run(f"addresses of hosts {play_id(task.get_play())}", (),
                        lambda _path: _listed_hosts(task, variables))


def _listed_hosts(task: Any, variables: Variables) -> dict[str, list[str]]:
    """Return the hosts of the play, whatever its limit is, each with the addresses that Ansible knows."""
    listed: dict[str, list[str]] = {}
    for host in _hosts_in_play(task, variables):
        texts = [host]
        # The files of a host outside the run can need another vault password.
        with suppress(AnsibleError):
            of_host = variables.raw["hostvars"][host]
            facts = dict(of_host.get("ansible_facts") or {})
            texts = [of_host.get("ansible_host") or host,
                     *(value_at(facts, name, "address") for name in ("default_ipv4", "default_ipv6"))]
        listed[host] = sorted(set(filter(None, map(_address_of_node, texts))))
    return listed


def _address_of_node(text: object) -> str:
    with suppress(ValueError):
        address = ip_address(str(text))
        return "" if address.is_loopback or address.is_link_local else str(address)
    return ""


def exported_pods(cluster_file: str) -> list[str]:
    """Return the key ``pods``: one address of each small network. Raises ``ClusterFileError``."""
    return once_per_run("sample of pods", [cluster_file], lambda _path: _sample(cluster_file))


def _sample(cluster_file: str) -> list[str]:
    pods = saved_cluster_pods(cluster_file)
    addresses = {address for address, node in pods.nodes.items() if node}
    # Without Nodes, an endpoint can be a pod in the network of its host.
    if pods.node_names:
        addresses.update(pods.names_by_address())
    by_network = {ip_network((address, 112 if ":" in address else 24), strict=False): address
                  for address in sorted(addresses.difference(pods.node_names))}
    return list(by_network.values())[::len(by_network) // _MOST_PODS + 1]

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the option ``run_addresses``, which ``module_utils/inside/detect.py`` describes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_dict, check_type_list

from ....module_utils.agent.own_entries import has_filter
from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.inside.links import HostShown, shown_by_links
from ....module_utils.netfilter.kernel.routes import Link
from ..cluster.host_nodes import InventoryHost, is_decision, is_named, node_index
from ..cluster.saved_pods import saved_cluster_pods
from ..command_state import STATE
from ..run_store import once_per_run
from ..runtime.private_names import play_id, task_id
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


class NodeHosts(NamedTuple):
    """The hosts that a module takes for nodes."""

    #: The cluster file, if it has Nodes, and the hosts of the inventory that are among these.
    export: str
    exported: Sequence[str]
    #: The hosts that have not joined yet, or without Nodes all hosts of the play.
    others: Sequence[str]
    is_filter: bool

    def shown(self) -> dict[str, HostShown]:
        """Return what the hosts have shown in this command. The export has the networks of its Nodes."""
        asked = {host: HostShown(*fields) for host, fields in STATE.shown_by_hosts.all().items()}
        of_nodes = {**{host: asked[host]._replace(pods=()) for host in self.exported if host in asked},
                    **shown_in_looks(self.export)}
        return {**of_nodes, **{host: asked[host] for host in self.others if host in asked}}


def shown_in_looks(export: str) -> dict[str, HostShown]:
    """Return what the hosts with an export have shown in their looks."""
    return {host: HostShown(*fields) for host, (its_export, fields) in STATE.shown_in_looks.all().items()
            if its_export == export}


def node_hosts(options: Mapping[str, Any], cluster_file: str, task: Any, variables: Variables) -> NodeHosts | None:
    """Return the hosts that a module takes for nodes; None if it needs none. Raises ``ClusterFileError``.

    A filter must let in all addresses of a Node, and a new host before it can become a Node.
    """
    if not chooses_sources(options) or options.get("saves"):
        return None
    if not (cluster_file and node_index(cluster_file).names):
        return NodeHosts("", (), list(_hosts_with_addresses(task, variables)), has_filter(options))
    if not has_filter(options):
        return None
    return once_per_run(f"hosts of nodes {play_id(task.get_play())}", [cluster_file],
                        lambda _path: _hosts_of_export(cluster_file, _hosts_in_play(task, variables), variables))


def hosts_option(hosts: NodeHosts, task: Any, variables: Variables, shown: Mapping[str, HostShown]) -> dict[str, Any]:
    """Return the keys of the option that describe hosts. ``shown``: the hosts that were read."""
    listed = _hosts_with_addresses(task, variables)
    return {"hosts": {host: [list(own.pods), own.senders if hosts.is_filter else list(own.nodes)]
                      for host, own in shown.items()},
            "unread": {host: listed[host] for host in hosts.others if host not in shown},
            "exported": [host for host in hosts.exported if host not in shown],
            "inventory": sorted(set(map(str, variables.raw["groups"]["all"])).difference(listed)),
            "own": str(task.delegate_to or variables.raw["inventory_hostname"])}


def option_of_own_task(hosts: NodeHosts, task: Any, variables: Variables) -> dict[str, Any]:
    """Return the same for a user's own task. It can ask no other host, so a filter gets their facts."""
    names = [*hosts.exported, *hosts.others] if hosts.is_filter else []
    of_facts = once_per_run(f"facts of hosts {task_id(task)} {hosts.export} {hosts.is_filter}", (), lambda _path: {
        host: shown for host in names if (shown := _shown_by_facts(host, variables))})
    return hosts_option(hosts, task, variables, {**of_facts, **hosts.shown()})


def _shown_by_facts(host: str, variables: Variables) -> HostShown | None:
    # The files of a host outside the run can need another vault password.
    with suppress(AnsibleError, LookupError, TypeError, ValueError):
        facts = dict(variables.raw["hostvars"][host].get("ansible_facts") or {})
        links = {}
        for name in facts["interfaces"]:
            of_link = facts.get(name.replace("-", "_").replace(":", "_")) or {}
            entries = mappings_among([of_link.get("ipv4"), *of_link.get("ipv4_secondaries", ()),
                                      *of_link.get("ipv6", ())])
            links[str(name)] = Link("", [str(entry["address"]) for entry in entries], {})
        return shown_by_links(links, [value_at(facts, key, "interface") for key in ("default_ipv4", "default_ipv6")])
    return None


def _hosts_of_export(cluster_file: str, in_play: Sequence[str], variables: Variables) -> NodeHosts:
    """Look beyond the play only for the Nodes that it lacks."""
    joining = [host for host in in_play if _is_joining(host, cluster_file, variables)]
    nodes = {host: _node_of(host, cluster_file, variables) for host in in_play if host not in joining}
    if lacking := node_index(cluster_file).names.difference(nodes.values()):
        outside = set(map(str, variables.raw["groups"]["all"])).difference(in_play)
        nodes.update({host: node for host in outside if (node := _node_of(host, cluster_file, variables)) in lacking})
    return NodeHosts(cluster_file, sorted(host for host, node in nodes.items() if node), joining, is_filter=True)


def _node_of(host: str, cluster_file: str, variables: Variables) -> str:
    """Return the Node that the inventory names for a host; an empty text if it names none, or several."""
    index, name, address = node_index(cluster_file), "", ""
    # The files of a host outside the run can need another vault password.
    with suppress(AnsibleError):
        of_host = variables.raw["hostvars"][host]
        name, address = (str(of_host.get(key) or "") for key in ("node_name", "ansible_host"))
    if name in index.names or is_decision(name, host):
        return name if name in index.names else ""
    nodes = index.candidates(InventoryHost(host, address, variables.raw["groups"]["all"]))
    return nodes[0] if len(nodes) == 1 else ""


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

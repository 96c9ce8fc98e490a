# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares one host with the export of its cluster: warns about contradictions, and prepares its expectations."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Any

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.cluster.known_pools import KnownPools
from ....module_utils.cluster.lenient import mappings_among
from ....module_utils.detectors.pooled_addresses import NODE_POOLS, NodePools
from ....module_utils.expectations.results import ExpectationRequest, module_with_objects
from ....module_utils.messages import printable
from ....module_utils.netfilter.model import FAMILIES
from ....module_utils.netfilter.rules.addresses import family_of
from ....module_utils.reconcile.outlook_fields import FoundUse
from ....module_utils.system.localnet_options import BEFORE_RULES
from ....module_utils.system.prepare_options import PrepareOptions
from ...common.cluster.saved_pods import noted_cluster_pods
from ...common.node.exported_pods import ExportedPods, named_clients, pool_networks_in
from ...common.node.mapped_pods import MappedPods
from .host_settings import HostSettings

#: The sysctls that decide about a connection, by the option of ``prepare_node`` that switches them on.
_SYSCTLS = {"ip_forward": ["net.ipv4.conf.all.forwarding"], "forwards_ipv6": ["net.ipv6.conf.all.forwarding"],
            "bridge_nf_call": [f"net.bridge.bridge-nf-call-{tool}" for tool in ("iptables", "ip6tables")]}
_Options = Mapping[str, Any]


class HostExport:
    """The export that the modules of one host read."""

    def __init__(self, settings: HostSettings) -> None:
        self._settings, self._file = settings, settings.export

    @cached_property
    def _pods(self) -> ExportedPods:
        return ExportedPods.in_file(self._file) if self._file else ExportedPods()

    def warnings(self, module: str, options: _Options) -> list[str]:
        """Return how the export contradicts the options that a module has accepted."""
        has_all_pools = module == "calico_masq" and boolean(options.get("exclusive", True), strict=False)
        if options.get("state", "present") != "present" or not (has_all_pools or options.get("mappings")):
            return []
        node = next(filter(self._pods.by_node.__contains__, self._settings.node_names(module)), None)
        if node is None:
            return []
        if not has_all_pools:
            return list(map(printable, self._pods.on_other_nodes(node, options["mappings"])))
        pools = self._pods.pools if options.get("pools") is None else pool_networks_in(options["pools"])
        return list(self._pods.outside_of_pools(node, pools, check_type_list(options.get("families") or [*FAMILIES])))

    def request(self, sent: Mapping[str, _Options]) -> dict[str, Any]:
        """Return what the node needs for its own entries, and for those of other hosts.

        ``sent``: the arguments of each module.
        """
        module = module_with_objects(sent)
        settings, expectations = self._settings, self._settings.expectations
        names = settings.node_names(module)
        clients = named_clients(expectations.entries, self._file.path if self._file else "")
        request = ExpectationRequest(
            expectations.own, names, **self._pods.needed_by(expectations.entries, names, clients),
            sysctls=self.sysctls(), has_all_modules=settings.has_all_modules,
            is_retired=all(options.get("state") == "absent" for options in sent.values()),
            of_other_hosts=expectations.of_others,
            without_pods=self.mapped_pods(sent).without_pods(self._pods.destinations_of(expectations.entries)))
        return request.as_argument(module, sent[module])

    def sysctls(self) -> list[str]:
        """Return the sysctls that the prerequisites set to 1, and that decide about a connection."""
        prepare = self._settings.steps.get(BEFORE_RULES)
        options = PrepareOptions.from_some(prepare.values) if prepare else None
        return [name for option, names in _SYSCTLS.items() for name in names if options and getattr(options, option)]

    def mappings(self, sent: Mapping[str, _Options], mapped: MappedPods) -> list[Any]:
        """Return the fields of ``HostMappings``. ``mapped``: the result of ``mapped_pods``."""
        module = "floating_ip" if "floating_ip" in sent else self._settings.modules[0]
        options = sent[module]
        node = str(options.get("node_name") or "")
        if not node and self._file:
            node = next(filter(self._pods.by_node.__contains__, self._settings.node_names(module)), "")
        if options.get("state", "present") != "present":
            return [node, [], {}]
        is_enabled = options.get("enabled") is None or boolean(options["enabled"], strict=False)
        families = check_type_list(options.get("families") or [*FAMILIES])
        elsewhere = mapped.elsewhere(node) if is_enabled else {}
        return [node, mapped.addresses(), {address: pod for address, pod in elsewhere.items()
                                           if family_of(address) in families}]

    def pooled_addresses(self, sent: Mapping[str, _Options], mapped: MappedPods,
                         outlook: Mapping[str, Any]) -> list[list[Any]]:
        """Return the fields of each ``PooledAddress``. ``mapped``: the result of ``mapped_pods``."""
        if NODE_POOLS not in outlook:
            return []
        of_node = NodePools(*outlook[NODE_POOLS])
        addresses = of_node.last_mapped
        if "floating_ip" in sent:
            addresses = mapped.addresses() if sent["floating_ip"].get("state", "present") == "present" else []
        if not addresses:
            return []
        inline = KnownPools.of(mappings_among(sent.get("calico_masq", {}).get("pools")))
        return list(map(list, of_node.pooled(set(addresses), inline.joined(self._pods.known_pools))))

    def mapped_pods(self, sent: Mapping[str, _Options]) -> MappedPods:
        """Return the host's mappings with the pods of its export."""
        return MappedPods(sent.get("floating_ip", {}), self._file.path if self._file else "")


def name_clients(use: FoundUse, checksums: Iterable[str]) -> None:
    """Add the names that the cluster files with these checksums have for the clients."""
    clients = {path["client"] for paths in use["paths"].values() for path in paths}
    use["names"] = {address: name for sha256 in checksums
                    for address, name in noted_cluster_pods(sha256).client_names().items() if address in clients}

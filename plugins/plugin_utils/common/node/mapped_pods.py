# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the option ``mappings`` with the pods that the controller has read. The module reports invalid entries."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any

from ansible.module_utils.common.validation import check_type_dict, check_type_list

from ....module_utils.cluster.kinds import names_of_pods
from ....module_utils.felix.floating_ips.objects import NamedMapping, named_mappings, read_mappings
from ....module_utils.felix.floating_ips.pod_warnings import passing_name_warnings, stale_warnings
from ....module_utils.messages import one_line, printable
from ....module_utils.own_table.floating_ip import FloatingIP
from ....module_utils.pods.cluster_pods import ClusterPods
from ..cluster.saved_pods import saved_cluster_pods


class MappedPods:
    """The mappings in the options of one module. Methods raise ``ClusterFileError``."""

    def __init__(self, options: Mapping[str, Any], cluster_file: str) -> None:
        """``cluster_file``: its path on the controller; empty if there is none."""
        self._file, self._node = cluster_file, str(options.get("node_name") or "")
        self._mappings: list[Any] = []
        self._given: list[FloatingIP] = []
        self._named: list[NamedMapping] = []
        with suppress(TypeError, ValueError):
            self._mappings = list(map(check_type_dict, check_type_list(options.get("mappings") or [])))
            self._named, self._given = list(named_mappings(self._mappings, [])), read_mappings(self._mappings)[0]

    @cached_property
    def _index(self) -> ClusterPods:
        return saved_cluster_pods(self._file) if self._file else ClusterPods()

    def arguments(self) -> dict[str, Any]:
        """Return what the module needs besides its options."""
        pods = {name: [*self._index.find(name), self._index.uids.get(name, "")]
                for name in names_of_pods(self._mappings)}
        if not pods:
            return {}
        addresses = [address for address, name in self._index.names_by_address().items()
                     if self._node in ("", self._index.find(name).node)]
        return {"named_pods": pods, "pod_addresses": addresses}

    def warnings(self) -> list[str]:
        """Return how the cluster contradicts the given addresses, and which names will not last."""
        if not (self._given or self._named):
            return []
        return list(map(printable, (*stale_warnings(self._given, self._index),
                                    *passing_name_warnings(self._named, self._index))))

    def without_pods(self, others: Iterable[str]) -> list[str]:
        """Return those internal and other addresses of which the cluster shows that no pod has them."""
        addresses = [*(floating.internal.text for floating in self._given), *others]
        return sorted(self._index.unused(addresses)) if addresses else []

    def addresses(self) -> list[str]:
        """Return the floating IPs of all mappings."""
        return [*(mapping.external.text for mapping in self._named), *(given.external.text for given in self._given)]

    def elsewhere(self, node: str) -> dict[str, tuple[str, str]]:
        """Return pod and Node by floating IP, for the named pods that run on another Node than this one."""
        located = ((mapping, self._index.find(mapping.pod)) for mapping in self._named)
        return {mapping.external.text: (printable(mapping.pod), printable(pod.node)) for mapping, pod in located
                if pod.node not in ("", node) and mapping.external.family in pod.addresses}

    def names(self, rules: Mapping[str, str]) -> dict[str, str]:
        """Return the pod of each floating IP, as far as it is known. ``rules``: the internal address of each."""
        owners = self._index.names_by_address()
        names = {floating.external.text: floating.endpoint for floating in self._given
                 if not floating.endpoint.startswith("mappings[") and not self._index.has_all
                 and floating.endpoint not in self._index.pods}
        names.update({external: owners[internal] for external, internal in rules.items() if internal in owners})
        # The follower can know a newer address than the export.
        counts = Counter(mapping.external.text for mapping in self._named)
        counts.update(floating.external.text for floating in self._given)
        names.update({external.text: pod for external, pod, *_rest in self._named if counts[external.text] == 1})
        return {external: printable(one_line(name)) for external, name in names.items() if external in rules}

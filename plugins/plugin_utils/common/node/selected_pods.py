# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up the pods that the option ``entries`` of ``egress_nat`` names. The module reports invalid entries."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ansible.module_utils.common.validation import check_type_dict, check_type_list

from ....module_utils.messages import first_names, printable
from ....module_utils.pods.selection import pod_selectors, selected_pods
from ..cluster.saved_pods import saved_cluster_pods


class SelectedPods:
    """The pods in the options of one module. Raises ``ClusterFileError``."""

    def __init__(self, options: Mapping[str, Any], cluster_file: str) -> None:
        """``cluster_file``: its path on the controller; empty if there is none."""
        selectors: list[str] = []
        with suppress(TypeError, ValueError):
            selectors = pod_selectors(list(map(check_type_dict, check_type_list(options.get("entries") or []))))
        self._pods = selected_pods(saved_cluster_pods(cluster_file), selectors) if selectors and cluster_file else None

    def arguments(self, nodes: Sequence[str] = ()) -> dict[str, Any]:
        """Return the option ``named_pods``. ``nodes``: what the host may be called; empty if unknown."""
        if self._pods is None:
            return {}
        return {"named_pods": {selector: [list(pod) for pod in pods if not nodes or pod.node in nodes]
                               for selector, pods in self._pods.items()}}

    def warnings(self, answered: Container[str]) -> list[str]:
        """Return which names select no pod in the whole cluster. ``answered``: those that the node has looked up."""
        unused = [selector for selector, pods in (self._pods or {}).items() if not pods and selector not in answered]
        return [printable(f"entries: the cluster's objects have no running pod {first_names(unused)} with an address "
                          "of its own, so that gets no rule")] if unused else []

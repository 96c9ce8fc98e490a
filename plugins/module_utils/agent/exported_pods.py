# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the pods that the last export has on a node without names of pods.

A module gets only the pods that its entries name. An undo brings other entries back, whose pods may have restarted.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ..cluster.input import node_name_of
from ..cluster.kinds import names_of_pods
from ..netfilter.errors import NetfilterError
from ..netfilter.rules.addresses import family_of
from ..node_state.from_kernel import KernelState
from ..pods.directory import Binding
from ..pods.local import SHOWS_NAMES
from ..pods.lookup import directory_of, save_bindings
from ..pods.selection import SelectedPod, pod_selectors, selects
from ..runtime_files import read_runtime_file, write_runtime_file
from .last_applied import Configuration

_FILE = "exported-pods"


def note_exported_pods(rows: Sequence[Sequence[Any]]) -> None:
    """Keep the fields of each ``SelectedPod``, and bind the pods to their network namespaces."""
    node, pods = KernelState(read_only=True), list(map(SelectedPod._make, rows))
    with suppress(NetfilterError):
        if read_runtime_file(_FILE).get("pods") != rows and not node.read(SHOWS_NAMES):
            directory = directory_of(node, Binding.UNSEEN)
            directory.addresses_of("", pods)
            save_bindings(directory, pods)
            write_runtime_file(_FILE, {"pods": rows})


def with_exported_pods(configuration: Configuration) -> Configuration:
    """Return a configuration in which the pods of this node are those of the last export."""
    params = configuration.params or {}
    name = node_name_of(params.get("node_name"))
    pods = [SelectedPod(pod[0], name, *pod[2:]) for pod in read_runtime_file(_FILE).get("pods", ())]
    named: dict[str, Any] = {
        selector: selected for selector in pod_selectors(params.get("entries"))
        if (selected := [list(pod) for pod in pods if selects(selector, pod.name)])}
    named.update({pod.name: [name, {family_of(address): address for address in pod.addresses}, True, pod.uid]
                  for pod in pods if pod.name in names_of_pods(params.get("mappings"))})
    if not (named and params.get("named_pods")):
        return configuration
    return configuration._replace(params={**params, "named_pods": {**params["named_pods"], **named}})

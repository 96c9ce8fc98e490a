# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up the pods of one module's entries, and records on what its rules therefore depend."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property, partial
from typing import Any

from ..cluster.kinds import EXPORT_COMMAND, MissingKindError
from ..messages import first_names
from ..netfilter.kernel.interfaces import local_addresses
from ..node_state.part import Part
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.result import RunResult
from .directory import Binding, PodDirectory
from .local import LOCAL_PODS, SHOWS_NAMES, LocalPod
from .names import LOG_FOLDER
from .records import read_bindings, write_bindings, write_pod_record
from .selection import SelectedPod

#: Those of ended pods are kept, so that an old export does not bind them again.
_MOST_BINDINGS = 5000


BINDINGS: Part[Mapping[str, int]] = Part("pod bindings", "pods of entries", read=lambda _node: read_bindings(),
                                         from_json=dict, unknown={})


def directory_of(node: NodeState, binding: Binding = Binding.NONE) -> PodDirectory:
    """Return the pod directory of a node. It is empty if the pods are unknown. Raises ``NetfilterError``."""
    return PodDirectory(node.read(LOCAL_PODS), node.read(BINDINGS), binding)


def save_bindings(directory: PodDirectory, used: Sequence[SelectedPod]) -> None:
    """Write the newest bindings, and those of the pods that are in use."""
    keys = {pod.key for pod in used}
    newest = sorted(directory.bindings.items(), key=lambda binding: binding[0] in keys)
    write_bindings(dict(newest[-_MOST_BINDINGS:]))


class PodLookup:
    """The pods of one run. Methods raise ``NetfilterError``."""

    def __init__(self, module: str, context: RunContext) -> None:
        self._module, self._context, self._node = module, context, context.node
        self._is_agent = context.warn_instead_of_refusing() is not None
        self._record: dict[str, dict[str, Any]] = {"addresses": {}, "exported": {}, "held": {}, "own": {}}

    @cached_property
    def asks_node(self) -> bool:
        """False if only the objects count: in saved files, and in a preview, whose pods do not exist yet."""
        return not self._context.has_proposed_pods and self._node.has(LOCAL_PODS)

    @property
    def shows_names(self) -> bool:
        """Whether the node needs no objects to find its pods."""
        return self.asks_node and self._node.read(SHOWS_NAMES)

    @property
    def needs_objects(self) -> bool:
        """Whether a pod that the objects do not show stops the run. The node agent writes the other entries."""
        return not (self._is_agent or self.shows_names)

    @cached_property
    def directory(self) -> PodDirectory:
        """The pods of the node."""
        if self._is_agent:
            return directory_of(self._node)
        return directory_of(self._node, Binding.WITHOUT_UID if self._context.with_repairs else Binding.UNSEEN)

    def addresses_of(self, selector: str, exported: Sequence[SelectedPod]) -> Sequence[str]:
        """Return the addresses of a selector on this node. ``exported``: the pods that the objects have here."""
        if selector in self._context.checked_pods:
            return self._context.checked_pods[selector]
        if not self.asks_node:
            return [address for pod in exported for address in pod.addresses]
        # Mappings of both families can name one pod.
        known = self._record["exported"].setdefault(selector, [])
        known += [pod for pod in exported if pod not in known]
        addresses = self._record["addresses"][selector] = self.directory.addresses_of(selector, known)
        return addresses

    def note_pod_addresses(self, addresses: Sequence[str]) -> None:
        """Record that the rules depend on whether pods have these addresses."""
        self._record["held"] = {address: self.directory.name_at(address) is not None for address in addresses}

    def note_own_addresses(self, addresses: Sequence[str]) -> None:
        """Record that the rules depend on whether the node has these addresses."""
        self._record["own"] = {address: address in self._node.addresses() for address in addresses}

    def finish(self, result: RunResult) -> RunResult:
        """Write the record of a run that has left its rules, and tell the controller which pods the node has."""
        if not self._context.options.check_mode and self._node.is_live:
            if self._context.may_write:
                self._write(result)
            else:
                self._context.after_look = partial(self._write, result)
        if self._is_agent:
            return result
        return result._replace(named_pods={
            selector: None if addresses else self.directory.similar_name(selector)
            for selector, addresses in self._record["addresses"].items() if addresses or self.shows_names})

    def _write(self, result: RunResult) -> None:
        if self._record["addresses"] and self.directory.bindings != self._node.read(BINDINGS):
            save_bindings(self.directory, [pod for pods in self._record["exported"].values() for pod in pods])
        has_content = any(self._record.values())
        write_pod_record(self._module, {**self._record, "markers": result.markers()} if has_content else {})


def has_other_pods(record: Mapping[str, Any], local: Sequence[LocalPod]) -> bool:
    """Return whether the options of a record's run would now give other rules. Raises ``NetfilterError``."""
    directory, own = PodDirectory(local, read_bindings()), local_addresses() if record["own"] else ()
    return (any(directory.addresses_of(selector, map(SelectedPod._make, record["exported"][selector])) != addresses
                for selector, addresses in record["addresses"].items())
            or any((directory.name_at(address) is not None) != was_held for address, was_held in record["held"].items())
            or any((address in own) != had for address, had in record["own"].items()))


def unknown_pods(place: str, cluster: str | None, question: str) -> MissingKindError:
    """Return the error for an entry whose pods neither the node nor the objects show."""
    source = f"cluster: {cluster} does not show" if cluster else "without cluster, nothing shows"
    return MissingKindError(
        f"{place}: the node has no names of pods in {LOG_FOLDER}, and {source} {question}",
        f"Export the Pods, too: {EXPORT_COMMAND}",
        "If the API is the source, its option kinds must contain Pod, and its user needs the verb list for pods")


def describe_gone(names: Sequence[str]) -> str:
    """Return the warning about exported pods that a node without names of pods lacks."""
    return (f"this node does not have the pods {first_names(names)} as the cluster's objects show them, so they get no "
            "rule. If they run, export the Pods again")

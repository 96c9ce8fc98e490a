# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the check across nodes whether a node has the pods that its floating IPs name."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from ..cluster.kinds import names_of_pods
from ..cluster.own_node import own_node_name
from ..diagnosis.summary import Fact, Summary
from ..felix.floating_ips.named_pods import cluster_pods_of, exported_here, managed_mappings
from ..felix.options import FloatingIPOptions
from ..netfilter.errors import NetfilterError
from ..node_state.state import NodeState
from ..pods.directory import Binding
from ..pods.local import LOCAL_PODS, SHOWS_NAMES
from ..pods.lookup import directory_of
from ..text_enum import TextEnum
from .comparison import Comparison

TOPIC = "pods_of_floating_ips"


class PodPresence(TextEnum):
    """What a node shows about a pod."""

    HERE = "here"
    ABSENT = "absent"
    #: The node does not show the names of its pods.
    UNKNOWN = "unknown"


class MappedPod(NamedTuple):
    """One mapping on one node."""

    address: str
    pod: str
    presence: PodPresence

    @classmethod
    def from_json(cls, fields: Sequence[str]) -> MappedPod:
        """Convert an item of the fact."""
        return cls(fields[0], fields[1], PodPresence(fields[2]))


def add_mapped_pods(node: NodeState, comparisons: Sequence[Comparison], summary: Summary) -> None:
    """Add the fact to a summary, if the node has mappings that name pods."""
    for comparison in comparisons:
        options = comparison.params
        if not (isinstance(options, FloatingIPOptions) and options.state == "present" and options.enabled
                and names_of_pods(options.mappings)):
            continue
        # The comparison reports invalid mappings, and pods that cannot be read.
        with suppress(NetfilterError, ValueError):
            objects = comparison.objects or ()
            pods = _mapped_pods(node, replace(options, node_name=own_node_name(node, options, objects)), objects)
            Fact(TOPIC, [[address, pod, presence.value] for address, pod, presence in pods]).add_to(summary)


def _mapped_pods(node: NodeState, options: FloatingIPOptions, objects: Sequence[Any]) -> Iterator[MappedPod]:
    directory, exported = directory_of(node, Binding.UNSEEN), cluster_pods_of(options, objects)
    otherwise = PodPresence.ABSENT if node.has(LOCAL_PODS) and node.read(SHOWS_NAMES) else PodPresence.UNKNOWN
    for mapping in managed_mappings(options, []):
        # The directory believes the objects on a node without any pod.
        here = exported_here(mapping, exported, options) if node.read(LOCAL_PODS) else None
        has_pod = directory.addresses_of(mapping.pod, [here] if here else [])
        yield MappedPod(mapping.external.text, mapping.pod, PodPresence.HERE if has_pod else otherwise)

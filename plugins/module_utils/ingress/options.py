# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of ``ingress_filter``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from ..cluster.inside import ClusterAddresses, FoundInside, addresses_of_cni
from ..cluster.pod_sources import PodSources, nat_addresses
from ..option_table import option
from ..reconcile.states import ModuleOptions
from .entries import IngressEntry


@dataclass(frozen=True)
class IngressOptions(ModuleOptions):
    """A cluster file gives only Nodes and networks, so the list is the one input."""

    INPUTS = ("entries",)
    #: A network manager can switch IPv6 on for one interface at any time, whatever ``conf.all.disable_ipv6`` says.
    COVERS_DISABLED_FAMILIES = True

    entries: Sequence[Mapping[str, Any]] | None = option("list", elements="dict", options={
        "name": {"type": "str"}, "address": {"type": "str"},
        "ports": {"type": "list", "elements": "raw", "required": True},
        "allow": {"type": "list", "elements": "str", "required": True}})
    pod_networks: Sequence[str] | None = option("list", elements="str")
    #: What only the controller knows about the cluster; see ``inside/detect.py``.
    run_addresses: Mapping[str, Any] | None = option("dict")
    #: None without entries.
    inside: FoundInside | None = None
    sources: PodSources = PodSources()
    #: The sources that the rules have only because a run holds them for its write.
    early_sources: Sequence[str] = ()

    def with_kept(self, kept: Mapping[str, Any]) -> IngressOptions:
        """Return a copy with what the last run has found to be inside the cluster."""
        return replace(self, inside=FoundInside.from_kept(kept), sources=PodSources.from_kept(kept))

    def let_in(self, objects: Sequence[Any]) -> ClusterAddresses:
        """Return the addresses that pass all entries."""
        return ClusterAddresses.of(objects, self.pod_networks, self.inside).joined(
            ClusterAddresses(nodes=addresses) for addresses in (addresses_of_cni(objects), nat_addresses(objects),
                                                                *self.sources))


class FilterInput(NamedTuple):
    """What a plan was made of. Its review needs more than the rules show."""

    options: IngressOptions
    entries: Sequence[IngressEntry] = ()
    objects: Sequence[Any] = ()
    inside: ClusterAddresses = ClusterAddresses()

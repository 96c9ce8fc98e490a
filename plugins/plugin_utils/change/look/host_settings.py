# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All that the steps of a run know about one host. ``role/entry.py`` reads it once, from Ansible's variables."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.expectations.expectation import Expectation
from ....module_utils.expectations.results import RequestedEntry
from ....module_utils.harms.gate import Gate
from ...common.cluster.reduce import ReducedFile
from ...common.node.rule_request import ModuleCluster
from ...common.runtime.time_limit import NodeTimeout
from ...common.variables.settings import Options
from ..pin.window import Window
from ..pin.window_settings import WindowSettings

#: The steps besides the modules and the stages of ``prepare_node``.
PERSISTENCE, FILE_REMOVAL, STOP_HEALING = "persistence", "file_removal", "stop_healing"


class OtherHost(NamedTuple):
    """A host of the play that can open connections to the ones that are written."""

    host: str
    #: What it may be called in the cluster.
    names: Collection[str]
    #: The texts of its entries, without those whose key ``via`` leaves it out.
    entries: Collection[str]
    #: Its ``ansible_port``; 0 if that is not set.
    port: int = 0


class HostExpectations(NamedTuple):
    """The entries of ``node_expect`` in which a host has a part."""

    own: Sequence[RequestedEntry] = ()
    #: The entries that only other hosts of the play have. A change of this host can break them.
    of_others: Sequence[Expectation] = ()
    #: Only a host whose write tries connections has them.
    hosts: Sequence[OtherHost] = ()

    @property
    def entries(self) -> list[Expectation]:
        """Those of this host, and then the others."""
        return [*(entry.expectation for entry in self.own), *self.of_others]


class HostSettings(NamedTuple):
    """The settings of one host in one use of a role."""

    host: str
    #: The options of each step, in the order of a write.
    steps: Mapping[str, Options]
    #: The objects of each module that reads files of the controller, and the name of their source.
    clusters: Mapping[str, ModuleCluster]
    source: str
    state_dir: str
    takeover: bool
    gate: Gate
    expectations: HostExpectations
    window_settings: WindowSettings
    timeout: NodeTimeout
    #: The option ``keep_reachable``; None if Ansible runs on the host itself.
    server: Mapping[str, Any] | None = None
    #: Whether the run deletes everything that the collection has created.
    is_removal: bool = False
    #: Whether it has all modules that the variables give the node.
    has_all_modules: bool = True
    #: The number under which a plan has the end state of these steps; None for a role that has only some steps.
    use_of_node: int | None = None
    #: The fields of the host's ``Reach``.
    reach: Sequence[Any] = ()
    #: Whether the node decides if kube-proxy keeps the Services, because no variable does.
    may_keep_proxy: bool = False
    #: Whether a removal must still learn what the node has stored.
    asks_for_stored: bool = False
    #: The modules that do not run, although no variable switches them off.
    without_input: Sequence[str] = ()
    #: For a host with ingress entries: the request for ``PodSources.after_run``.
    sources: Mapping[str, Any] | None = None

    @property
    def modules(self) -> list[str]:
        """The steps that change rules."""
        return [step for step in self.steps if step in MODULE_ORDER]

    @property
    def window(self) -> Window:
        """What protects the write."""
        return Window(self.window_settings)

    @property
    def export(self) -> ReducedFile | None:
        """The objects of the first module that has any."""
        return next((cluster.file for cluster in self.clusters.values()), None)

    @property
    def checksums(self) -> dict[str, str]:
        """The checksum of each module's objects."""
        return {module: cluster.file.sha256 for module, cluster in self.clusters.items()}

    @property
    def node_cluster(self) -> ReducedFile | None:
        """The objects of ``node_cluster``, or of the source that replaces it. A plan pins them."""
        return next((cluster.file for module, cluster in self.clusters.items()
                     if self.steps[module].variables["cluster"] == "node_cluster"), None)

    @property
    def has_gate(self) -> bool:
        """Whether the verdict can refuse or accept more than a lockout. It then needs a complete comparison."""
        return bool(self.expectations.entries or self.gate.refused or self.gate.accepted)

    def node_names(self, module: str) -> list[str]:
        """Return what the host may be called. ``node_name`` comes late, because it can be the mistake."""
        cluster = self.clusters.get(module) or next(iter(self.clusters.values()), None)
        # An earlier role of a check can have the module.
        options = self.steps.get(module) or self.steps[self.modules[0]]
        names = [self.host, options.values.get("node_name"), *(cluster.node_candidates if cluster else ())]
        return [str(name) for name in names if name]

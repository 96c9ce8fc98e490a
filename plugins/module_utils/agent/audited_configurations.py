# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives an audit the last-applied configurations of the modules that no variable describes.

The stored options are combined with the audit's cluster, as if variables had them. Without a cluster, the objects are
those that the node has: the follower's, or else the stored cluster file.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from ..audit.audit import ModuleAudit
from ..audit.comparison import Comparison
from ..audit.stored import STORED, compared_with_stored
from ..cluster.input import cluster_objects, with_inline_services
from ..cluster.kinds import WORKLOAD_KINDS, kinds_read
from ..finding import Finding
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import node_path
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..node_state.state import NodeState
from ..reconcile.owner import is_followed_node, owner_of, processes_of
from ..reconcile.result import RunResult
from ..reconcile.states import ModuleOptions
from ..state_dir import APPLIED, StateDir
from ..stored.formats import LAST_APPLIED
from . import last_applied
from .commit_confirm.guard import configuration_in_force
from .follow.resources import follows_cluster
from .followed_input import FollowedInput, input_for_check
from .last_applied import MODULE_ORDER, Configuration
from .modules import MODULES
from .opened_filter import is_opened
from .pod_entries import read_unstored


class StoredComparisons(NamedTuple):
    """What an audit compares on a node."""

    comparisons: Sequence[Comparison]
    #: The modules whose configuration or objects cannot be read.
    unknown: Sequence[ModuleAudit] = ()
    notes: Sequence[Finding] = ()


def with_stored(given: Sequence[Comparison], modules: Sequence[str], node: NodeState, path: str) -> StoredComparisons:
    """Return the comparisons of an audit, with one for each of ``modules`` that the node has stored.

    ``path``: the state directory. A copy of the node's state keeps the configurations. Call this before a rule is read.
    """
    by_module = {comparison.module.name: comparison for comparison in given}
    of_cluster = next((comparison for comparison in given if comparison.objects is not None), None)
    unknown, compared = [], []
    for module in modules:
        try:
            configuration = _configuration(module, node, path)
            stored = configuration and _comparison(configuration, of_cluster, node, path)
        except (NetfilterError, ValueError, KeyError, TypeError) as error:
            by_module.pop(module, None)
            unknown.append(ModuleAudit(module, RunResult(
                error=f"the node cannot be compared with its last-applied configuration: {error}")))
            continue
        if stored:
            by_module[module] = stored._replace(by_default=module in by_module and by_module[module].by_default)
            compared.append(module)
    if not compared:
        return StoredComparisons(list(by_module.values()), unknown)
    return StoredComparisons([by_module[module] for module in MODULE_ORDER if module in by_module], unknown,
                             [compared_with_stored(compared)])


def _configuration(module: str, node: NodeState, path: str) -> Configuration | None:
    if node.is_live and (present := _read(StateDir(node_path(path)), module)):
        node.facts.setdefault(STORED, {})[module] = LAST_APPLIED.stamp(present.to_json())
    content = node.facts.get(STORED, {}).get(module)
    return Configuration.from_json(LAST_APPLIED.read(content, module), module, module) if content else None


def _read(state_dir: StateDir, module: str) -> Configuration | None:
    if module == INGRESS_MODULE and is_opened(state_dir):
        # The audit must report the open ports.
        stored = last_applied.read(state_dir, APPLIED, module)
    else:
        stored = configuration_in_force(state_dir, module)
    stored = stored or read_unstored(state_dir, module)
    return stored if stored.params is not None else None


def _comparison(configuration: Configuration, of_cluster: Comparison | None, node: NodeState,
                path: str) -> Comparison | None:
    """Return None if kube-proxy or Felix has taken the rules over. Mappings also work beside Felix."""
    module, params = MODULES[configuration.module], configuration.params or {}
    options = configuration.options_for_rerun(module.options)
    has_other_owner = owner_of(processes_of(module.name, node), options.takeover).is_program
    if has_other_owner and params.get("mappings") is None:
        return None
    if has_other_owner or options.beside_felix:
        options = _without_settings_of_felix(options, configuration)
    options = replace(options, check_mode=True, state_dir=path)
    if of_cluster:
        source, objects = of_cluster.params, of_cluster.objects
        options = replace(options, cluster=source.cluster, cluster_sha256=source.cluster_sha256, remote_src=False)
    else:
        objects = _own_objects(configuration, options, node)
    if objects is not None:
        objects = with_inline_services(objects, params.get("services"), params.get("endpoint_slices"))
    return Comparison(module, options, objects, exported_at=of_cluster.exported_at if of_cluster else 0,
                      has_stored_objects=not of_cluster)


def _without_settings_of_felix(options: ModuleOptions, configuration: Configuration) -> ModuleOptions:
    """Return the options of mappings beside Felix, whose own floating IPs are compared by its present settings.

    A run stores ``enabled: true`` for its mappings, whatever Felix does.
    """
    params = options.to_params()
    kept = {"families", *(configuration.explicit or ())} - ({"enabled"} if params["enabled"] else set())
    unset = [name for name, option in options.table().items() if option.is_detected and name not in kept]
    return options.from_params({**params, **dict.fromkeys(unset)}).with_kept(configuration.kept or {})


def _own_objects(configuration: Configuration, options: ModuleOptions, node: NodeState) -> Sequence[Any] | None:
    state_dir, followed = StateDir(node_path(options.state_dir)), FollowedInput()
    if follows_cluster(configuration) and is_followed_node(state_dir):
        followed = input_for_check(state_dir, configuration.module, node, None)
    if followed.is_unsaved:
        raise NetfilterError("nodenet-follow has no current objects, and the rules can be newer than its saved ones. "
                             "Start it, or audit with nodenet_cluster_api")
    objects = cluster_objects(options, followed.merged(options, []), [])
    if objects and options.beside_felix:
        # Felix has written its own floating IPs for newer objects.
        return [item for item in objects if kinds_read([item]).isdisjoint([*WORKLOAD_KINDS, "FelixConfiguration"])]
    return objects

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the variables of a host which rules an audit compares, and says what it leaves out."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.audit.comparison import LEFT_OUT
from ....module_utils.finding import Finding
from ...common.variables.settings import (
    CALICO_MODULES,
    KUBE_PROXY,
    OF_NODE_CLUSTER,
    Options,
    Variables,
    audit_options,
    audited_modules,
    calico_modules,
    prefix_of,
)


class AuditScope(NamedTuple):
    """What an audit of one host covers."""

    options: Mapping[str, Options] = {}
    #: The modules that the variables do not switch on. The node decides whether it should have their rules.
    by_default: Sequence[str] = ()
    left_out: Sequence[Finding] = ()
    #: The modules that the variables neither describe nor switch off. What the node has stored for them counts.
    stored: Sequence[str] = ()

    @classmethod
    def of(cls, variables: Variables, snapshot: Mapping[str, Any]) -> AuditScope:
        """Return the scope. ``snapshot``: the result of ``cluster_snapshot``. Raises ``ValueError``."""
        has_calico = bool(snapshot.get("calico"))
        modules = audited_modules(variables, has_calico, has_cluster=bool(snapshot.get("path")))
        options = {name: audit_options(name, variables) for name in modules}
        written = calico_modules(variables)
        by_default = [name for name in options if name in CALICO_MODULES and name not in written]
        if KUBE_PROXY not in options and (snapshot.get("path") or variables.get("node_cluster")):
            values, names = audit_options(KUBE_PROXY, variables)
            # These two are about the collection's own rules.
            kept = {name: value for name, value in values.items() if name not in ("state", "takeover")}
            options, by_default = {KUBE_PROXY: Options(kept, names), **options}, [KUBE_PROXY, *by_default]
        described = {*options}.difference(by_default)
        if described == {KUBE_PROXY} and _has_only_source(variables, snapshot, options[KUBE_PROXY]):
            described.clear()
        return cls(options, by_default, list(map(LEFT_OUT.finding, _left_out(variables, options, has_calico))),
                   [name for name in MODULE_ORDER if name not in described and _is_open(name, variables)])

    def notes(self, audited: Collection[str]) -> Sequence[Finding]:
        """Return what an audit has left out that has results for these modules."""
        if KUBE_PROXY in audited or not (self.stored or self.options):
            return self.left_out
        return [LEFT_OUT.finding("Services are not checked, because there is no cluster to compare with. Set "
                                 "node_cluster"), *self.left_out]


def _has_only_source(variables: Variables, snapshot: Mapping[str, Any], of_services: Options) -> bool:
    """Return whether Services are compared only because the playbook has read a cluster, as for the inventory plugin.

    ``node_cluster`` is a variable of the role. It describes the module, with the defaults of all other options.
    """
    has_source = bool(snapshot.get("path")) and OF_NODE_CLUSTER not in snapshot
    return has_source and variables.switch("node_kube_nat") is None and of_services.values.keys() <= {
        "cluster", "node_name", "state_dir"}


def _is_open(module: str, variables: Variables) -> bool:
    """Return False if a variable switches a module off."""
    if module == KUBE_PROXY:
        return variables.is_on("node_kube_nat", True)
    return module not in CALICO_MODULES or (variables.is_on("node_calico_nat", True)
                                            and variables.is_on(prefix_of(module), True))


def _left_out(variables: Variables, options: Mapping[str, Options], has_calico: bool) -> Iterator[str]:
    if KUBE_PROXY in options and variables.get("nodenet_select"):
        yield "only some Services are checked, because of nodenet_select"
    if variables.is_on("node_calico_nat", has_calico):
        yield from (f"the rules of {name} are not compared, because {prefix_of(name)} is false"
                    for name in CALICO_MODULES if name not in options)
    elif has_calico:
        yield "Calico's rules are not compared, because node_calico_nat is false"

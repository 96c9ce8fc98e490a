# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the variables of a host which rules an audit compares, and says what it leaves out."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.audit.comparison import LEFT_OUT
from ....module_utils.finding import Finding
from ...common.variables.host_variables import variables_by_host
from ...common.variables.settings import (
    CALICO_MODULES,
    KUBE_PROXY,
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
        return cls(options, by_default, list(map(LEFT_OUT.finding, _left_out(variables, options, has_calico))))


def check_other_hosts(variables: Variables) -> None:
    """Raise ``ValueError`` unless a host without modules is one of a play in which others have entries."""
    if variables.switch("node_kube_nat") is False:
        raise ValueError("there is nothing to compare, because all modules are switched off")
    if not any(audited_modules(of_host, has_calico=False) for _host, of_host in variables_by_host(variables)):
        raise ValueError("there is nothing to compare, because no module has input. Set node_cluster or "
                         "nodenet_cluster_api, or a list such as node_egress")


def _left_out(variables: Variables, options: Mapping[str, Options], has_calico: bool) -> Iterator[str]:
    if KUBE_PROXY not in options:
        yield "Services are not checked, because there is no cluster to compare with. Set node_cluster"
    elif variables.get("nodenet_select"):
        yield "only some Services are checked, because of nodenet_select"
    if variables.is_on("node_calico_nat", has_calico):
        yield from (f"the rules of {name} are not compared, because {prefix_of(name)} is false"
                    for name in CALICO_MODULES if name not in options)
    elif has_calico:
        yield "Calico's rules are not compared, because node_calico_nat is false"

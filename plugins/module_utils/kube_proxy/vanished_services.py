# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stops a run whose input has lost the Services that every cluster has, as an export of one namespace does.

Two sources tell what the node had. Its rules also show what kube-proxy has written. The input of the last run also
survives a flush, and as the last-applied configuration a reboot. The rules of IPVS mode name no Services, but they
show that the node is part of a real cluster.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ..cluster.file import ClusterFileError, decompress, list_items, parse_json, read_file
from ..cluster.lenient import mapping_in
from ..messages import first_names
from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.definition import LastParams, PlanCheck
from .arguments import ProxyParams
from .ipvs.names import IPVS_SIGN
from .mode import runs_beside_proxy
from .modes import WRITABLE_MODES


class _CoreServices(NamedTuple):
    """Services of which every cluster has at least one."""

    namespace: str
    #: Empty for any Service of the namespace.
    name: str = ""

    @property
    def prefix(self) -> str:
        """What the names of their service ports begin with."""
        return f"{self.namespace}/{self.name}"

    def includes(self, service: str) -> bool:
        """Return whether a Service, given as ``namespace/name``, is one of them."""
        return service == self.prefix if self.name else service.startswith(self.prefix)

    def describe(self, services: Iterable[str]) -> str:
        """Return the words for a message. ``services``: those that the node had."""
        if self.name:
            return f"the Service {self.prefix}"
        names = first_names(sorted(services))
        return f"all Services of {self.namespace}" + (f" ({names})" if names else "")


_CORE_SERVICES = (_CoreServices("default", "kubernetes"), _CoreServices("kube-system"))
_IPVS_RULE = IPVS_SIGN.strip().removeprefix("-A KUBE-SERVICES ")


def vanished_services_check(params: ProxyParams, objects: Sequence[Any] | None, context: RunContext,
                            last_params: LastParams) -> PlanCheck | None:
    """Return the check for the plans of a run; None if it needs none. ``objects``: those in the cluster file.

    The check keeps no reference to the objects, whose memory the rules can use again.
    """
    # Beside kube-proxy, a run only compares, and reports the Services as differences.
    if params.state != "present" or params.allow_empty or runs_beside_proxy(params, context.node):
        return None
    services = _service_names(params.services, objects)
    lacking = [core for core in _CORE_SERVICES if not any(map(core.includes, services))]
    if not lacking:
        return None

    def check(plans: Sequence[DataplanePlan]) -> None:
        if not any(plans):
            return
        earlier = {service for core in lacking for service in _in_rules(core, plans) if core.includes(service)}
        earlier = earlier or _in_last_input(lacking, last_params(), context.families())
        had_all = any(rule == _IPVS_RULE for plan in plans
                      for rule in WRITABLE_MODES[plan.name].service_rules_before(plan))
        vanished = [core.describe(filter(core.includes, earlier)) for core in lacking
                    if had_all or any(map(core.includes, earlier))]
        if vanished:
            raise _refusal(params, vanished)

    return check


def _service_names(inline: Sequence[Any] | None, objects: Sequence[Any] | None) -> set[str]:
    """Return ``namespace/name`` of the Services in the option ``services``, or else among the objects of a file."""
    in_file = [item for item in objects or () if isinstance(item, dict) and item.get("kind") == "Service"]
    metadata = (mapping_in(service, "metadata") for service in (in_file if inline is None else inline))
    return {f"{fields.get('namespace') or 'default'}/{fields.get('name')}" for fields in metadata}


def _in_rules(core: _CoreServices, plans: Sequence[DataplanePlan]) -> Iterator[str]:
    """Yield the Services that the current rules of any mode and family name, and that may be among ``core``."""
    prefix = core.prefix
    for plan in plans:
        for rule in WRITABLE_MODES[plan.name].service_rules_before(plan):
            if prefix in rule:
                yield plan.service_of(rule).partition(":")[0]


def _in_last_input(lacking: Sequence[_CoreServices], last: Mapping[str, Any], families: Sequence[str]) -> set[str]:
    """Return the Services of the last run. A file that cannot have any of ``lacking`` is not parsed."""
    # Each family can have its own task, with other Services.
    if set(last.get("families") or families).isdisjoint(families):
        return set()
    path = last.get("cluster")
    if not path or last.get("services") is not None:
        return _service_names(last.get("services"), None)
    try:
        content = decompress(path, read_file(path))
        if not any(f'"{core.name or core.namespace}"'.encode() in content for core in lacking):
            return set()
        return _service_names(None, list_items(path, parse_json(path, content, trusted=True)))
    except ClusterFileError:
        # A damaged copy must not stop the run that replaces it.
        return set()


def _refusal(params: ProxyParams, vanished: Sequence[str]) -> NetfilterError:
    source = "services: the list" if params.has_inline_data else "cluster: the export"
    return NetfilterError(
        f"{source} is incomplete: it lacks {' and '.join(vanished)}, which this node had until now. It probably "
        f"comes from kubectl get without -A, or was filtered. Nothing was written. To remove these Services, set "
        "allow_empty: true")

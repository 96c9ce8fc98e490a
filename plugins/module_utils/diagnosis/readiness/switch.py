# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the checks of ``nftables_readiness`` get and provide. ``all_checks.py`` lists them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, NamedTuple

from ...finding import UNKNOWN, Code, Destination, Finding, text_of
from ...kube_proxy.arguments import ProxyParams
from ...kube_proxy.module import cluster_for, options_for
from ...kube_proxy.objects.cluster import Cluster
from ...kube_proxy.objects.services import ServicePort
from ...kube_proxy.options import ProxyOptions
from ...kube_proxy.service_ports import ServicePorts, service_ports
from ...kube_proxy.versions import PROXY_VERSIONS
from ...reconcile.context import RunContext

#: The first version with a stable nftables mode.
FIRST_VERSION = next(name for name, version in PROXY_VERSIONS.items() if version.nftables_mode)


class Switch:
    """A node that is to switch to nftables mode."""

    def __init__(self, params: ProxyParams, objects: Sequence[Any], context: RunContext, warnings: list[str]) -> None:
        """``params``: those of ``kube_nat_chains``, with detected values. ``warnings`` receives those of objects."""
        self.params, self.objects, self.context, self.node = params, objects, context, context.node
        self.warnings = warnings
        self._later_params = (params if PROXY_VERSIONS[params.layout].nftables_mode
                              else replace(params, layout=FIRST_VERSION))

    @cached_property
    def cluster(self) -> Cluster:
        """The objects, as a version with nftables mode reads them. Raises ``ValueError``."""
        cluster = cluster_for(self._later_params, self.objects, self.warnings)
        self.warnings += cluster.warnings
        return cluster

    @cached_property
    def options(self) -> ProxyOptions:
        """The options of kube-proxy. Raises ``ValueError``."""
        return options_for(self._later_params, self.cluster, self.context)

    @cached_property
    def services(self) -> dict[str, ServicePorts]:
        """The service ports by address family. Raises ``ValueError``."""
        by_family = {family: service_ports(self.cluster, self.options, family) for family in self.context.families()}
        self.warnings += dict.fromkeys(text_of(warning) for ports in by_family.values() for warning in ports.warnings)
        return by_family


class SwitchCheck(NamedTuple):
    """One subject of the report."""

    #: If the check raises an exception, the report says that findings with this code may be missing.
    code: Code
    #: The current modes of kube-proxy that it concerns.
    modes: Collection[str]
    run: Callable[[Switch], Iterable[Finding]]
    needs_services: bool = False


def at(finding: Finding, port: ServicePort, number: int, addresses: Iterable[str], protocol: str = "") -> Finding:
    """Return a finding about one frontend of a service port. ``protocol``: by default, that of the port."""
    return finding._replace(subject=(port.name,), total=1,
                            destination=Destination(protocol or port.key.protocol, number, tuple(addresses)))


def not_checked(code: Code, reason: str) -> Finding:
    """Return the finding that findings with a code may be missing."""
    return code.finding(reason)._replace(severity=UNKNOWN, fix="")

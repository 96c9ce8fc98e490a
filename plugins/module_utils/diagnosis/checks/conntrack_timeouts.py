# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds timeouts of connection tracking below kube-proxy's. It sets them only when it starts."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple

from ...cluster.proxy_conntrack import conntrack_section, field_of, seconds_of, stored_configuration
from ...finding import WARNING, Code, Finding
from ...kube_proxy.detect.running import PROXY_ANSWERS
from ...node_state.parts import sysctls
from ...trace.model.ranges import single
from ...trace.model.values import protocol_number
from ..cause import Cause, Status
from ..check import Check, Hop
from ..view import NodeView

CONNTRACK_TIMEOUT = Code(
    "conntrack-timeout", WARNING, "a timeout of connection tracking is below the one in kube-proxy's configuration, "
    "or below its default if that is unknown. Idle connections lose their translation, and hang or are reset",
    "Raise the sysctl, and remove the lower value from /etc/sysctl.d. If it is intended, set it in kube-proxy, too")


class _Timeout(NamedTuple):
    """A sysctl that kube-proxy sets. Times are seconds."""

    path: str
    #: In the section ``conntrack`` of the configuration.
    field: str
    protocol: str
    connections: str
    kernel_default: int


_TIMEOUTS = (
    _Timeout(sysctls.TCP_ESTABLISHED_TIMEOUT, "tcpEstablishedTimeout", "tcp", "TCP connections", 432000),
    _Timeout(sysctls.TCP_CLOSE_WAIT_TIMEOUT, "tcpCloseWaitTimeout", "tcp", "Half-closed TCP connections", 60),
    _Timeout(sysctls.UDP_TIMEOUT, "udpTimeout", "udp", "New UDP flows", 30),
    _Timeout(sysctls.UDP_STREAM_TIMEOUT, "udpStreamTimeout", "udp", "UDP flows", 120),
)


def _running_configuration(view: NodeView) -> Any:
    with suppress(ValueError, LookupError):
        return field_of(json.loads(view.state.read(PROXY_ANSWERS)["/configz"]), "kubeproxy.config.k8s.io")
    return None


def _causes(view: NodeView) -> Iterator[tuple[_Timeout, Cause]]:
    running = _running_configuration(view)
    configuration = running or stored_configuration(view.objects)
    for timeout in _TIMEOUTS:
        value, desired = view.state.sysctl(timeout.path), seconds_of(conntrack_section(configuration), timeout.field)
        if not value.isdigit():
            continue
        if int(value) >= desired:
            continue
        # Nobody has lowered it, and kube-proxy may never have run on this node.
        if int(value) >= timeout.kernel_default and not running:
            continue
        name, origin = timeout.path.replace("/", "."), "kube-proxy's" if configuration else "kube-proxy's default of"
        yield timeout, Cause(
            CONNTRACK_TIMEOUT, f"{name} is {value}, below {origin} {desired} seconds. {timeout.connections} to "
            "services break if they are idle for longer", outcome=Status.WORKS,
            fix=f"Run `sysctl -w {name}={desired}`, and remove the lower value from /etc/sysctl.d. If it is intended, "
            f"set conntrack.{timeout.field} of kube-proxy to it")


def _of_family(view: NodeView) -> Iterator[Finding]:
    return (cause.finding() for _timeout, cause in _causes(view))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    branch = hop.exchange.request.branch
    is_translated = branch.original or branch.new_source
    if is_translated:
        yield from (cause for timeout, cause in _causes(hop.view)
                    if hop.sent.protocol == single(protocol_number(timeout.protocol)))


CHECK = Check("conntrack timeouts", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False)

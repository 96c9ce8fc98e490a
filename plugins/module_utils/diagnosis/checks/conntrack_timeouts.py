# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds timeouts of connection tracking below kube-proxy's. It sets them only when it starts."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ...cluster.kept_fields import PROXY_CONFIG_KEY
from ...cluster.reduce import is_proxy_config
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
    #: With 0, kube-proxy leaves the sysctl as it is.
    proxy_default: int
    kernel_default: int


_TIMEOUTS = (
    _Timeout(sysctls.TCP_ESTABLISHED_TIMEOUT, "tcpEstablishedTimeout", "tcp", "TCP connections", 86400, 432000),
    _Timeout(sysctls.TCP_CLOSE_WAIT_TIMEOUT, "tcpCloseWaitTimeout", "tcp", "Half-closed TCP connections", 3600, 60),
    _Timeout(sysctls.UDP_TIMEOUT, "udpTimeout", "udp", "New UDP flows", 0, 30),
    _Timeout(sysctls.UDP_STREAM_TIMEOUT, "udpStreamTimeout", "udp", "UDP flows", 0, 120),
)
_UNITS = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}
_duration_parts = re.compile(r"(\d{1,12}(?:\.\d+)?)(h|ms|m|s)").findall


def _field(section: Any, name: str) -> Any:
    """Return a field of a configuration, or None. Older versions of kube-proxy capitalise the names."""
    if not isinstance(section, Mapping):
        return None
    return next((value for key, value in section.items() if key.lower() == name.lower()), None)


def _running_configuration(view: NodeView) -> Any:
    with suppress(ValueError, LookupError):
        return _field(json.loads(view.state.read(PROXY_ANSWERS)["/configz"]), "kubeproxy.config.k8s.io")
    return None


def _stored_configuration(view: NodeView) -> Any:
    for item in filter(is_proxy_config, view.objects):
        with suppress(ValueError, TypeError):
            return json.loads(_field(item.get("data"), PROXY_CONFIG_KEY))
    return None


def _desired_seconds(configuration: Any, timeout: _Timeout) -> int:
    section = _field(configuration, "conntrack") or _field(_field(configuration, "linux"), "conntrack")
    duration = _field(section, timeout.field)
    if duration is None:
        return timeout.proxy_default
    return int(sum(float(number) * _UNITS[unit] for number, unit in _duration_parts(str(duration))))


def _causes(view: NodeView) -> Iterator[tuple[_Timeout, Cause]]:
    running = _running_configuration(view)
    configuration = running or _stored_configuration(view)
    for timeout in _TIMEOUTS:
        value, desired = view.state.sysctl(timeout.path), _desired_seconds(configuration, timeout)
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

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the kube-proxy that runs on this node for its mode, configuration and version.

kube-proxy serves them over HTTP on its metrics address, which only this node can reach by default.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...netfilter.kernel.programs import PROXY_PROGRAMS, OtherProgram
from ...netfilter.model import FAMILIES
from ...node_state.local_http import http_get
from ...node_state.part import Part
from ...node_state.parts.listeners import NODE_LISTENERS
from ...node_state.state import NodeState
from ..gates import GATES
from .configuration import gates_in_configuration, options_in_configuration

_DEFAULT_ADDRESS = "127.0.0.1:10249"
#: Where a program answers that listens on all addresses.
_ALL_ADDRESSES = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}
_PAGE_SECONDS = 10
#: The metrics of large clusters have a few megabytes.
_MAX_BYTES = 1 << 25
_GROUP = "kubeproxy.config.k8s.io"

#: k3s has it in --kube-proxy-arg.
_metrics_flag = re.compile(r"\bmetrics-bind-address[=\0]([^\0]+)").search
_name_flag = re.compile(r"\bhostname-override[=\0]([^\0]+)").search
_config_flag = re.compile(r"--config[=\0]([^\0]+)").search
_metrics_field = re.compile(r"""^\s*"?metricsBindAddress"?:\s*["']?([0-9A-Za-z.:\[\]-]+)["']?\s*,?\s*$""",
                            re.MULTILINE).search
#: A kube-proxy that was built without a version says v0.0.0.
_build = re.compile(r'^kubernetes_build_info\{[^}]*git_version="(v[1-9][^"]*)"', re.MULTILINE).search
_synced = re.compile(r"^kubeproxy_sync_proxy_rules_last_timestamp_seconds(?:\{.*\})? (\S+)", re.MULTILINE).findall
_sync_times = re.compile(r"^kubeproxy_sync_proxy_rules_last_(queued_|)timestamp_seconds(\{.*\}|) ([0-9.e+]+)$",
                         re.MULTILINE).findall
_counter = re.compile(r"^kubeproxy_iptables_(\w+)_packets_total (\S+)", re.MULTILINE).findall
_gates = re.compile(rf'^kubernetes_feature_enabled\{{[^}}]*name="({"|".join(GATES)})"[^}}]*\}} ([01])',
                    re.MULTILINE).findall
#: The pages of kube-proxy by path, and the node's name on its command line.
PROXY_ANSWERS: Part[dict[str, str]] = Part("kube-proxy", "answers of kube-proxy", from_json=dict, unknown={},
                                           read=lambda node: _ask(node.programs(PROXY_PROGRAMS)))


class RunningProxy(NamedTuple):
    """What a running kube-proxy says about itself."""

    #: ``iptables``, ``ipvs`` or ``nftables``; empty if unknown.
    mode: str
    #: Such as ``v1.37.2``; empty if unknown.
    version: str
    #: Module options with the values that correspond to its configuration.
    options: dict[str, Any]
    #: The name that it was told to use instead of the host name; empty if there is none.
    node_name: str
    #: The feature gates that its metrics or its configuration name. Only the metrics include its command line.
    gates: Mapping[str, bool] = {}


class SyncTimes(NamedTuple):
    """When kube-proxy last heard of a change in one family, and last wrote its rules. Seconds since 1970, or 0."""

    queued: float
    synced: float


def ask_proxy(node: NodeState) -> RunningProxy | None:
    """Return what the kube-proxy on a node says; None if there is none, or if it does not answer."""
    answers = node.read(PROXY_ANSWERS)
    with suppress(ValueError, LookupError):
        configuration = json.loads(answers["/configz"])[_GROUP]
        options = options_in_configuration(configuration)
        name = answers["name"] or configuration.get("hostnameOverride") or configuration.get("HostnameOverride") or ""
        measured = {gate: value == "1" for gate, value in _gates(answers["/metrics"])}
        return RunningProxy(answers["/proxyMode"].strip().lower(), version_in_metrics(answers["/metrics"]), options,
                            str(name).strip().lower(), {**gates_in_configuration(configuration), **measured})
    return None


def last_sync(node: NodeState) -> float | None:
    """Return when kube-proxy last updated the rules of any family, in seconds since 1970; None if that is unknown."""
    return max(map(float, _synced(node.read(PROXY_ANSWERS).get("/metrics", ""))), default=None)


def sync_times(node: NodeState, asks_again: bool) -> dict[str, SyncTimes]:
    """Return the times by family; none if kube-proxy does not answer. Older ones have one value for both families.

    ``asks_again``: do not use the first answer of a live node, which can be older than the rules that were read.
    """
    answers = _ask(node.programs(PROXY_PROGRAMS)) if asks_again and node.is_live else node.read(PROXY_ANSWERS)
    times = {(family, bool(is_queued)): float(value)
             for is_queued, labels, value in _sync_times(answers.get("/metrics", ""))
             for family in [named for named in FAMILIES if named in labels.lower()] or FAMILIES}
    synced = {family: times.get((family, False), 0) for family, _is_queued in times}
    return {family: SyncTimes(times.get((family, True), time), time) for family, time in synced.items()}


def has_metrics_port(node: NodeState) -> bool:
    """Return whether the default metrics address is open. A kube-proxy that does not answer there hangs."""
    host, _colon, port = _DEFAULT_ADDRESS.partition(":")
    return any(listener[:2] == ("tcp", int(port)) and listener.accepts(host) for listener in node.read(NODE_LISTENERS))


def packet_counters(node: NodeState) -> dict[str, int]:
    """Return the numbers of packets that kube-proxy counts in iptables mode since the node has started.

    The keys are ``ct_state_invalid_dropped`` and ``localhost_nodeports_accepted``. One that it does not count is
    missing: kube-proxy does so since version 1.31, if the kernel supports it.
    """
    return {name: int(float(value)) for name, value in _counter(node.read(PROXY_ANSWERS).get("/metrics", ""))}


def _ask(programs: Sequence[OtherProgram]) -> dict[str, str]:
    """Return the pages at the first address that answers, by path, and the node's name on the command line."""
    for host, port in _addresses(programs) if programs else ():
        pages = _pages(host, port)
        if "/metrics" in pages:
            used = [line for line in pages["/metrics"].splitlines()
                    if _build(line) or _sync_times(line) or _counter(line) or _gates(line)]
            names = [found[1] for found in map(_name_flag, map(_command_line, programs)) if found]
            return {**pages, "/metrics": "\n".join(used), "name": names[0] if names else ""}
    return {}


def _command_line(program: OtherProgram) -> str:
    with suppress(OSError), open(f"/proc/{program.pid}/cmdline", encoding="utf-8", errors="replace") as file:
        return file.read()
    return ""


def _addresses(programs: Sequence[OtherProgram]) -> Iterator[tuple[str, int]]:
    """Yield host and port of the metrics addresses at which kube-proxy may answer."""
    for address in dict.fromkeys([*map(_configured_address, programs), _DEFAULT_ADDRESS]):
        host, _colon, port = address.rpartition(":")
        host = host.strip("[]")
        if port.isdigit():
            yield _ALL_ADDRESSES.get(host, host), int(port)


def version_in_metrics(text: str) -> str:
    """Return the version in kube-proxy's metrics; empty if it is unknown."""
    found = _build(text)
    return found[1] if found else ""


def _configured_address(program: OtherProgram) -> str:
    """Return the metrics address from the command line or the configuration file of a process."""
    process = f"/proc/{program.pid}"
    with suppress(OSError):
        command = _command_line(program)
        found, config = _metrics_flag(command), _config_flag(command)
        if found is None and config is not None:
            # In a container, the path is relative to the container's root directory.
            with open(f"{process}/root/{config[1].lstrip('/')}", encoding="utf-8", errors="replace") as file:
                found = _metrics_field(file.read(_MAX_BYTES))
        if found is not None:
            return found[1] if re.search(r":\d+$", found[1]) else f"{found[1]}:10249"
    return _DEFAULT_ADDRESS


def _pages(host: str, port: int) -> dict[str, str]:
    """Return the pages that an address serves, by path. The first failed connection ends the requests."""
    pages = {}
    for path in ("/configz", "/proxyMode", "/metrics"):
        status, body, error = http_get(host, port, path, _PAGE_SECONDS, _MAX_BYTES)
        if error:
            break
        if status == 200:
            pages[path] = body.decode("utf-8", "replace")
    return pages

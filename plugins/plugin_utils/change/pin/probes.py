# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the variable ``nodenet_probes``, and converts a probe to the call of a module."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.messages import short_repr

#: What messages call each kind.
KINDS = {"command": "command", "tcp": "TCP connection", "url": "HTTP request"}
_REPEATS = {"retries": 3, "delay": 2}


class ProbeCall(NamedTuple):
    """How one of Ansible's modules runs a probe."""

    module: str
    arguments: dict[str, Any]
    attempts: int
    #: Seconds between two attempts.
    delay: float


def probe_steps(probes: Any) -> Iterator[dict[str, Any]]:
    """Yield the position and the kind of each check. Raises ``ValueError``."""
    if not isinstance(probes, list):
        raise ValueError(f"nodenet_probes: {_without_values(probes)} is not a list")
    for index, probe in enumerate(probes):
        where = f"nodenet_probes[{index}]"
        if not isinstance(probe, Mapping) or "name" not in probe or probe.keys().isdisjoint(KINDS):
            raise ValueError(f"{where}: {_without_values(probe)} needs a name and one of {', '.join(KINDS)}")
        if probe.get("from", "node") not in ("node", "controller"):
            raise ValueError(f"{where}.from: {short_repr(probe['from'])} is neither node nor controller")
        if "tcp" in probe and not (isinstance(probe["tcp"], Mapping) and probe["tcp"].keys() >= {"host", "port"}):
            raise ValueError(f"{where}.tcp: {short_repr(probe['tcp'])} needs host and port")
        for key in _REPEATS:
            if not str(probe.get(key, 0)).replace(".", "", 1).isdecimal():
                raise ValueError(f"{where}.{key}: {short_repr(probe[key])} is not a number of 0 or more")
        _validates_certificates(probe, where)
        yield from ({"position": index, "kind": kind} for kind in KINDS if kind in probe)


def _without_values(probe: Any) -> str:
    """Return an invalid probe for a message. Its URL, its command or its headers can have a secret."""
    return f"the probe with the keys {short_repr(list(probe))}" if isinstance(probe, Mapping) else short_repr(probe)


def describe_probe(probe: Mapping[str, Any], kind: str, own_names: Collection[str]) -> str:
    """Return what a valid probe tests. Credentials, paths and queries of URLs and all arguments can be secret."""
    try:
        target = _target(probe, kind, own_names)
    except (TypeError, ValueError):
        target = ""
    target = target or ("a URL" if kind == "url" else "a command")
    return f"{probe['name']}: {target}, from the {probe.get('from', 'node')}"


def _target(probe: Mapping[str, Any], kind: str, own_names: Collection[str]) -> str:
    if kind == "command":
        words = str(check_type_list(probe["command"])[0]).split() if probe["command"] else []
        return f"the command {os.path.basename(words[0])}" if words and "=" not in words[0] else ""
    if kind == "tcp":
        protocol, host, port = "TCP", str(probe["tcp"]["host"]), probe["tcp"]["port"]
    else:
        url = urlsplit(str(probe["url"]))
        # With an unescaped character in a password, a part of the credentials looks like the host.
        if "@" in url.path + url.query + url.fragment or not url.hostname:
            return ""
        protocol, host, port = url.scheme.upper(), url.hostname, url.port
    name = "the node" if host.lower() in own_names else host
    return f"{protocol} to {name} port {port}" if port else f"{protocol} to {name}"


def _validates_certificates(probe: Mapping[str, Any], where: str = "nodenet_probes") -> bool:
    value = probe.get("validate_certs")
    try:
        return value is None or bool(boolean(value))
    except TypeError:
        raise ValueError(f"{where}.validate_certs: {short_repr(value)} is neither true nor false") from None


def call_of(probe: Mapping[str, Any], kind: str) -> ProbeCall:
    """Return the call for one kind of a valid probe."""
    retries, delay = (float(probe.get(key, default)) for key, default in _REPEATS.items())
    if kind == "tcp":
        host, port = probe["tcp"]["host"], probe["tcp"]["port"]
        # This module repeats by itself.
        return ProbeCall("ansible.builtin.wait_for", {
            "host": host, "port": port, "timeout": max(1, int(retries * delay)), "connect_timeout": 2,
            "msg": f"no connection to {host} port {port}"}, 1, 0)
    if kind == "url":
        return ProbeCall("ansible.builtin.uri", {
            "url": probe["url"], "timeout": 5, "status_code": probe.get("status_code", 200),
            "validate_certs": _validates_certificates(probe)}, int(retries) + 1, delay)
    return ProbeCall("ansible.builtin.command", {"argv": probe["command"]}, int(retries) + 1, delay)

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the variable ``nodenet_probes``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr

_KINDS = ("command", "tcp", "url")


def probe_steps(probes: Any) -> Iterator[dict[str, Any]]:
    """Yield the position and the kind of each check. Raises ``ValueError``."""
    if not isinstance(probes, list):
        raise ValueError(f"nodenet_probes: {short_repr(probes)} is not a list")
    for index, probe in enumerate(probes):
        where = f"nodenet_probes[{index}]"
        if not isinstance(probe, Mapping) or "name" not in probe or probe.keys().isdisjoint(_KINDS):
            raise ValueError(f"{where}: {short_repr(probe)} needs a name and one of {', '.join(_KINDS)}")
        if probe.get("from", "node") not in ("node", "controller"):
            raise ValueError(f"{where}.from: {short_repr(probe['from'])} is neither node nor controller")
        if "tcp" in probe and not (isinstance(probe["tcp"], Mapping) and probe["tcp"].keys() >= {"host", "port"}):
            raise ValueError(f"{where}.tcp: {short_repr(probe['tcp'])} needs host and port")
        yield from ({"position": index, "kind": kind} for kind in _KINDS if kind in probe)

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps, for the tasks of a run, which snapshots come from a list of all Services of the API."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ....module_utils.cluster.kept_fields import SERVICE_LABEL
from ....module_utils.cluster.lenient import namespace_of, value_at
from ..command_state import STATE


def note_listing(sha256: str, listed: Sequence[Any], selected: Sequence[Any]) -> None:
    """Note such a snapshot, with the Services of which ``select`` has left out an object."""
    kept = set(map(id, selected))
    STATE.deselected_services.set(sha256, sorted({_service_of(item) for item in listed if id(item) not in kept
                                                  and item["kind"] in ("Service", "EndpointSlice")}))


def _service_of(item: Mapping[str, Any]) -> str:
    path = ("name",) if item["kind"] == "Service" else ("labels", SERVICE_LABEL)
    return f"{namespace_of(item)}/{value_at(item, 'metadata', *path)}"


def unlisted_services(sha256: str, missing: Iterable[str]) -> list[str]:
    """Return those of the Services that a snapshot lacks which the API has shown not to exist."""
    deselected = STATE.deselected_services.get(sha256)
    return [] if deselected is None else sorted({*missing}.difference(deselected))

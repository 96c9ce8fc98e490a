# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Marks the addresses and node ports that stand for those which the API server will allocate."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any

from ...module_utils.kube_proxy.service_edits import ALLOCATED, Field
from ..change.report.effect_lines import MARK


def mark_placeholders(traffic: dict[str, Any], placeholders: Collection[str]) -> None:
    """Add a word to each destination and endpoint with a placeholder in the field ``traffic`` of a module's result."""
    for change in traffic["changes"]:
        destination = change["destination"]
        if own := [part for part in (*change.get("addresses", ()), str(change.get("port"))) if part in placeholders]:
            change["placeholders"] = own
        if any(part in placeholders for part in _parts(destination)):
            change["destination"] = f"{destination} {MARK}"
            # A protocol can follow the destination.
            change["text"] = re.sub(rf"{re.escape(destination)}(/\w+)?", rf"\g<0> {MARK}", change["text"], count=1)
        for endpoint in {outcome["endpoint"] for outcome in change["after"]}:
            if any(part in placeholders for part in _parts(endpoint)[:2]):
                change["text"] = re.sub(rf" {re.escape(endpoint)}(?= )", rf"\g<0> {MARK}", change["text"])


def mark_fields(services: Mapping[str, tuple[str, list[Field]]], placeholders: Collection[str]) -> None:
    """Add the same word to the new values in a result of ``service_edits``."""
    for _sign, fields in services.values():
        for index, (name, old, new) in enumerate(fields):
            if name in ALLOCATED:
                marked = (f"{value} {MARK}" if value in placeholders else value for value in new.split(", "))
                fields[index] = name, old, ", ".join(marked)


def _parts(destination: str) -> list[str]:
    """Return the address and the port of a text such as ``[fd00::1]:80``."""
    address, _colon, port = destination.rpartition(":")
    return [destination, address.strip("[]"), port]

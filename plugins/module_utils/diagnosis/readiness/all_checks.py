# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds everything that changes on a node when kube-proxy switches to nftables mode."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ...cluster.kinds import MissingKindError
from ...finding import UNKNOWN, Code, Destination, Finding
from ...netfilter.errors import reason_of
from . import (
    calico,
    felix_crash,
    invalid_packets,
    ipvs,
    ipvs_traffic,
    nft_crash,
    node_ports,
    stale_rules,
    traffic,
    versions,
)
from .switch import Switch, not_checked

SERVICES = Code("services", UNKNOWN, "the cluster file lacks a kind of objects, so no service was checked",
                "Export all objects")
UNKNOWN_MODE = Code("mode", UNKNOWN, "the rules of this node cannot be compared, so nothing was checked",
                    "Do what the message says")
CHECKS = (
    nft_crash.CHECK,
    calico.CHECK,
    *felix_crash.CHECKS,
    versions.CHECK,
    *stale_rules.CHECKS,
    invalid_packets.CHECK,
    *node_ports.CHECKS,
    traffic.CHECK,
    *ipvs.CHECKS,
    ipvs_traffic.CHECK,
)


def check_switch(switch: Switch) -> list[Finding]:
    """Return the findings of all checks. Raises ``NetfilterError`` and ``ValueError`` for invalid input."""
    return merge(_run(switch))


def _run(switch: Switch) -> Iterator[Finding]:
    checks = [check for check in CHECKS if switch.params.mode in check.modes]
    try:
        # Invalid objects are an error of the run, not of one check.
        has_services = any(check.needs_services for check in checks) and switch.services is not None
    except MissingKindError as error:
        has_services = False
        yield SERVICES.finding(error.lack)
    for check in checks:
        try:
            if has_services or not check.needs_services:
                yield from check.run(switch)
        except Exception as error:
            # The node is then not ready, and the other checks still say what to do.
            yield not_checked(check.code, reason_of(error))


def merge(findings: Iterable[Finding]) -> list[Finding]:
    """Merge findings that differ only in their addresses, such as those of both address families."""
    merged: dict[Finding, list[str]] = {}
    for finding in findings:
        key = finding._replace(destination=finding.destination._replace(addresses=()))
        merged.setdefault(key, []).extend(finding.destination.addresses)
    return [key._replace(destination=Destination(*key.destination[:2], tuple(dict.fromkeys(addresses))))
            for key, addresses in merged.items()]

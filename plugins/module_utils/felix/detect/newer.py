# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises a Felix that is newer than any that was recorded on its dataplane, and what it may have added."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TypeVar

from ...messages import short_repr
from ...reconcile.definition import Detection
from ...reconcile.newer import NOT_RECORDED, NewerVersion
from .. import names
from ..options import CalicoOptions
from ..versions import NEWEST, minor_release

#: The newest version that has recordings in nftables. In iptables, it is ``NEWEST``.
_RECORDED_IN_NFTABLES = "3.32"
#: The rules in each chain that come and go with objects and options, in the syntax of both dataplanes.
_KNOWN_RULES = {
    names.NAT_OUTGOING: rf"(?:{names.MASQ_POOLS}|mark ).*\b(?:masquerade|snat)\b"
                        rf"|\b(?:tcp|udp|l4proto \d+) .*{names.MASQ_POOLS}.*\breturn\b",
    names.FIP_DNAT: r"\bdnat\b",
    names.FIP_SNAT: r"\bsnat\b",
    names.CIDR_BLOCK: r'^(?:-d|ip6? daddr) \S+ (?:-m comment --comment \S+ )?(?:-j |counter )?(?:drop|reject)\b',
    names.FORWARD_CHECK: "To kubernetes NodePort service",
}

_Options = TypeVar("_Options", bound=CalicoOptions)


def with_newer_version(detection: Detection[_Options], version: str, runs: bool,
                       is_managed: bool) -> Detection[_Options]:
    """Return the detection with a note and with ``newer``, if ``version`` is such a one.

    ``runs``: Felix runs on the node. ``is_managed``: the node has a last-applied configuration. Without Felix, its
    rules are ours.
    """
    options, release = detection.params, minor_release(version)
    is_beside = bool(options.saves) or (runs and not options.takeover)
    if release > minor_release(NEWEST):
        text = (f"calico_version: Calico {short_repr(version)} is not supported yet. The rules of "
                f"{options.calico_version} are used")
    elif is_beside and options.nftables and release > minor_release(_RECORDED_IN_NFTABLES):
        text = (f"the nftables dataplane of Calico {NEWEST} is compared as its source describes it. The newest "
                f"recorded version is {_RECORDED_IN_NFTABLES}")
    else:
        return detection
    newer = NewerVersion(f"Calico {release[0]}.{release[1]}", _is_known_rule)
    # All modules say the same.
    return replace(detection, warnings=[*detection.warnings, NOT_RECORDED.finding(text)],
                   newer=newer if runs or is_beside or not is_managed else None)


def _is_known_rule(chain: str, rule: str) -> bool:
    return any(chain.endswith(name) and re.search(pattern, rule, re.IGNORECASE)
               for name, pattern in _KNOWN_RULES.items())

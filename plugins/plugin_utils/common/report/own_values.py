# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins texts that differ only in a host's own values, so that a summary does not grow with the fleet."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence

#: An address, a network or a number that stands alone.
_VALUE = r"\d+(?:\.\d+){3}(?:/\d+)?|(?:[0-9a-f]*:){2,}[0-9a-f]+(?:/\d+)?|[0-9a-f:]+::/\d+|\d+"
#: The texts of fewer hosts stay apart.
_JOINED_FROM = 3


def join_own_values(hosts_by_text: Mapping[str, Sequence[str]]) -> dict[str, list[str]]:
    """Return the hosts by text. Texts of different hosts that are alike become the first one, with a remark."""
    by_form: dict[str, list[dict[str, str]]] = defaultdict(list)
    for text, hosts in hosts_by_text.items():
        own = "|".join([*map(re.escape, hosts[:1]), _VALUE])
        groups = by_form[re.sub(rf"(?<![\w-])(?:{own})(?![\w-])", "\0", text)]
        group = next((group for group in groups if group.keys().isdisjoint(hosts)), None)
        if group is None:
            groups.append(group := {})
        group.update(dict.fromkeys(hosts, text))
    joined = {text: list(hosts) for text, hosts in hosts_by_text.items()}
    for group in (group for groups in by_form.values() for group in groups):
        if len(texts := set(group.values())) >= _JOINED_FROM:
            host, text = next(iter(group.items()))
            for other in texts:
                del joined[other]
            joined[f"{text} (values of {host}; the others have their own)"] = list(group)
    return joined

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the links with tc filters, which can drop or redirect packets before and after all rules."""

from __future__ import annotations

import struct
from collections.abc import Collection
from contextlib import suppress

from .netlink import Netlink, attributes

# Constants of linux/rtnetlink.h, pkt_sched.h, pkt_cls.h and tc_act/tc_mirred.h.
_GET_QDISC, _GET_FILTER = 38, 46
_MESSAGE = struct.Struct("=BxxxiIII")
_KIND, _OPTIONS, _U32_ACTIONS, _MIRRED_PARAMETERS = 1, 2, 7, 2
_INGRESS, _EGRESS = 0xFFFFFFF2, 0xFFFFFFF3
_PARENTS = {b"ingress\0": (_INGRESS,), b"clsact\0": (_INGRESS, _EGRESS)}
_MIRRORS = (2, 4)


def filtered_links(kernel: Netlink, shapers: Collection[int]) -> set[int]:
    """Return the indexes of the links. ``shapers``: those of the ifb links, which hand packets back."""
    indexes = set()
    with suppress(OSError):
        for qdisc in kernel.dump(_GET_QDISC, bytes(_MESSAGE.size)):
            index = _MESSAGE.unpack_from(qdisc)[1]
            for parent in _PARENTS.get(dict(attributes(qdisc, _MESSAGE.size)).get(_KIND, b""), ()):
                if not all(_is_harmless(dict(attributes(message, _MESSAGE.size)), shapers)
                           for message in kernel.dump(_GET_FILTER, _MESSAGE.pack(0, index, 0, parent, 0))):
                    indexes.add(index)
    return indexes


def _is_harmless(fields: dict[int, bytes], shapers: Collection[int]) -> bool:
    """Return whether a filter only copies packets, or limits their rate as the CNI plugin ``bandwidth`` does."""
    if fields.get(_KIND) != b"u32\0":
        return _OPTIONS not in fields
    for _order, encoded in attributes(dict(attributes(fields.get(_OPTIONS, b""))).get(_U32_ACTIONS, b"")):
        action = dict(attributes(encoded))
        if action.get(_KIND) != b"mirred\0":
            return False
        verb, target = struct.unpack_from("=20xiI", dict(attributes(action[_OPTIONS]))[_MIRRED_PARAMETERS])
        if verb not in _MIRRORS and target not in shapers:
            return False
    return True

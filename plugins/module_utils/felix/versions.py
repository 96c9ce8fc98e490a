# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Differences between Calico versions, as data."""

from __future__ import annotations

import re
from typing import NamedTuple

from ..messages import short_repr
from . import names

NEWEST = "3.33"

_version = re.compile(r"v?3\.([0-9]{1,3})(?:\.([0-9]{1,3})(?:[-+][\w.+-]*)?)?").fullmatch
#: A development version has more text after the number.
_any_version = re.compile(r"v?(\d{1,3})\.(\d{1,3})(\.\d{1,3})?(?!\d)").match

_OLDEST_MINOR = 22
_NEWEST_MINOR = 33
#: The patch of a version that names none: the newest one.
_NEWEST_PATCH = 999

#: The first (minor, patch) with a change, for each minor version that received it in a patch. Later minors have it too.
_POSTROUTING_JUMP_LAST = ((28, 2), (29, 0))
_MASQUERADE_COLON = ((30, 7), (31, 4), (32, 0))
_AUTO_USES_NFTABLES_MASK = ((32, 4),)
_NETWORK_POOLS = ((31, 6), (32, 1), (33, 0))


class Mark(NamedTuple):
    """A value of the packet mark, and the mask of the bits that it uses."""

    value: int
    mask: int


class CalicoVersion(NamedTuple):
    """What one Calico version does differently."""

    #: The id of the IP set with the networks of all pools.
    network_pools_id: str
    #: That set leaves out pools that only load balancers use.
    excludes_lb_only: bool
    #: The jump from POSTROUTING in nat is always the last rule, whatever the insert mode.
    postrouting_jump_last: bool
    #: eBPF dataplane: the mark of packets to masquerade.
    bpf_outgoing: Mark
    #: eBPF dataplane: the mark of packets that a pod sends to itself. None if there is no rule for them.
    bpf_loopback: Mark | None
    #: eBPF dataplane: whether the sets of IPv6 pools exist, although no rule uses them.
    bpf_ipv6_sets: bool
    #: The number of mark bits that Felix uses for other purposes than to identify endpoints, without WireGuard.
    reserved_mark_bits: int
    #: WireGuard can be enabled for IPv6.
    has_wireguard_ipv6: bool
    #: It has the nftables dataplane.
    has_nftables: bool
    #: NFTablesMode has the value Auto, which is the default.
    follows_kube_proxy: bool
    #: NftablesMarkMask also counts if Auto has selected nftables.
    auto_uses_nftables_mask: bool
    #: nftables: Felix writes a colon before the ports of ``masquerade``.
    masquerade_colon: bool
    #: The set of all hosts has the address in the status of a Node that lacks Calico's annotation.
    hosts_from_status: bool

    def no_endpoint_mark(self, mark_mask: int, wireguard: bool = False) -> Mark:
        """Return the mark of packets that come from no Calico endpoint: the lowest endpoint bit.

        ``mark_mask``: the bits that Felix may use. The lowest ones are reserved, the others identify endpoints.
        ``wireguard``: one more bit is reserved.
        """
        for _bit in range(self.reserved_mark_bits + wireguard):
            mark_mask &= mark_mask - 1
        return Mark(mark_mask & -mark_mask, mark_mask)


def calico_version(text: str) -> CalicoVersion:
    """Return the version with this number, such as ``3.33`` or ``3.31.5``. Without a patch, the newest patch is meant.

    Raises ``ValueError`` if the text is not a version number or the version is not supported.
    """
    release = _release(text)
    minor = release[0]
    network_pools = _has(release, _NETWORK_POOLS)
    return CalicoVersion(
        network_pools_id=names.NETWORK_POOLS if network_pools else names.ALL_POOLS,
        excludes_lb_only=network_pools,
        postrouting_jump_last=_has(release, _POSTROUTING_JUMP_LAST),
        bpf_outgoing=_bpf_outgoing(minor),
        bpf_loopback=Mark(0x3600000, 0x3F00000) if minor >= 23 else None,
        bpf_ipv6_sets=minor < 28,
        reserved_mark_bits=5 if minor >= 30 else 4,
        has_wireguard_ipv6=minor >= 24,
        has_nftables=minor >= 29,
        follows_kube_proxy=minor >= 32,
        auto_uses_nftables_mask=_has(release, _AUTO_USES_NFTABLES_MASK),
        masquerade_colon=_has(release, _MASQUERADE_COLON),
        hosts_from_status=minor not in (31, 32),
    )


def supported_version(text: str) -> str | None:
    """Return the supported version that is nearest to a version such as ``v3.31.7``; None if the text has none."""
    found = _any_version(text)
    if found is None:
        return None
    release = (int(found[1]), int(found[2]))
    if release < (3, _OLDEST_MINOR):
        return f"3.{_OLDEST_MINOR}"
    return NEWEST if release > (3, _NEWEST_MINOR) else f"3.{found[2]}{found[3] or ''}"


def minor_release(text: str) -> tuple[int, int]:
    """Return the first two numbers of any version, such as ``v3.40.1``; zeros if the text has none."""
    match = _any_version(text)
    return (int(match[1]), int(match[2])) if match else (0, 0)


def is_at_least(text: str, first: str) -> bool:
    """Return whether a version is the minor version ``first`` or a later one. Raises ``ValueError``."""
    return _release(text)[0] >= _release(first)[0]


def panics_on_unreadable_sets(text: str) -> bool:
    """Return whether Felix of a version does not start if it cannot list one of its ipsets. Raises ``ValueError``."""
    return not _has(_release(text), ((30, 6), (31, 3)))


def accepts_nested_pools(text: str) -> bool:
    """Return whether Felix of a version can write a pool inside another one to nftables. Raises ``ValueError``."""
    return _has(_release(text), ((32, 3), (33, 0)))


def _release(text: str) -> tuple[int, int]:
    """Return the minor version and the patch."""
    # YAML reads 3.30 as the number 3.3.
    match = _version("3.30" if text == "3.3" else text) if isinstance(text, str) else None
    minor = int(match.group(1)) if match else 0
    if match is None or not _OLDEST_MINOR <= minor <= _NEWEST_MINOR:
        raise ValueError(
            f"calico_version: {short_repr(text)} is not a version from 3.{_OLDEST_MINOR} to 3.{_NEWEST_MINOR}, "
            "with or without a patch"
        )
    return minor, int(match.group(2)) if match.group(2) else _NEWEST_PATCH


def _has(release: tuple[int, int], since: tuple[tuple[int, int], ...]) -> bool:
    return release[0] > since[-1][0] or any(release[0] == minor and release[1] >= patch for minor, patch in since)


def _bpf_outgoing(minor: int) -> Mark:
    if minor >= 33:
        return Mark(0x1800000, 0x1F00000)
    return Mark(0x3800000, 0x3F00000 if minor >= 23 else 0x3800000)

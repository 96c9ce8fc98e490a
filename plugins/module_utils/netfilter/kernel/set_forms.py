# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keep the sets and maps of nftables in a form that older versions of nft can read.

nft stores the types of a set's keys and values in the set's user data, which the kernel ignores. Since 1.1.2, it stores
a type that no ``typeof`` names as a constant expression. Older versions have no code for that, and crash when they read
the set, also while they work on another table. kube-proxy and Felix bring such a version in their images.

``typeof`` avoids that only for named sets. The anonymous map in ``numgen random mod 2 vmap { ... }`` has no safe
spelling. So these entries are removed from the user data instead, which gives the set that nft 1.0.6 writes. All
versions list it with the same text.
"""

from __future__ import annotations

import os
import re
import struct
from collections.abc import Iterator
from functools import lru_cache

from ..errors import NetfilterError
from . import nf_tables as nf
from .namespaces import run_in_new_network
from .netlink import NETLINK_NETFILTER, NFT_FAMILY_NUMBERS, Netlink, printable_name, table_objects, table_request
from .nft_messages import Fields, fields_of
from .process import run_tool

#: In the user data: the entries for the types of keys and values, and the kind of a constant expression.
_TYPE_EXPRESSIONS, _CONSTANT = (3, 4), struct.pack("=I", 4)
_FAMILY_NAMES = {number: name for name, number in NFT_FAMILY_NUMBERS.items()}
#: The first version that stores constants, and the only older one that is known to have that change.
_FIRST_VERSION, _BACKPORT = (1, 1, 2), (1, 0, 6, 1)
_PROBE = "nodenet-probe"
#: Finds a line of a script that declares a set, or whose rule has an anonymous one.
_set_in_line = re.compile(r"(?m)^(?!table |\t(?:chain|counter) |\t\telements = |add (?:chain|element) |delete ).*\{")


def portable_user_data(data: bytes) -> bytes:
    """Return the user data of a set without the entries that crash older versions of nft."""
    entries = list(_entries(data))
    kept = [(kind, value) for kind, value in entries
            if kind not in _TYPE_EXPRESSIONS or dict(_entries(value)).get(0) != _CONSTANT]
    return data if len(kept) == len(entries) else b"".join(bytes([kind, len(value)]) + value for kind, value in kept)


def _entries(data: bytes) -> Iterator[tuple[int, bytes]]:
    while len(data) >= 2:
        yield data[0], data[2:2 + data[1]]
        data = data[2 + data[1]:]


def is_portable(set_fields: Fields) -> bool:
    """Return whether older versions of nft can read a set."""
    data = set_fields.get(nf.SET_USER_DATA, b"")
    return portable_user_data(data) == data


def unportable_sets(family: str, table: str) -> list[Fields]:
    """Return the named and anonymous sets of a table that crash older versions of nft. Raises ``NetfilterError``."""
    try:
        return [fields for _family, fields in _unportable(table_request(family, table))]
    except FileNotFoundError:
        return []
    except OSError as error:
        raise NetfilterError(f"the sets of table {family} {table} cannot be read from the kernel: {error}") from None


def tables_of_newer_nft() -> list[str]:
    """Return family and name of each table with a set that crashes older versions of nft."""
    try:
        return sorted({f"{_FAMILY_NAMES.get(family)} {printable_name(fields[nf.TABLE_NAME])}"
                       for family, fields in _unportable(bytes(nf.FAMILY_HEADER_BYTES))})
    except OSError:
        return []


def _unportable(request: bytes) -> list[tuple[int, Fields]]:
    with Netlink(NETLINK_NETFILTER) as link:
        # A list of thousands of sets is never consistent on a busy node, and it still has nearly all of them.
        messages, _consistent = link.dump_once(nf.GET_SET, request)
    sets = ((message[0], fields_of(message)) for message in messages)
    return [(family, fields) for family, fields in sets if not is_portable(fields)]


def may_create_sets(script: str) -> bool:
    """Return False if a script for ``nft -f`` certainly creates no set and no map."""
    return _set_in_line.search(script) is not None


def writes_unportable_sets(nft: str) -> bool:
    """Return whether the command with this path creates sets that crash older versions. Raises ``NetfilterError``."""
    try:
        # The package can be upgraded while follow runs.
        installed_at = os.stat(nft).st_ctime_ns
    except OSError:
        installed_at = 0
    return _try_command(nft, installed_at)


@lru_cache(maxsize=4)
def _try_command(nft: str, _installed_at: int) -> bool:
    """Distributions backport the change. So the version decides only if no namespace can be made for a trial."""
    def create_set() -> bool:
        run_tool([nft, f"add table ip {_PROBE}; add set ip {_PROBE} addresses {{ type ipv4_addr; }}"])
        return not all(map(is_portable, table_objects("ip", _PROBE, nf.GET_SET)))

    try:
        return run_in_new_network(create_set)
    except OSError:
        spelled = re.search(r"\d+(?:\.\d+)+", run_tool([nft, "--version"]).stdout)
        version = tuple(map(int, spelled[0].split("."))) if spelled else _FIRST_VERSION
        return version >= _FIRST_VERSION or _BACKPORT <= version < (1, 0, 7)


def without_safe_form(reason: object) -> str:
    """Return the message for a node whose nft cannot write through a private copy."""
    return ("the nft of this node creates sets that crash nft 1.0.6 in older images of kube-proxy and Calico. Their "
            f"safe form needs a private network namespace, but {reason}. Allow network namespaces (CAP_SYS_ADMIN and "
            "the sysctl user.max_net_namespaces), or install an nft before 1.1.2")

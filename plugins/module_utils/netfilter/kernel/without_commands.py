# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read ipsets and iptables rules over netlink, on a node that does not have the commands yet. Nothing is written."""

from __future__ import annotations

import errno
import socket
import struct
from collections.abc import Iterator, Sequence

from ..backend_names import BACKENDS, NFT
from ..errors import BackendError, NetfilterError
from ..model import IPTABLES_TABLES, CurrentSet
from ..rules.save_format import Dump, chain_lines
from .backend import IptablesTools
from .iptables import Iptables, base_name
from .native_rules import CHAIN_PREFIXES, chain_policies
from .native_text import rules_by_handle
from .netlink import NETLINK_NETFILTER, Netlink, attribute, attributes, name_attribute, text_of
from .table_names import legacy_tables

#: No supported distribution has an older iptables. All since this one get the same rules.
_PACKAGED_VERSION = (1, 8, 0)

# Constants of linux/netfilter/ipset/ip_set.h. All kernels accept version 6 of the protocol.
_LIST = 0x607
_REQUEST = struct.pack("=BBH", socket.AF_INET, 0, 0) + attribute(1, bytes([6]))
_SET_NAME, _TYPE_NAME, _FAMILY, _DATA, _MEMBERS = 2, 3, 5, 7, 8
_ADDRESS, _CIDR, _MEMBER_FLAGS, _MAXELEM, _NETMASK, _REFERENCES = 1, 3, 8, 19, 20, 25
_NOMATCH = 4
_ADDRESS_TYPES = ("hash:net", "hash:ip")
#: The set does not exist, or the kernel has no ipsets at all.
_NO_SET = (errno.ENOENT, errno.EINVAL, errno.EPROTONOSUPPORT)


def sets_in_kernel(name: str = "") -> dict[str, CurrentSet]:
    """Return all ipsets, or the one with this name. Only sets of addresses are readable. Raises ``NetfilterError``."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages = link.dump(_LIST, _REQUEST + (name_attribute(_SET_NAME, name) if name else b""))
    except OSError as error:
        if error.errno in _NO_SET:
            return {}
        raise NetfilterError(f"the sets cannot be read from the kernel: {error}. Install the ipset package") from None
    parts_by_name: dict[str, list[dict[int, bytes]]] = {}
    for message in messages:
        fields = dict(attributes(message, 4))
        parts_by_name.setdefault(text_of(fields[_SET_NAME]), []).append(fields)
    return {set_name: _current_set(parts) for set_name, parts in parts_by_name.items()}


def _current_set(parts: Sequence[dict[int, bytes]]) -> CurrentSet:
    """Return a set. A large one arrives in several messages, of which the first has the header."""
    set_type, header = text_of(parts[0][_TYPE_NAME]), dict(attributes(parts[0][_DATA]))
    if set_type not in _ADDRESS_TYPES:
        return CurrentSet("", "", 0, frozenset(), unreadable=f"it has the type {set_type}, and this node has no ipset")
    family = parts[0][_FAMILY][0]
    members = dict(_members(family, parts))
    exceptions = tuple(member for member, is_exception in members.items() if is_exception)
    return CurrentSet(set_type, "inet" if family == socket.AF_INET else "inet6", _number(header, _MAXELEM),
                      frozenset(members), _number(header, _REFERENCES),
                      exceptions=exceptions, netmask=_number(header, _NETMASK))


def _members(family: int, parts: Sequence[dict[int, bytes]]) -> Iterator[tuple[str, bool]]:
    """Yield each member as ``ipset`` prints it, and whether it has the flag ``nomatch``."""
    for part in parts:
        for _kind, member in attributes(part.get(_MEMBERS, b"")):
            fields = dict(attributes(member))
            [(_version, address)] = attributes(fields[_ADDRESS])
            text, length = socket.inet_ntop(family, address), _number(fields, _CIDR)
            if 0 < length < 8 * len(address):
                text += f"/{length}"
            yield text, bool(_number(fields, _MEMBER_FLAGS) & _NOMATCH)


def _number(fields: dict[int, bytes], kind: int) -> int:
    return int.from_bytes(fields.get(kind, b""), "big")


class _FutureIptables(Iptables):
    """The commands that the package will have. Each rule that needs them to be shown gets a placeholder."""

    def __init__(self, family: str, backend: str) -> None:
        super().__init__(family, backend, (f"{base_name(family)}-save", "", None), _PACKAGED_VERSION, 0)

    def save(self, tables: Sequence[str]) -> Dump:
        """Read all rules. Raises ``NetfilterError``."""
        return self._save_by_table() if self.backend == NFT else Dump("")

    def _save_shown(self, table: str = "") -> Dump | None:
        return None

    def _list_chains(self, table: str, chains: Sequence[str]) -> str:
        return "".join(chain_lines(chain, list(rules_by_handle(self.family, table, chain).values()))
                       for chain in chains)


def future_iptables(family: str) -> IptablesTools:
    """Return tools that only read. Raises ``BackendError`` if a plan needs the text of rules that the node has."""
    unread = [f"table {table} of the backend legacy" for table in legacy_tables(family)]
    unread += [f"chain {chain} of table {table}" for table in IPTABLES_TABLES
               for chain in chain_policies(family, table) if chain.startswith(CHAIN_PREFIXES)]
    if unread:
        raise BackendError(f"{family}: no {base_name(family)}-save on this node: install the iptables package, for "
                           f"example with metal.nodenet.prepare. Without it, {unread[0]} cannot be read", missing=True)
    return IptablesTools(family, {backend: _FutureIptables(family, backend) for backend in BACKENDS}, NFT)

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read the revision of an ipset, and create a set in an older revision, over netlink.

The ``ipset`` command creates a set in the newest revision of its type that both the command and the kernel know, and
has no option for that. An older command cannot list such a set.
"""

from __future__ import annotations

import errno
import socket
import struct

from ..errors import NetfilterError
from .netlink import NETLINK_NETFILTER, Netlink, attribute, attributes, name_attribute, text_of

#: The newest revision of each type that ipset 7.10 of Debian 11 knows. ipset 7.11 in calico/node has the same ones.
PORTABLE_REVISIONS = {"hash:ip": 5, "hash:net": 7}

# Constants of linux/netfilter/ipset/ip_set.h. All kernels accept version 6 of the protocol.
_CREATE, _HEADER, _TYPE = 0x602, 0x60C, 0x60D
_SET_NAME, _TYPE_NAME, _REVISION, _FAMILY, _DATA, _MAXELEM = 2, 3, 4, 5, 7, 19
_NFGENMSG = struct.pack("=BBH", socket.AF_INET, 0, 0)
_PROTOCOL = attribute(1, bytes([6]))
_NESTED, _BIG_ENDIAN = 0x8000, 0x4000
_NLM_F_CREATE_EXCL = 0x600
_FAMILIES = {"inet": socket.AF_INET, "inet6": socket.AF_INET6}


def newest_revision(set_type: str, family: str) -> int:
    """Return the newest revision of a type that the kernel knows. Raises ``OSError``."""
    return _request(_TYPE, _type_attributes(set_type, family))[_REVISION][0]


def create_portable_set(name: str, set_type: str, family: str, maxelem: int) -> None:
    """Create an empty set in the portable revision of its type. Raises ``OSError``."""
    size = attribute(_MAXELEM | _BIG_ENDIAN, struct.pack("!I", maxelem))
    _request(_CREATE, name_attribute(_SET_NAME, name) + _type_attributes(set_type, family)
             + attribute(_REVISION, bytes([PORTABLE_REVISIONS[set_type]])) + attribute(_DATA | _NESTED, size),
             _NLM_F_CREATE_EXCL)


def unportable_revision(name: str) -> int | None:
    """Return the revision of a set if it exists and is newer than the portable one. Raises ``NetfilterError``."""
    try:
        header = _request(_HEADER, name_attribute(_SET_NAME, name))
    except OSError as error:
        if error.errno == errno.ENOENT:
            return None
        raise NetfilterError(f"the revision of set {name} cannot be read from the kernel: {error}") from None
    revision = header[_REVISION][0]
    return revision if revision > PORTABLE_REVISIONS.get(text_of(header[_TYPE_NAME]), revision) else None


def _type_attributes(set_type: str, family: str) -> bytes:
    return name_attribute(_TYPE_NAME, set_type) + attribute(_FAMILY, bytes([_FAMILIES[family]]))


def _request(command: int, body: bytes, flags: int = 0) -> dict[int, bytes]:
    with Netlink(NETLINK_NETFILTER) as link:
        answers = link.request(command, _NFGENMSG + _PROTOCOL + body, flags)
    return dict(attributes(answers[0], len(_NFGENMSG))) if answers else {}

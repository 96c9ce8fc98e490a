# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One floating IP of a node, for the rules of Felix and for those of the collection's own table."""

from __future__ import annotations

from typing import NamedTuple

from ..netfilter.rules.addresses import Address
from .mapping_keys import MappingKeys


class FloatingIP(NamedTuple):
    """An external address that leads to an internal address of the same family."""

    external: Address
    internal: Address
    #: The name of the pod or virtual machine, for messages.
    endpoint: str
    #: Floating IPs of OpenStack work even if the option ``enabled`` is false.
    openstack: bool = False
    #: Whether the internal address is that of the pod which ``endpoint`` names.
    is_named: bool = False
    keys: MappingKeys = MappingKeys()

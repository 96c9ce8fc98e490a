# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The virtual servers of IPVS."""

from __future__ import annotations

from typing import Any

from ...netfilter.ipvs import Servers, VirtualServer
from ...netfilter.kernel.ipvs import read_virtual_servers
from ...netfilter.saved.ipvs import read_ipvsadm
from ..part import Part, SavedFile


def _from_json(servers: Any) -> Servers | None:
    return None if servers is None else {key: VirtualServer(*server) for key, server in servers.items()}


#: None if IPVS is not loaded.
VIRTUAL_SERVERS = Part("ipvs", "virtual servers", read=lambda _node: read_virtual_servers(), from_json=_from_json,
                       unknown=None, files=[SavedFile("ipvsadm-save", "ipvsadm -Sn", read_ipvsadm)])

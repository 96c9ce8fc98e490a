# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Antrea."""

from __future__ import annotations

from .cni import Cni


class Antrea(Cni):
    """Connects pods with Open vSwitch, and masquerades them with iptables."""

    title = "Antrea"
    links = ("antrea-gw0",)
    switches = ("ovs-system",)
    agents = ("antrea-agent",)
    masquerading_chains = ("ANTREA-",)
    hidden_in = "OpenFlow rules"

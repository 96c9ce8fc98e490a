# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Open vSwitch, for the CNIs that build on it and have no file of their own."""

from __future__ import annotations

from .cni import Cni, CniSign


class OpenVswitch(Cni):
    """A node can also have it for virtual machines, so it does not displace another CNI."""

    title = "Open vSwitch"
    links = ("ovs-system",)
    hides_policies = True

    def sign(self, node: str, of_links: CniSign) -> CniSign:
        return CniSign.NONE

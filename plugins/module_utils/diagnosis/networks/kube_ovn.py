# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Kube-OVN."""

from __future__ import annotations

from .cni import Cni


class KubeOvn(Cni):
    """Connects pods with Open vSwitch. The node reaches all of them through one port."""

    title = "Kube-OVN"
    links = ("ovn0",)
    switches = ("ovs-system",)
    agents = ("kube-ovn-daemon",)
    hidden_in = "OpenFlow rules"

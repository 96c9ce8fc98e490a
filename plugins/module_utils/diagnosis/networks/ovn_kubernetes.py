# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""OVN-Kubernetes."""

from __future__ import annotations

from .cni import Cni


class OvnKubernetes(Cni):
    """Connects pods with Open vSwitch."""

    title = "OVN-Kubernetes"
    links = ("ovn-k8s-mp0",)
    switches = ("ovs-system",)
    agents = ("ovn-controller",)
    hidden_in = "OpenFlow rules"

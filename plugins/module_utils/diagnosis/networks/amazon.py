# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Amazon's VPC CNI."""

from __future__ import annotations

from .cni import Cni


class Amazon(Cni):
    """Gives pods addresses of the nodes' network. Its policies are eBPF programs."""

    title = "Amazon's CNI"
    pod_links = ("eni",)
    masquerading_chains = ("AWS-SNAT",)
    hides_policies = True

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-proxy's IPVS mode. It is only audited: see ``audit/ipvs.py``."""

from __future__ import annotations

from ..mode import ProxyMode
from ..options import IPVS


class IpvsMode(ProxyMode):
    """Virtual servers select the endpoints. A fixed number of iptables rules with sets does the rest."""

    name = IPVS
    translates_with_rules = False
    binds_cluster_ips = True


IPVS_MODE = IpvsMode()

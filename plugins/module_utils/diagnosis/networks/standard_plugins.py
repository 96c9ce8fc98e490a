# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The plugins bridge and ptp, alone or with kindnet or ip-masq-agent."""

from __future__ import annotations

from .cni import Cni


class StandardPlugins(Cni):
    """They connect pods to their node. Nothing tells how the nodes reach each other's pods."""

    masquerading_chains = ("CNI-", "masq_checks", "IP-MASQ", "KIND-MASQ")

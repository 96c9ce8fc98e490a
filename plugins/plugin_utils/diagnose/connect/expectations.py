# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What an audit expects of the connections between the pods of two hosts."""

from __future__ import annotations

from ....module_utils.diagnosis import drops
from ....module_utils.finding import Finding
from ..across.mtu import LARGE_PACKETS_LOST
from ..across.pairs import Predictions
from ..report.audit import Audit
from .measurement import Measurement, Result

#: Causes that stop some or all packets of pods on a node. Their findings name services, and not other nodes.
_DROPS = {code.name for code in (drops.BLOCKED, drops.FORWARDING_OFF, drops.NO_ROUTE, drops.RP_FILTER, drops.MARTIAN)}


class Expectations:
    """The predictions for the pod network, and the firewalls and sysctls of each host."""

    def __init__(self, audit: Audit) -> None:
        self._predictions = Predictions(audit.summaries)
        #: By host, a finding that can concern any connection of its pods.
        self.drops = {host: finding for host, verdict in audit.hosts.items() for finding in reversed(verdict.findings)
                      if finding.code in _DROPS}

    def is_known(self, source: str, target: str) -> bool:
        """Return whether the pod network of both hosts was checked."""
        return self._predictions.is_known(source, target)

    def outage(self, source: str, target: str) -> Finding | None:
        """Return why the connections between two hosts certainly fail."""
        for host in (source, target):
            if host in self.drops and self.drops[host].code == drops.FORWARDING_OFF.name:
                return self.drops[host]._replace(evidence=f"{host}: {self.drops[host].evidence}")
        return self._predictions.of(source, target)

    def explains(self, source: str, target: str, measured: Measurement) -> bool:
        """Return whether the audit already has a finding about what was measured. ``target`` is empty for the DNS."""
        if measured.result == Result.STOPPED and (source in self.drops or target in self.drops):
            return True
        outage = self.outage(source, target) if target else None
        return outage is not None and (outage.code != LARGE_PACKETS_LOST.name or measured.result == Result.WORKS)

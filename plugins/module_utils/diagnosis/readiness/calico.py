# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds a Calico that would not switch together with kube-proxy."""

from __future__ import annotations

from collections.abc import Iterator

from ...cluster.input import node_name_of
from ...felix.detect.nftables_mode import nftables_mode
from ...finding import WARNING, Code, Finding
from ...kube_proxy.options import IPTABLES, IPVS
from .switch import SwitchCheck, not_checked

#: An installer overrides the FelixConfiguration.
_CALICO_ACTIONS = {
    "": "Set nftablesMode: Auto in the FelixConfiguration default. Before Calico 3.32, set it to Enabled when you "
        "switch",
    "operator": "Set spec.calicoNetwork.linuxDataplane: Nftables in the Installation. The Tigera operator overwrites "
                "the FelixConfiguration",
    "environment": "Change FELIX_NFTABLESMODE of calico-node, which overrides the FelixConfiguration: to Auto with "
                   "Calico 3.32 or later, otherwise to Enabled. With kubespray, set calico_nftable_mode",
}
CALICO_MODE = Code(
    "calico_mode", WARNING, "Calico must switch to nftables too. The [setting](nftables.md#calico) depends on how "
    "it was installed", _CALICO_ACTIONS[""])


def calico_mode(mode: str | None, decided_by: str = "") -> Iterator[Finding]:
    """Yield a finding if Calico would continue to write iptables rules.

    ``mode``: the parameter NFTablesMode of Felix in lower case; empty if it is unknown, None if Felix does not run.
    ``decided_by``: a key of ``_CALICO_ACTIONS``.
    """
    if mode == "":
        yield not_checked(CALICO_MODE, "the cluster file has no ClusterInformation with the version of Calico, so it "
                          "is unknown whether Calico follows kube-proxy")
    elif mode == "disabled":
        yield CALICO_MODE.finding("Calico still writes iptables rules. It does not support that while kube-proxy is in "
                                  "nftables mode")._replace(fix=_CALICO_ACTIONS[decided_by])


CHECK = SwitchCheck(CALICO_MODE, (IPTABLES, IPVS), lambda switch: calico_mode(
    *nftables_mode(switch.node, switch.objects, node_name_of(switch.params.node_name))))

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A run repairs the sysctl route_localnet of 0.13.0, and leaves its IPv6 forwarding."""

from __future__ import annotations

import pytest
from support.harness.node import node
from upgrade.old_node import OldNode
from upgrade.record import objects, site

RELEASE = "55fe9483"
LOCALNET, FORWARDING = "net.ipv4.conf.all.route_localnet", "net.ipv6.conf.all.forwarding"


def _forget_the_configuration_of_kube_proxy(fleet):
    """The recorded cluster has one. It asks for node ports on localhost, so the sysctl would rightly stay on."""
    fleet.write("cluster-3.json", {"kind": "List", "items": [
        item for item in objects(3)["items"] if item["kind"] != "ConfigMap"]})
    for path in fleet.folder.glob("state/applied/kube_nat_chains.json"):
        path.write_text(path.read_text().replace('"proxy_config"', '"default"'))


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("apply", "apply"), ("prepare", "prepare"), ("apply", "remove"),
                                          ("remove", "apply")])
def test_a_run_closes_the_loopback_addresses(tmp_path, old, new):
    """``old``: the last playbook of the release. Its ``remove`` has deleted the file, and has left the values."""
    with node() as host:
        fleet, saved = site(tmp_path, host), tmp_path / "sysctl.conf"
        sysctls = [f"{name}=1" for name in ("net.ipv4.ip_forward", FORWARDING, LOCALNET)]
        host.exec("sysctl", "-qw", *sysctls)
        if old != "remove":
            saved.write_text("\n".join(sysctls) + "\n")
        if old == "apply":
            OldNode(RELEASE, tmp_path, host).take_confirmed_state()
        _forget_the_configuration_of_kube_proxy(fleet)
        run = fleet.playbook(new, node_prerequisites=True, prerequisites_install=False, ansible_become=False,
                             prerequisites_br_netfilter=False, prerequisites_sysctl_file=str(saved),
                             prerequisites_modules_file=str(tmp_path / "modules.conf"), persistence_units="never").ok()
        assert f"{LOCALNET}: 1 → 0" in run.flat or new == "prepare"
        assert host.exec("sysctl", "-n", LOCALNET, FORWARDING).split() == ["0", "1"]
        assert not saved.exists() or LOCALNET not in saved.read_text()

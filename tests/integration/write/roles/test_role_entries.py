# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A user's task does not take away the entries that a role has written."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import write_runtime_file
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, egress_nat, floating_ip, service_loop_block
from support.drivers.role import DrivenFleet
from support.harness.node import node

pytestmark = pytest.mark.slow
#: For each module: its list, the role's entry with its name, and two other entries.
MODULES = {
    floating_ip: ("mappings", "203.0.113.1", *({"external": f"203.0.113.{n}", "internal": f"10.244.1.{n}"}
                                               for n in (1, 2, 3))),
    calico_masq: ("pools", "10.244.0.0/16", *({"cidr": f"10.{n}.0.0/16", "masquerade": True} for n in (244, 245, 246))),
    service_loop_block: ("cidrs", "10.96.0.0/16", *(f"10.{n}.0.0/16" for n in (96, 97, 98))),
    egress_nat: ("entries", "10.244.1.0/24", *({"from": f"10.244.{n}.0/24", "address": "192.0.2.11"}
                                               for n in (1, 2, 3)))}


class Site:
    def __init__(self, folder, host, **variables):
        self.host = host
        host.add_interface("eth0", ["192.0.2.11/24"])
        self.fleet = DrivenFleet(
            folder, {"node1": host}, node_families=["ipv4"], node_prerequisites=False, persistence_units="never",
            nodenet_commit_confirm=False, node_pod_networks=["10.244.0.0/16"], node_refuse=[],
            calico_nat_floating_ip_mappings=[MODULES[floating_ip][2]], calico_nat_masq_pools=[MODULES[calico_masq][2]],
            calico_nat_service_loop_block_cidrs=[MODULES[service_loop_block][2]], node_egress=[MODULES[egress_nat][2]],
            **variables)
        self.fleet.role("node").ok()

    def error(self, module, *entries, check=False, **options):
        """Run a task as the action plugin does, and return its error."""
        own = {} if "refuse" in options else {"default_refusal": {"remembers": options.get("remember", False)}}
        if module is egress_nat:
            options["pod_networks"] = ["10.244.0.0/16"]
        return self.host.module(check, module=module, state_dir=str(self.fleet.state_dir("node1")), families=["ipv4"],
                                **{MODULES[module][0]: list(entries)}, **own, **options).get("msg", "")

    def forget_the_records(self):
        """A reboot does that."""
        names = [f"{kind}-{name}" for kind in ("role", "input", "entries")
                 for name in ("floating_ip", "calico_masq", "service_loop_block", "egress_nat")]
        self.host.run_inside(lambda: [write_runtime_file(name, {}) for name in names])


@pytest.mark.parametrize("is_stored", [True, False])
def test_a_task_replaces_only_the_entries_of_tasks(tmp_path, is_stored):
    with node() as host:
        site = Site(tmp_path, host, node_persistence=is_stored)
        for module, (_list, name, of_role, second, third) in MODULES.items():
            rules = host.exec("nft", "--stateless", "list", "ruleset")
            assert f"would remove {name}" in site.error(module, second, check=True)
            assert "which a role has written" in site.error(module, second)
            assert host.exec("nft", "--stateless", "list", "ruleset") == rules
            assert not site.error(module, of_role, second)
            if is_stored:
                site.forget_the_records()
            assert not site.error(module, of_role, third)
            assert name in site.error(module, third)
            assert name in site.error(module, third, state="absent")
            assert not site.error(module, of_role, state="absent", check=True)
            assert not site.error(module, state="absent", check=True)
            assert not site.error(module, third, refuse=[])
            assert not site.error(module, of_role) + site.error(module, second)


def test_a_configuration_of_an_older_release_is_the_roles_unless_the_task_stores_it(tmp_path):
    with node() as host:
        site, (*_, second, _third) = Site(tmp_path, host), MODULES[floating_ip]
        path = site.fleet.state_dir("node1") / "applied/floating_ip.json"
        stored = json.loads(path.read_text())
        del stored["role_note"]
        path.write_text(json.dumps({**stored, "version": 13}))
        site.forget_the_records()
        assert "or set exclusive: false" in site.error(floating_ip, second)
        assert not site.error(floating_ip, second, check=True, exclusive=False)
        assert not site.error(floating_ip, second, remember=True)

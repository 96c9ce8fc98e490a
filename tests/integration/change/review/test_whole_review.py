# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A review shows all that its write does. The node is read before and after, without the collection's records."""

from __future__ import annotations

import random
import re
from contextlib import ExitStack

import pytest
from fuzz.budget import sample_size
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node
from support.harness.systemd_machine import systemd_machine
from support.networks.tried_site import TriedSite, pods

pytestmark = pytest.mark.slow

SYSCTL_FILE, AGENT = "/etc/sysctl.d/90-nodenet.conf", "/var/lib/nodenet/agent/nodenet.pyz"
UNITS, WISH = "/etc/systemd/system", "/var/lib/nodenet/route-localnet"
DRIFT = {
    "forwarding": "sysctl -qw net.ipv4.ip_forward=0",
    "IPv6 forwarding": "sysctl -qw net.ipv6.conf.all.forwarding=0",
    "localnet": "sysctl -qw net.ipv4.conf.all.route_localnet=0",
    "lost file": f"rm -f {SYSCTL_FILE}",
    "edited file": f"echo net.ipv4.ip_forward=0 >{SYSCTL_FILE}",
    "edited unit": f"echo '# edited' >>{UNITS}/nodenet-restore.service; systemctl daemon-reload",
    "disabled unit": "systemctl disable -q nodenet-restore.service",
    "stopped unit": "systemctl stop nodenet-heal.timer",
    "flush": "iptables -t nat -F; iptables -t nat -X",
    "IPv6 flush": "ip6tables -t nat -F",
    # Another release has another archive. Bytes before it leave it usable.
    "upgrade": f"(echo '#'; cat {AGENT}) >/tmp/old; cat /tmp/old >{AGENT}",
}


class Machine:
    def __init__(self, stack, folder):
        self.network = stack.enter_context(node())
        self.system = stack.enter_context(systemd_machine("node1", self.network, folder))
        self.fleet, self.services, self.endpoints = DrivenFleet(folder, {}), 1, ["10.244.1.5"]
        self.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
        self.fleet.write("inventory.yml", {"nodes": {"hosts": {"node1": self.system.host_variables()}, "vars": {
            "node_cluster": "cluster.json", "node_name": "node1", "node_calico_nat": True, "nodenet_dir": "reports",
            "ansible_become": False, "prerequisites_br_netfilter": False, "prerequisites_install": False,
            "kube_nat_localhost_nodeports": True, "prerequisites_ipv6_forwarding": True,
            "persistence_heal_interval": 3600}}})

    def shell(self, command):
        return self.system.exec("sh", "-c", command)

    def state(self):
        """Return the value of each thing, by the title that a review gives it."""
        lines = self.shell("sysctl -a -r '^net[.](ipv.[.]conf[.]all[.]|ipv4[.]ip_forward$|bridge)' 2>/dev/null; true")
        state = {f"sysctl {name}": value for name, value in re.findall(r"(?m)^(\S+) = (.*)$", lines)
                 if name != "net.ipv4.conf.all.forwarding"}
        files = self.shell(f"find /run/overlay/etc/upper {UNITS} $(ls {WISH} 2>/dev/null) -type f -exec md5sum {{}} +")
        for digest, path in (line.split() for line in files.splitlines()):
            if path.startswith(UNITS):
                unit = path.rpartition("/")[2]
                status = self.shell(f"systemctl is-enabled {unit}; case {unit} in *.timer) systemctl is-active {unit};;"
                                    " esac; true")
                state[f"unit {unit}"] = digest + status
            else:
                state[f"file {path.replace('/run/overlay/etc/upper', '/etc')}"] = digest
        state["node agent"] = self.shell(f"md5sum <{AGENT} || true")
        state["rules"] = self.shell("(iptables-save; ip6tables-save; ipset save) | grep -E '^(-A|add)' | sort")
        return state

    def review(self, way):
        """Return the plan's path, and the titles of its changes."""
        self.fleet.write("cluster.json", cluster(self.endpoints, self.services, ["node1"]))
        run = self.fleet.playbook("plan") if way == "plan" else self.fleet.run("site.yml", "--check")
        run.ok()
        [group] = self.fleet.read(f"reports/{way}.json")["groups"]
        markdown = (self.fleet.folder / f"reports/{way}.md").read_text().replace("\\", "")
        titles = {f"{change['kind']} {change['name']}".rstrip() for change in group["host_changes"]}
        for change in group["host_changes"]:
            assert (change["name"] or change["kind"]) in run.stdout and change["name"] in markdown
        if any(module["plan_sha256"] for module in group["modules"].values()):
            titles.add("rules")
        assert not titles or "1 to change" in run.stdout
        return f"reports/{way}.json", titles

    def write(self, way, plan, **variables):
        return self.fleet.run("metal.nodenet.apply" if way == "plan" else "site.yml", nodenet_plan=plan, **variables)


@pytest.fixture
def machine(tmp_path):
    with ExitStack() as stack:
        yield Machine(stack, tmp_path)


@pytest.mark.seeded
@pytest.mark.parametrize("seed", range(sample_size(1, 5)))
def test_a_pinned_write_changes_exactly_what_its_review_has_shown(machine, seed):
    chance = random.Random(seed)
    for number in range(sample_size(2, 10)):
        # The first write begins with a new machine, and the second one with all kinds of drift.
        drift = chance.sample(sorted(DRIFT), chance.randint(0, 5)) if number > 1 else list(DRIFT) * number
        machine.shell("; ".join(["true", *map(DRIFT.get, drift)]))
        machine.services += chance.random() < 0.3
        way, before = chance.choice(["review", "plan"]), machine.state()
        plan, shown = machine.review(way)
        assert machine.state() == before
        machine.write(way, plan).ok()
        after = machine.state()
        assert {title for title in {**before, **after} if before.get(title) != after.get(title)} == shown, (way, drift)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("way", ["review", "plan"])
def test_a_pin_covers_the_changes_of_the_host_and_a_removal_lists_them(machine, way):
    plan, shown = machine.review(way)
    assert "sysctl net.ipv4.ip_forward" in shown or machine.state()["sysctl net.ipv4.ip_forward"] == "1"
    machine.fleet.playbook("prepare").ok()
    machine.write(way, plan).ok()

    machine.services += 1
    plan, shown = machine.review(way)
    assert shown == {"rules"}
    assert "calico" not in (machine.fleet.folder / f"reports/{way}.md").read_text()
    reviewed = machine.state()
    machine.shell("; ".join(DRIFT[name] for name in ("IPv6 forwarding", "edited file", "edited unit", "disabled unit",
                                                     "stopped unit", "upgrade")))
    before = machine.state()
    machine.write(way, plan, persistence_heal_interval=60, prerequisites_ipv6_forwarding=False).failed(
        '"OnActiveSec=3600s"', '"OnActiveSec=60s"', "sysctl net.ipv6.conf.all.forwarding was planned as 1")
    machine.write(way, plan, persistence_units="never").failed("nodenet-restore.service", "does not manage it")
    assert machine.state() == before

    machine.write(way, plan).ok()
    assert {**machine.state(), "rules": ""} == {**reviewed, "rules": ""}
    # The host has the planned state, so the run need not look after it.
    machine.write(way, plan, node_prerequisites=False, persistence_units="never").ok()
    machine.shell(f"{DRIFT['forwarding']}; {DRIFT['upgrade']}")
    run = machine.fleet.playbook("remove", node_refuse=["losses"], nodenet_accept="*").ok()
    listed = " ".join(re.findall(r"(?m)^ +~ (.*)", run.stdout))
    assert f"files {WISH}, {SYSCTL_FILE}: removed" in listed and "node agent: removed" in listed
    assert "unit nodenet-heal.timer: stopped, disabled, removed" in listed
    assert "installed" not in listed
    assert re.findall(r"sysctl net\S+ . → .", listed) == ["sysctl net.ipv4.conf.all.route_localnet: 1 → 0"]


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        site = TriedSite(stack, tmp_path, with_calico=True)
        site.fleet = DrivenFleet(tmp_path, site.fleet.nodes)
        yield site


def test_a_connection_that_a_sysctl_repairs_is_shown_as_that(site):
    site.set([{"from": "pods", "to": "shop/db"}], node_prerequisites=True, prerequisites_install=False,
             prerequisites_br_netfilter=False, prerequisites_route_localnet="never", node_persistence=False,
             prerequisites_sysctl_file=f"{site.fleet.folder}/{{{{ inventory_hostname }}}}.conf")
    site.fleet.nodes["node2"].exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
    output = site.run("role", "--check", "--limit=node2").ok().flat
    assert "~ sysctl net.ipv4.ip_forward: 0 → 1 node2 the run repairs the expectation pods to shop/db" in output


def test_a_review_fails_if_the_strategy_would_stop_its_write(site):
    site.services["web"].endpoints = pods(2)
    site.set([{"from": "pods", "to": "shop/db"}])
    run = site.run("role", "--check", "--limit=node1", play={"strategy": "free"}).failed("Use the strategy linear")
    assert "To write exactly this" not in run.stdout


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("expect", [[], [{"from": "pods", "to": "shop/db"}]], ids=["alone", "judged"])
def test_an_export_that_one_node_proves_old_is_written_nowhere(site, expect):
    def export_pod_on(number):
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "mail", "name": "smtp-0"},
               "spec": {"nodeName": f"node{number}"}, "status": {"phase": "Running", "podIP": pods(number)[0]}}
        site.fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": [*site.objects(), pod]})

    site.options["floating_ip"]["mappings"] = [{"external": "203.0.113.70", "endpoint": "mail/smtp-0"}]
    site.set(expect, node_probe_expectations=bool(expect))
    export_pod_on(1)
    site.run("role", "--limit=node1", node_expect=[], node_probe_expectations=False).ok()

    site.services["web"].endpoints = pods(2)
    export_pod_on(2)
    before = site.fleet.saves()
    site.run("role", "--limit=node1,node2").failed("partial or old", "No node may be written from this export")
    assert site.fleet.saves() == before


def test_a_floating_ip_on_a_cluster_ip_breaks_the_expectation_of_its_service(site):
    site.options["floating_ip"]["mappings"] = [{"external": "10.96.0.10", "internal": pods(1)[0]}]
    site.set([{"from": "nodes", "to": "shop/web"}])
    site.run("role", "--check", "--limit=node1").failed("BREAK", "a floating IP has taken the cluster IP")

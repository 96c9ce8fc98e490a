# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With ``node_probe_expectations``, the role and apply undo a write that breaks a real connection."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from contextlib import ExitStack
from copy import deepcopy
from pathlib import Path

import pytest
import yaml
from support.drivers.role import UNREACHABLE
from support.harness.waiting import wait_until
from support.networks.driven_site import DrivenSite
from support.networks.path_network import FAR, INTERNAL, POD
from support.networks.tried_site import DEAD, NODE_PORT, SPARE, pods, routed_pod, target, written_batches
from support.packets.servers import working

DB, WEB = {"from": "pods", "to": "shop/db"}, {"from": "pods", "to": "shop/web", "frontend": "cluster_ip"}
UNNAMED = {"from": "pods", "to": "outside"}
FAILING = {"name": "health", "command": ["sh", "-c", "echo disk is full >&2; exit 3"], "retries": 0}
ONLY_NODE1 = ("--limit", "node1")
#: A web server that allows one client.
ALLOWING = """import http.server, socketserver, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.client_address[0] == sys.argv[2] else 403)
        self.end_headers()
socketserver.ThreadingTCPServer((sys.argv[1], 80), Handler).serve_forever()"""


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        yield DrivenSite(stack, tmp_path)


@pytest.fixture(scope="module")
def _shared_site(tmp_path_factory):
    with ExitStack() as stack:
        yield DrivenSite(stack, tmp_path_factory.mktemp("site"))


@pytest.fixture
def kept_site(_shared_site):
    """The site of all tests whose writes are refused or undone, and which leave the network as it is."""
    services = deepcopy(_shared_site.services)
    yield _shared_site
    _shared_site.services = services
    shutil.rmtree(_shared_site.fleet.folder / "reports", ignore_errors=True)


def is_undone(site, way, *messages, options=(), **arguments):
    before = site.fleet.saves()
    site.run(way, *options, **arguments).failed(*messages)
    return site.fleet.saves() == before and not site.has_guards()


@pytest.mark.seeded(cases=1)
@pytest.mark.guarantee(12)
@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_write_that_breaks_a_connection_is_undone(kept_site, way):
    site = kept_site
    site.services["db"].endpoints = [DEAD[4], FAR[6]]
    site.set([DB, WEB, UNNAMED])
    assert is_undone(
        site, way, "rolled back node1 shop/pod1 on node1 to shop/db at 10.96.0.11:5432 worked before the write, and "
        "was refused after it. It works again", "not reached node[2-3]",
        "3 expectations: 1 works, 1 broken by this run, 1 not tried",
        "not tried: pods to outside: name an address and a port", play={"serial": 1})


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("is_built_in", [True, False])
def test_a_trial_starts_in_a_pod_whose_connection_changes(tmp_path, is_built_in):
    with ExitStack() as stack:
        site = DrivenSite(stack, tmp_path, with_calico=True)
        site.services["default/kubernetes"] = site.services["db"]
        site.services["db"] = site.services.pop("inner")
        site.write_unprotected()
        node1, exempt, blocked = site.hosts["node1"], POD[4].format(1).rpartition(".")[0] + ".60", INTERNAL[4].format(9)
        # Without the traces, this pod would be the first choice.
        stack.enter_context(routed_pod(node1, exempt))
        node1.iptables("-t", "nat", "-I", "POSTROUTING", "-s", exempt, "-d", FAR[4], "-j", "SNAT",
                       "--to-source", INTERNAL[4].format(1))
        node1.ip("addr", "add", blocked, "dev", "lo")
        site.options["calico_masq"]["nat_outgoing_address"] = blocked
        site.set([] if is_built_in else [{"from": "pods", "to": target(FAR[4], 5432)}], is_demanded=False)
        assert is_undone(site, "role", ":5432 worked before the write, and timed out after it",
                         "It works again" if is_built_in else "They work again", options=ONLY_NODE1)


@pytest.mark.slow
def test_the_role_confirms_a_harmless_write_which_rollback_undoes(site):
    before = site.fleet.saves()
    site.services["db"].endpoints = list(SPARE.values())
    site.set([DB, {"from": "nodes", "to": target(DEAD[4], 5432)}])
    site.run("role", "--check", *ONLY_NODE1).ok()
    assert not site.servers.clients
    run = site.run("role", "--diff", *ONLY_NODE1, play={"serial": 1}).ok()
    assert "warning: node1 to 198.18.0.11:5432 was refused" in run.flat
    assert "1 works, 1 failing before and after" in (site.fleet.folder / "reports/result.md").read_text()
    assert len(re.findall(rf"(?m)^\+.*--to-destination {SPARE[4]}", run.stdout)) == 1
    site.servers.clients.clear()
    assert not site.run("role", *ONLY_NODE1).ok().changed() and not site.servers.clients
    site.run("rollback", *ONLY_NODE1, "-e", re.search(r"nodenet_rollback_run=\S+", run.stdout)[0]).ok()
    assert site.fleet.saves() == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("way", "source", "client"), [
    ("apply", "shop/pod2", "shop/pod2 on node2"),
    ("role", "node3", "node3"), ("role", "outside", "the controller")])
def test_other_senders_find_one_dead_endpoint_behind_the_canary(kept_site, way, source, client):
    site = kept_site
    of_hosts = site.keep_input_of(["node2", "node3"])
    site.services["web"].endpoints += pods(3)[1:]
    site.set([{"from": source, "to": f"node1:{NODE_PORT}"}], of_hosts)
    assert is_undone(site, way, f"rolled back node1 {client} to [2001:db8:1::11]:30080 worked before the write, and "
                     "was refused in", "It works again", play={"serial": 1})


@pytest.mark.slow
def test_a_failed_probe_undoes_the_batch_and_rollback_the_earlier_one(site):
    """The exit code of a probe decides, whatever it prints."""
    before = site.fleet.saves()
    site.services["db"].endpoints = list(SPARE.values())
    printing = r"printf 'B\374ro \360\237\222\200' | tee /dev/stderr; exit "
    site.set([DB], {host: {"nodenet_probes": [{**FAILING, "command": ["sh", "-c", printing + code]}]}
                    for host, code in (("node1", "0"), ("node3", "3"))}, nodenet_serial=[1, 2])
    run = site.run("role", play={"serial": [1, 2], "any_errors_fatal": True})
    run.failed("rolled back node2 node3 has failed in the same batch",
               "health: non-zero return code 3: B\ufffdro \U0001f480", "3 nodes: 1 changed, 2 rolled back")
    assert "Unknown error" not in run.text
    assert [name for name, rules in site.fleet.saves().items() if rules != before[name]] == ["node1"]
    site.run("rollback").ok()
    assert site.fleet.saves() == before


@pytest.mark.slow
def test_the_canary_of_apply_is_a_node_that_changes(kept_site):
    site = kept_site
    site.set([{"from": "pods", "to": "shop/inner", "via": "node3"}],
             {"node3": {"kube_nat_masquerade_all": True}}, nodenet_serial=[1, "100%"])
    assert is_undone(site, "apply", "rolled back node3", "timed out after it", "not reached node[1-2]")


@pytest.mark.slow
@pytest.mark.parametrize(("options", "play", "reason"), [
    ((), {"strategy": "free"}, "the strategy free"), (("-e", "nodenet_strict=true"), {}, "needs a reviewed plan")])
def test_a_role_that_cannot_protect_the_write_refuses_it(kept_site, options, play, reason):
    site = kept_site
    site.services["db"].endpoints = list(SPARE.values())
    site.set([DB])
    assert is_undone(site, "role", reason, options=(*options, *ONLY_NODE1), play=play)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("options", "role"), [(("--skip-tags", "always"), "node"), ((), "kube_nat")])
def test_skipped_tags_and_another_role_keep_the_protection(kept_site, options, role):
    site = kept_site
    site.services["db"].endpoints = list(DEAD.values())
    site.set([DB])
    assert is_undone(site, "role", "rolled back node1", "worked before the write", options=(*options, *ONLY_NODE1),
                     play={"roles": [f"metal.nodenet.{role}"]})


@pytest.mark.slow
def test_without_a_guard_a_broken_connection_stops_the_run_after_its_canary(site):
    before = site.fleet.saves()
    site.services["db"].endpoints = list(DEAD.values())
    site.set([DB], nodenet_commit_confirm=False)
    site.run("role").failed("worked before the write", "The node has no guard, and keeps its new rules",
                            "not reached node[2-3]")
    assert [name for name, rules in site.fleet.saves().items() if rules != before[name]] == ["node1"]


@pytest.mark.slow
def test_tags_and_ignored_errors_keep_the_protection(kept_site):
    site = kept_site
    before = site.fleet.saves()
    site.services["db"].endpoints = list(DEAD.values())
    site.set([DB])
    run = site.run("role", "--tags", "kube_nat", "--limit", "node1,node2", play={"ignore_errors": True, "serial": 1})
    assert "rolled back node1" in run.flat and "rolled back node2" not in run.flat
    assert site.fleet.saves() == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["apply", "role"])
def test_a_plan_pins_the_variable_and_untried_entries_are_no_probe(kept_site, way):
    site = kept_site
    site.services["db"].endpoints = list(SPARE.values())
    site.set([UNNAMED], nodenet_strict=True)
    site.run("role", "--check", *ONLY_NODE1).ok()
    options = (*ONLY_NODE1, "-e", "nodenet_plan=reports/review.json")
    assert is_undone(site, way, "no connection of node_expect can be tried for node1", options=options)
    assert is_undone(site, way, "node_probe_expectations was planned as true", options=options,
                     node_probe_expectations=False, nodenet_probes=[FAILING])


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["apply", "role"])
def test_an_accepted_break_and_a_moving_floating_ip_are_not_undone(tmp_path, way):
    with ExitStack() as stack:
        site, floating = DrivenSite(stack, tmp_path, with_calico=True), "203.0.113.7"
        site.options["floating_ip"]["mappings"] = [{"external": floating, "internal": pods(1)[0]}]
        site.write_unprotected()
        site.hosts["router"].ip("route", "add", floating, "via", INTERNAL[4].format(1))
        connections = {("router", floating, 8080), ("pod1", FAR[4], 5432)}
        assert working(site.hosts, connections) == connections
        site.options["floating_ip"]["mappings"] = []
        site.options["service_loop_block"]["cidrs"].append("198.18.0.0/24")
        site.set([{"name": "far", "from": "pods", "to": target(FAR[4], 5432)},
                  {"from": "outside", "to": target(floating, 8080)}],
                 {"node2": {"calico_nat_floating_ip_mappings": [{"external": floating, "internal": pods(2)[0]}]}})
        run = site.run(way, "--limit", "node1,node2", nodenet_accept="expect:far", node_refuse=[]).ok()
        assert "works on node2, but still needs its route" in run.flat
        assert "its break is accepted" in (site.fleet.folder / "reports/result.md").read_text()
        assert not working(site.hosts, connections)


@pytest.mark.slow
def test_a_floating_ip_that_moves_to_a_dead_pod_is_undone(tmp_path):
    with ExitStack() as stack:
        site, floating = DrivenSite(stack, tmp_path, with_calico=True), "203.0.113.7"
        site.options["floating_ip"]["mappings"] = [{"external": floating, "internal": pods(1)[0]}]
        site.write_unprotected()
        site.hosts["router"].ip("route", "add", floating, "via", INTERNAL[4].format(1))
        site.options["floating_ip"]["mappings"] = []
        site.set([{"from": "outside", "to": target(floating, 8080)}],
                 {"node3": {"calico_nat_floating_ip_mappings": [{"external": floating, "internal": pods(3)[0]}]}})
        site.run("role", "--limit", "node1,node3").failed("rolled back", f"its new node node3 to {floating}:8080")
        assert working(site.hosts, {("router", floating, 8080)})


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["apply", "role"])
def test_the_next_node_is_a_canary_again_if_the_source_pod_has_ended(site, way):
    site.services["db"].endpoints = list(DEAD.values())
    ending = {"name": "end", "command": ["ip", "link", "del", "cali1"]}
    site.set([DB], {"node1": {"nodenet_probes": [ending]}}, nodenet_serial=[1, 2])
    run = site.run(way).failed("The next node is a canary again", "rolled back node2", "not reached node3")
    assert written_batches(run) == [["node1"], ["node2"]]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_sysctl_that_breaks_a_connection_is_restored_with_its_file(tmp_path, way):
    with ExitStack() as stack:
        site, file = DrivenSite(stack, tmp_path, "bridge"), tmp_path / "sysctl.conf"
        own, name = site.hosts["node1"], "/proc/sys/net/bridge/bridge-nf-call-iptables"
        own.exec("sh", "-c", f"echo 0 >{name}")
        # Only with the sysctl does the node label the packets of pods. No review sees that the router drops these.
        own.iptables("-t", "mangle", "-A", "PREROUTING", "-m", "physdev", "--physdev-is-in", "-j", "DSCP",
                     "--set-dscp", "8")
        site.hosts["router"].iptables("-A", "INPUT", "-m", "dscp", "--dscp", "8", "-j", "DROP")
        file.write_text("# of the operator\n")
        site.set([{"from": "pods", "to": target(FAR[4], 5432)}], node_prerequisites=True, prerequisites_install=False,
                 prerequisites_br_netfilter=False, prerequisites_sysctl_file=str(file))
        site.run(way, *ONLY_NODE1).failed("rolled back node1", "timed out after it. It works again")
        assert (own.exec("cat", name), file.read_text()) == ("0\n", "# of the operator\n")


@pytest.mark.slow
def test_the_probe_of_the_runbook_asks_a_server_from_a_pod(site):
    page = (Path(__file__).resolve().parents[4] / "docs/runbook.md").read_text()
    [block] = [text for text in re.findall(r"```yaml\n(.*?)```", page, re.DOTALL) if "nsenter" in text]
    variables = yaml.safe_load(block.replace("198.51.100.10", FAR[4]))
    with ExitStack() as stack:
        for host, *command in ((site.hosts["router"], sys.executable, "-c", ALLOWING, FAR[4], pods(1)[0]),
                               (site.hosts["pod1"], "bash", "-c", "exec -a shop-api sleep 600")):
            process = stack.enter_context(subprocess.Popen(["ip", "netns", "exec", host.name, *command]))
            stack.callback(process.kill)
        wait_until(lambda: working(site.hosts, {("pod1", FAR[4], 80)}, 1), "the server listens", 20)
        site.services["db"].endpoints = list(SPARE.values())
        site.set([], **variables)
        site.run("role", *ONLY_NODE1).ok()
        site.hosts["node1"].iptables("-t", "nat", "-A", "POSTROUTING", "-s", pods(1)[0], "-j", "MASQUERADE")
        site.services["db"].endpoints = list(FAR.values())
        site.set([], **variables)
        assert is_undone(site, "role", "rolled back node1", "403", options=ONLY_NODE1)


def with_task(site, command):
    """Return a variable that runs a command on the controller while the write is guarded."""
    site.fleet.write("task.yml", [{"ansible.builtin.shell": command, "delegate_to": "localhost"}])
    return {"nodenet_probe_tasks": "task.yml"}


@pytest.mark.slow
def test_the_outcome_says_if_the_rollback_has_not_helped(site):
    site.services["db"].endpoints = list(SPARE.values())
    site.set([DB], **with_task(site, "iptables -A INPUT -p tcp -j REJECT --reject-with tcp-reset"))
    assert is_undone(site, "role", "still fails, so this run may not be the cause", options=ONLY_NODE1)


@pytest.mark.slow
def test_a_node_is_not_confirmed_if_another_sender_is_lost(kept_site):
    site = kept_site
    site.services["db"].endpoints = list(SPARE.values())
    site.set([WEB])

    def lose_node2(execution):
        return UNREACHABLE if execution.host == "node2" and site.has_guards() else None

    assert is_undone(site, "apply", "rolled back node1 node2 could not try its connections after the write",
                     before=lose_node2)


@pytest.mark.slow
def test_apply_names_the_variables_that_only_the_play_of_the_review_had(kept_site):
    site = kept_site
    site.set([], node_probe_expectations=False)
    site.fleet.write("more.yml", {"kube_nat_masquerade_all": True})
    site.run("role", "--check",
             play={"vars": {"nodenet_probes": [FAILING]}, "vars_files": ["more.yml"], "serial": 1}).ok()
    options = ("-e", "nodenet_plan=reports/review.json", "-e", "nodenet_serial=3")
    about_play = "The play of the review sets kube_nat_masquerade_all, nodenet_probes. This run gets no"
    assert is_undone(site, "apply", "nodenet_probes no longer has", about_play, "has serial: [1]", options=options)
    assert is_undone(site, "apply", "kube_nat_masquerade_all has changed", about_play, options=(*options, *ONLY_NODE1),
                     nodenet_probes=[FAILING])


@pytest.mark.slow
def test_a_failed_probe_names_its_proxy_without_the_login(kept_site, monkeypatch):
    site = kept_site
    monkeypatch.setenv("http_proxy", f"http://admin:secret@{DEAD[4]}:3128")
    monkeypatch.setenv("no_proxy", "")
    site.services["db"].endpoints = list(SPARE.values())
    site.set([], nodenet_probes=[{"name": "port", "from": "controller", "retries": 0,
                                  "url": "http://192.0.2.11:30080/"}])
    run = site.run("apply", *ONLY_NODE1).failed(f"went to the proxy {DEAD[4]}:3128 from http_proxy")
    assert "admin:secret" not in run.text

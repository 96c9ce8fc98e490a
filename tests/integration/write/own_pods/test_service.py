# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The service for pods beside runs, long lists, a full ``/run``, and programs that change its rules."""

from __future__ import annotations

import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    egress_nat,
    floating_ip,
    ingress_filter,
    service_loop_block,
)
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.own_pods import FLOATING_IP, MAPPING, PORT, own_pods

MAIL, BILLING = "mail/smtp-0", {"from": "billing/invoice-*", "address": "192.0.2.31"}
CLOSED = {"ports": [9100], "allow": ["198.51.100.0/24"]}


@pytest.fixture
def site():
    with own_pods(1) as created:
        created.start(MAIL, 1, 25)
        yield created


@pytest.fixture
def agent(site, tmp_path):
    return Agent(site.nodes[1], tmp_path)


def write(agent, module, **options):
    result = agent.node.module(module=module, **agent.options, **options)
    assert not result.get("failed"), result["msg"]
    return result


def table_of(agent):
    return agent.node.exec("nft", "list", "table", "ip", "nodenet")


@contextmanager
def service(command, **more):
    with subprocess.Popen(command, **more) as process:
        try:
            yield process
        finally:
            process.terminate()


@pytest.mark.parametrize(("module", "options", "tool"), [
    (service_loop_block, {"cidrs": ["203.0.113.0/24"]}, "iptables-restore"),
    (ingress_filter, {"entries": [CLOSED]}, "nft")], ids=["Calico's chains", "the same table"])
def test_entries_follow_their_pods_while_a_run_writes_another_module(site, agent, tmp_path, module, options, tool):
    write(agent, floating_ip, mappings=[MAPPING])
    write(agent, egress_nat, entries=[BILLING])
    shims = Shims(tmp_path / "shims")
    shims.add(tool, 'case "$*" in *--test*|*--version*|list*) ;; *) echo >>$HERE/waits\n'
                    'timeout 60 sh -c "until [ -e $HERE/go ]; do sleep .05; done";; esac; exec $REAL "$@"')
    with service(agent.command("follow", "--pods")), ThreadPoolExecutor(1) as threads:
        run = threads.submit(write, agent, module, **options, environment=shims.environment)
        try:
            wait_until(lambda: shims.log("waits") or run.done(), "the run writes", 30)
            site.end(MAIL)
            site.start("hr/payroll", 1, 25)
            site.start("billing/invoice-a", 1, 30)
            site.wait_for_source("billing/invoice-a", BILLING["address"])
            site.wait_for_source("hr/payroll", "192.0.2.11")
            assert site.holders() == [] and not run.done()
        finally:
            (shims.folder / "go").touch()
        assert run.result()["changed"] and not write(agent, module, **options)["changed"]
        assert site.source_of("billing/invoice-a") == BILLING["address"]


@pytest.mark.slow
def test_a_new_pod_needs_no_listing_of_the_allowed_networks(site, agent, tmp_path):
    write(agent, ingress_filter, entries=[CLOSED])
    write(agent, egress_nat, entries=[BILLING])
    before, shims = table_of(agent), Shims(tmp_path / "shims")
    shims.add("nft", '[ "$1" = list ] || exec $REAL "$@"; $REAL "$@" >$HERE/last || exit; tee -a $HERE/out <$HERE/last')
    with service(agent.command("follow", "--pods"), env=shims.environment):
        site.start("billing/invoice-a", 1, 30)
        site.wait_for_source("billing/invoice-a", BILLING["address"])
        (shims.folder / "out").unlink()
        site.end("billing/invoice-a")
        wait_until(lambda: table_of(agent) == before, "only the filter is left", 30)
        wait_until(lambda: "chain ingress" in str(shims.log("out")), "the write is verified", 30)
        assert "198.51.100." not in str(shims.log("out"))


@pytest.mark.slow
def test_a_record_that_cannot_be_written_hides_no_stale_rule(site, agent):
    write(agent, egress_nat, entries=[BILLING])
    script = 'mount -t tmpfs -o size=64k,mode=700 none /run/nodenet && exec "$@"'
    with_small_folder = ["unshare", "--mount", "--propagation", "slave", "sh", "-c", script, "sh"]
    with service([*with_small_folder, *agent.command("follow", "--pods")]) as process:
        folder = Path(f"/proc/{process.pid}/root/run/nodenet")
        wait_until(lambda: folder.stat().st_dev != Path("/run/nodenet").stat().st_dev
                   and list(folder.glob("pods-status-*")), "the service has started", 30)
        with suppress(OSError):
            (folder / "fill").write_bytes(bytes(1 << 17))
        site.start("billing/invoice-a", 1, 30)
        site.wait_for_source("billing/invoice-a", BILLING["address"])
        site.end("billing/invoice-a")
        site.start("hr/payroll", 1, 30)
        site.wait_for_source("hr/payroll", "192.0.2.11")


@pytest.mark.slow
def test_the_service_keeps_stored_entries_that_name_no_pod(site, agent):
    agent.install()
    write(agent, floating_ip, mappings=[{"external": "192.0.2.31", "internal": "10.244.1.25", "ports": [PORT]}])
    write(agent, egress_nat, entries=[{"from": "10.244.1.128/25", "address": "192.0.2.31"}])
    written = table_of(agent)
    assert len(agent.node.pod_followers()) == 1
    for damage in ("flush chain ip nodenet fip-dnat", f"insert rule ip nodenet egress snat to {FLOATING_IP}"):
        agent.node.exec("nft", damage)
        wait_until(lambda: table_of(agent) == written, f"the rules are back after: {damage}", 30)
    assert site.reached("192.0.2.31") == MAIL

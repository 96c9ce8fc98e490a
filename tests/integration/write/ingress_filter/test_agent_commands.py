# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The node agent loads the confirmed filter at boot, restores it beside damaged files, and opens it on request."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.modules import egress_nat
from support.harness.agent import read_only
from support.harness.node import node
from support.networks.filtered_node import NEIGHBOUR, NEIGHBOUR6, OFFICE, SERVER_PORT, SERVICES, filtered_node

FOR_OFFICE = [{"ports": [SERVER_PORT], "allow": [OFFICE]}]
FOR_NEIGHBOUR = [{"ports": [SERVER_PORT], "allow": [NEIGHBOUR]}]


@pytest.fixture
def site(tmp_path):
    """No agent is installed, so no service repairs the rules."""
    with filtered_node(tmp_path) as created:
        created.write(FOR_OFFICE, remember=True)
        yield created


def after_boot(site, command="restore-filter"):
    """Run the agent in a network without addresses and routes. Return its process, and the rules."""
    with node() as rebooted:
        return site.agent.on(rebooted).run(command), rebooted.exec("nft", "list", "ruleset")


def write_unconfirmed(site, entries):
    site.agent.armed()
    site.write(entries, remember=True, guard="run-1")


def test_the_boot_loads_the_confirmed_filter_and_nothing_else(site):
    assert site.node.module(**SERVICES, **site.agent.options)["changed"]
    confirmed = "".join(site.tables())
    write_unconfirmed(site, FOR_NEIGHBOUR)
    files = site.agent.files()
    done, rules = after_boot(site)
    assert (done.returncode, rules) == (0, confirmed), done.stderr
    assert site.agent.files() == files

    # The node has lost power in the middle of the confirmation.
    (site.agent.folder / "guard/armed.json").rename(site.agent.folder / "guard/confirmed.json")
    assert after_boot(site)[1] == "".join(site.tables()) != confirmed


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("name", "content"), [
    ("applied/egress_nat.json", ""), ("applied/kube_nat_chains.json", "[]"), ("applied/other.json", "{}"),
    ("applied/egress_nat.json", {"params": {"entries": 7}}), ("guard/armed.json", "{"), ("guard/confirmed.json", "")])
def test_a_damaged_file_does_not_leave_the_ports_open(site, name, content):
    written = "".join(site.tables())
    path = site.agent.folder / name
    if isinstance(content, dict):
        stored = json.loads((site.agent.folder / "applied/ingress_filter.json").read_text())
        content = json.dumps({**stored, "module": "egress_nat", "params": {**stored["params"], **content["params"]}})
    path.parent.mkdir(exist_ok=True)
    path.write_text(content)
    for command, code in (("restore-filter", 0), ("heal", 1), ("restore", 1)):
        done, rules = after_boot(site, command)
        assert done.returncode == code and "Traceback" not in done.stderr, done.stderr
        assert rules == written, done.stderr
        assert not code or path.stem in done.stderr


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("name", ["guard/snapshot.json", "guard/armed.json", "applied/egress_nat.json"])
def test_a_boot_with_a_damaged_file_leaves_out_the_unconfirmed_run(site, name):
    confirmed = "".join(site.tables())
    write_unconfirmed(site, FOR_NEIGHBOUR)
    site.agent.kill_timer()
    (site.agent.folder / name).write_text("")
    done, rules = after_boot(site, "restore")
    assert done.returncode == 1 and name in done.stderr
    assert confirmed in rules and NEIGHBOUR not in rules


@pytest.mark.slow
def test_a_damaged_filter_does_not_stop_the_other_modules(site):
    result = site.node.module(module=egress_nat, entries=[{"from": "10.244.1.0/24", "address": "keep"}],
                              pod_networks=["10.244.0.0/16"], **site.agent.options)
    assert not result.get("failed"), result["msg"]
    (site.agent.folder / "applied/ingress_filter.json").write_text("")
    assert after_boot(site)[0].returncode == 1
    done, rules = after_boot(site, "restore")
    assert done.returncode == 1 and "ingress_filter: NOT restored" in done.stderr and "chain egress" in rules


@pytest.mark.slow
def test_an_opened_filter_stays_open_until_the_next_write(site):
    written = site.tables()
    site.agent.ok("open-filter")
    for command in ("heal", "restore"):
        site.agent.ok(command)
    assert len(site.node.pod_followers()) == 1
    site.assert_clients(SERVER_PORT, [NEIGHBOUR, NEIGHBOUR6], [])
    assert after_boot(site)[1] == ""

    assert site.run(FOR_OFFICE, check=True, remember=True)["changed"] and site.tables() == []
    assert site.run(FOR_OFFICE, remember=True)["changed"]
    assert after_boot(site)[1] == "".join(site.tables()) == "".join(written)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("is_opened_first", [True, False])
def test_a_rollback_returns_to_the_opened_filter(site, is_opened_first):
    if is_opened_first:
        site.agent.ok("open-filter")
    write_unconfirmed(site, FOR_NEIGHBOUR)
    assert site.tables()
    if not is_opened_first:
        site.agent.ok("open-filter")
    assert after_boot(site)[1] == ""
    assert not site.agent.guard("rolled_back", "run-1").get("failed")
    site.agent.ok("heal")
    assert site.tables() == []

    write_unconfirmed(site, FOR_OFFICE)
    assert not site.agent.guard("confirmed", "run-1").get("failed")
    assert after_boot(site)[1] == "".join(site.tables()) != ""


@pytest.mark.slow
def test_the_filter_opens_with_a_read_only_disk(site):
    with read_only(site.agent.folder):
        assert "the next reboot closes the filter again" in site.agent.ok("open-filter")
        site.agent.ok("heal")
    assert site.tables() == []

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each ipset is created in a revision that the ipset in calico/node can read.

With ``NODENET_OLD_IPSET``, the path of an older ``ipset`` such as that of Debian 11, that command must list the sets.
"""

from __future__ import annotations

import os
import re
from contextlib import nullcontext
from pathlib import Path

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, node_audit
from support.drivers.calico import (
    apply,
    changed,
    everything,
    four_ways,
    members,
    prepare,
    remove_link_local_addresses,
    shown,
)
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.node import Node

THIS_HOST = ("cali40this-host", "cali60this-host")
#: What ipset 7.10 knows.
READABLE = {"hash:ip": 5, "hash:net": 7}


def unreadable(node: Node) -> list[str]:
    headers = re.findall(r"Name: (\S+)\nType: (\S+)\nRevision: (\d+)", node.exec("ipset", "list", "-terse"))
    assert headers
    too_new = sorted(name for name, kind, revision in headers if int(revision) > READABLE[kind])
    if old_ipset := os.environ.get("NODENET_OLD_IPSET"):
        assert too_new == sorted(name for name, *_rest in headers if node.status(old_ipset, "list", name))
    return too_new


@pytest.fixture(autouse=True)
def needs_new_revision(nft_node: Node) -> None:
    nft_node.exec("ipset", "create", "probe", "hash:ip")
    if not unreadable(nft_node):
        pytest.skip("this ipset or kernel has no newer revision")
    nft_node.exec("ipset", "destroy", "probe")
    remove_link_local_addresses(nft_node)


def as_earlier_release(node: Node, **options: object) -> None:
    """Leave rules that use sets which the command itself has created."""
    prepare(node, calico_host_ips, forward_check=True, **options)
    for name, family in zip(THIS_HOST, ("inet", "inet6")):
        lines = [f"create new hash:ip family {family} maxelem 1048576",
                 *(f"add new {member}" for member in members(node, name)), f"swap new {name}", "destroy new"]
        node.exec("ipset", "restore", text="\n".join(lines) + "\n")
    assert unreadable(node) == list(THIS_HOST)


@pytest.mark.slow
def test_new_and_swapped_sets_are_readable_at_each_step(nft_node: Node, shims: Shims) -> None:
    shims.add("ipset", '"$REAL" "$@" || exit; "$REAL" list -terse >> "$HERE/headers"')
    for size in (100, 200):
        assert changed(nft_node, module=calico_host_ips, max_ipset_size=size, environment=shims.environment)
        assert nft_node.exec("ipset", "save").count(f"maxelem {size}") == 2
    assert {line for line in shims.log("headers") if line.startswith("Revision")} == {"Revision: 5"}
    apply(nft_node)
    assert unreadable(nft_node) == []


@pytest.mark.slow
def test_a_set_of_an_earlier_release_is_replaced_under_its_rules(nft_node: Node) -> None:
    as_earlier_release(nft_node)
    before = everything(nft_node)
    result = four_ways(nft_node, calico_host_ips, forward_check=True)
    assert result["changed"]
    assert "-create cali40this-host hash:ip maxelem 1048576  # revision 6 is too new" in shown(result, "ipv4 sets")
    assert [warning for warning in result["warnings"] if "cali60this-host has revision 6" in warning]
    assert (unreadable(nft_node), everything(nft_node)) == ([], before)


def test_an_audit_warns_about_such_a_set_and_reports_no_drift(nft_node: Node) -> None:
    as_earlier_release(nft_node)
    params = ArgumentSpecValidator(**ARGUMENTS["calico_host_ips"]).validate(
        {"forward_check": True, "state_dir": "/nonexistent"}).validated_parameters
    response = nft_node.run_module(node_audit, {"request": pack(AuditRequest({"calico_host_ips": params}, {}))})
    result = unpack(response["response"])["modules"]["calico_host_ips"]
    assert not result["changed"] and not result.get("failed")
    assert [warning for warning in result["warnings"] if "cali40this-host has revision 6" in warning]


@pytest.mark.slow
def test_a_plan_of_an_earlier_release_stays_valid(nft_node: Node) -> None:
    as_earlier_release(nft_node)
    assert changed(nft_node, module=calico_host_ips, forward_check=True, expect_plan="")
    assert unreadable(nft_node) == []


@pytest.mark.slow
@pytest.mark.parametrize(("is_running", "has_chains", "takeover", "is_repaired", "advice"), [
    (True, True, True, False, ""), (True, False, True, False, "stop it"),
    (False, True, False, False, "set takeover: true"), (False, True, True, True, "It is replaced")])
def test_a_set_that_may_belong_to_felix_stays(nft_node: Node, tmp_path: Path, is_running: bool, has_chains: bool,
                                              takeover: bool, is_repaired: bool, advice: str) -> None:
    as_earlier_release(nft_node, calico_version="3.28.5")
    for family in ("ipv4", "ipv6") if has_chains else ():
        nft_node.iptables("-N", "cali-INPUT", family=family)
    with running("calico-node", nft_node, tmp_path) if is_running else nullcontext():
        result = nft_node.module(module=calico_host_ips, forward_check=True, takeover=takeover, calico_version="3.28.5")
    assert (result["changed"], not unreadable(nft_node)) == (is_repaired, is_repaired)
    assert [advice in warning for warning in result["warnings"] if "revision" in warning] == [True] * 2 * bool(advice)


@pytest.mark.slow
def test_a_rollback_and_a_restore_create_readable_sets(nft_node: Node, tmp_path: Path) -> None:
    agent = Agent(nft_node, tmp_path)
    as_earlier_release(nft_node, **agent.options)
    before = everything(nft_node)
    agent.armed("run")
    assert changed(nft_node, module=calico_host_ips, state="absent", guard="run", **agent.options)
    agent.guard("rolled_back", "run")
    agent.wait_until_disarmed()
    assert (unreadable(nft_node), everything(nft_node)) == ([], before)
    nft_node.close()
    nft_node.open()
    agent.ok("restore")
    assert unreadable(nft_node) == []

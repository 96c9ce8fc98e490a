# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A run that has checked its plan, by ``expect_plan`` or ``refuse``, writes nothing else when it must plan again."""

from __future__ import annotations

import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import repetition
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy import contention
from ansible_collections.metal.nodenet.plugins.modules import ipvs_cleanup
from support.drivers import calico
from support.samples.builders import endpoint_slice, service

MODES = pytest.mark.parametrize("mode", ["iptables", "nftables"])
CHECKS = pytest.mark.parametrize("option", ["expect_plan", "refuse"])
FOREIGN_CHANGE = {"iptables": ["iptables-nft", "-t", "nat", "-F", "KUBE-POSTROUTING"],
                  "nftables": ["nft", "flush chain ip kube-proxy masquerading"]}


def cluster(mode, *endpoints):
    return {"mode": mode, "node_name": "node1", "services": [service()],
            "endpoint_slices": [endpoint_slice(*endpoints)]}


def checked_update(host, mode, option, monkeypatch, before_the_end):
    """Add an endpoint. The first tool that writes is ended as on a busy node, after ``before_the_end(write)``."""
    assert host.module(**cluster(mode, "10.244.1.5"))["changed"]
    update = cluster(mode, "10.244.1.5", "10.244.1.6")
    checks = {"expect_plan": host.module(check=True, **update)["plan_sha256"], "refuse": ["unmasqueraded"]}
    write, ended = contention.write, []

    def end_first_write(argv, *arguments):
        if ended:
            return write(argv, *arguments)
        ended.append(argv)
        before_the_end(lambda: write(argv, *arguments))
        raise contention.BusyError("the tool was ended", argv)

    monkeypatch.setattr(contention, "write", end_first_write)
    return host.module(**update, **{option: checks[option]})


def rules(host):
    return host.save("ipv4") + host.exec("nft", "list", "ruleset")


@MODES
@CHECKS
def test_a_change_that_was_not_checked_is_not_written(nft_node, monkeypatch, mode, option):
    result = checked_update(nft_node, mode, option, monkeypatch,
                            lambda _write: subprocess.run(FOREIGN_CHANGE[mode], check=True))
    assert result.get("failed")
    assert f"{option}: " in result["msg"] and FOREIGN_CHANGE[mode][-1].split()[-1] in result["msg"]
    assert "10.244.1.6" not in rules(nft_node)


@pytest.mark.slow
@MODES
@pytest.mark.parametrize("before_the_end", [lambda _write: None, lambda write: write()], ids=["unwritten", "written"])
def test_the_rest_of_the_checked_plan_is_written(nft_node, monkeypatch, mode, before_the_end):
    result = checked_update(nft_node, mode, "expect_plan", monkeypatch, before_the_end)
    assert not result.get("failed"), result["msg"]
    assert "10.244.1.6" in rules(nft_node)


def end_writes(monkeypatch, count):
    """End so many writes as on a busy node."""
    write, ended = contention.write, []

    def end_write(argv, *arguments):
        if len(ended) >= count:
            return write(argv, *arguments)
        ended.append(argv)
        raise contention.BusyError("the tool was ended", argv)

    monkeypatch.setattr(contention, "write", end_write)


WRITERS = pytest.mark.parametrize("arguments", [
    cluster("iptables", "10.244.1.5"), cluster("nftables", "10.244.1.5"),
    {"module": calico.floating_ip, "dataplane": "nftables", **calico.FLOATING}], ids=["iptables", "table", "part"])


@pytest.mark.slow
@WRITERS
def test_a_write_is_repeated_as_often_as_the_node_changes(nft_node, monkeypatch, arguments):
    end_writes(monkeypatch, 5)
    assert calico.changed(nft_node, **arguments)
    assert "10.244.1.5" in rules(nft_node)


@pytest.mark.slow
def test_the_clean_up_of_ipvs_mode_is_repeated_too(nft_node, monkeypatch):
    assert nft_node.module(**cluster("iptables", "10.244.1.5"))["changed"]
    nft_node.iptables("-t", "nat", "-N", "KUBE-LOAD-BALANCER")
    nft_node.iptables("-t", "nat", "-A", "KUBE-LOAD-BALANCER", "-j", "KUBE-MARK-MASQ")
    end_writes(monkeypatch, 2)
    assert nft_node.run_module(ipvs_cleanup, {})["removed"]
    assert "KUBE-LOAD-BALANCER" not in rules(nft_node) and "10.244.1.5" in rules(nft_node)


@pytest.mark.slow
@WRITERS
def test_repetitions_end_at_the_limit(nft_node, monkeypatch, arguments):
    end_writes(monkeypatch, float("inf"))
    monkeypatch.setattr(repetition, "_LIMIT", 0.2)
    message = nft_node.module(**arguments)["msg"]
    assert "during each attempt, for at least 0.2 seconds" in message and "Nothing was written" in message

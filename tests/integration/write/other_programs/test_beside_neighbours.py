# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes, undos and rollbacks while another program changes its part of the same chains, tables and ipsets."""

from __future__ import annotations

import re
import socket

import pytest
from support.drivers import calico
from support.drivers.calico import calico_masq, floating_ip, service_loop_block
from support.fakes.busy import through_copies
from support.samples.builders import endpoint_slice, service

IPV4 = {"families": ["ipv4"]}
BANNED = "-s 198.51.100.{}/32 -j DROP"


def succeeded(result):
    assert not result.get("failed"), result["msg"]
    return result


def proxy(*endpoints, name="web", **spec):
    return {"node_name": "node1", "services": [service(name, **spec)],
            "endpoint_slices": [endpoint_slice(*endpoints, service_name=name)], **IPV4}


def replace_tool(shims, host, suffix, script):
    """Replace a tool of the node's backend. That of the default backend has two names."""
    shims.add(host.tool("ipv4", suffix), script)
    if host.backend == "nft":
        shims.add(f"iptables{suffix}", script)


def around_each_write(shims, host, before=":", after=":"):
    """Run arguments of iptables on the node before and after each restore. ``$N`` counts the restores."""
    iptables = f"ip netns exec {host.name} {host.tool('ipv4')} -w 30"
    before, after = (words if words == ":" else f"{iptables} {words}" for words in (before, after))
    replace_tool(shims, host, "-restore", f"""[ "$1" = -w ] || exec $REAL "$@"
echo >>$HERE/writes; N=$(wc -l <$HERE/writes)
{before}
$REAL "$@" || exit
{after}""")
    return {"environment": shims.environment}


def expire_during_the_write(shims, host, name, element):
    """Give the node an element for an hour, which expires in the copy while nft runs."""
    shims.add("nft", f"""if [ "$1" = -f ]; then
  $REAL delete element {name} '{{ {element} }}' 2>/dev/null
fi
exec $REAL "$@"
""")
    host.exec("nft", f"add element {name} {{ {element} timeout 1h }}")
    return {"environment": shims.environment}


@pytest.mark.slow
def test_a_foreign_element_that_expires_in_the_copy_stays_on_the_node(nft_node, shims):
    succeeded(nft_node.module(module=floating_ip, dataplane="nftables", **calico.FLOATING))
    nft_node.exec("nft", "add set ip calico bans { type ipv4_addr; flags dynamic, timeout; }")
    environment = expire_during_the_write(shims, nft_node, "ip calico bans", "198.51.100.5")
    with through_copies():
        assert calico.changed(nft_node, module=floating_ip, dataplane="nftables", mappings=[], **environment)
    assert "198.51.100.5" in nft_node.exec("nft", "list set ip calico bans")


@pytest.mark.slow
@pytest.mark.usefixtures("routing")
def test_an_update_succeeds_while_clients_of_session_affinity_expire(nft_node, shims):
    affinity = {"sessionAffinity": "ClientIP", "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 1}}}
    succeeded(nft_node.module(mode="nftables", **proxy("10.244.1.5", **affinity)))
    shims.add("nft", '[ "$1" != -f ] || sleep 1.1\nexec $REAL "$@"')
    with nft_node.new_socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.setblocking(False)
        client.connect_ex(("10.96.0.10", 80))
    with through_copies():
        succeeded(nft_node.module(environment=shims.environment, **proxy("10.244.1.5", "10.244.1.6", **affinity)))
    assert "10.244.1.6" in nft_node.exec("nft", "list", "ruleset")


@pytest.mark.slow
@pytest.mark.parametrize("pools", [[["10.244.0.0/15"], ["10.244.0.0/16", "10.245.0.0/16"]],
                                   [["10.244.0.0/16", "10.245.0.0/16"], ["10.244.0.0/15"]],
                                   [["10.244.0.0/16"], ["10.244.0.0/17"]]], ids=["split", "joined", "shrunk"])
def test_a_pool_is_replaced_by_pools_that_overlap_it(nft_node, pools):
    with through_copies():
        for cidrs in pools:
            succeeded(nft_node.module(module=calico_masq, dataplane="nftables", **IPV4,
                                      pools=[{"cidr": cidr, "masquerade": True} for cidr in cidrs]))
    assert re.findall(r"[\d.]+/\d+", nft_node.exec("nft", "list set ip calico cali40masq-ipam-pools")) == pools[-1]


@pytest.mark.slow
def test_a_module_writes_into_a_chain_that_clamps_the_mss(nft_node):
    succeeded(nft_node.module(module=service_loop_block, dataplane="nftables", **calico.LOOPS))
    clamp = "tcp flags syn tcp option maxseg size set rt mtu"
    nft_node.exec("nft", f"insert rule ip calico filter-cali-FORWARD {clamp}")
    with through_copies():
        assert succeeded(nft_node.module(module=service_loop_block, state="absent"))["changed"]
    ruleset = nft_node.exec("nft", "list", "ruleset")
    assert clamp in ruleset and "cali-cidr-block" not in ruleset


@pytest.mark.both_backends
def test_a_read_that_fails_because_an_ipset_has_gone_is_repeated(kube_node, shims):
    kube_node.iptables("-A", "INPUT", "-j", "ACCEPT")
    replace_tool(shims, kube_node, "-save", f"""if [ "$1" != --version ] && mkdir $HERE/once 2>/dev/null; then
  {kube_node.tool("ipv4")} -w 30 -F INPUT
  echo "iptables-save v1.8.9: Set with index 0 in kernel doesn't exist." >&2; exit 2
fi
exec $REAL "$@"
""")
    succeeded(kube_node.module(environment=shims.environment, **kube_node.options, **proxy("10.244.1.5")))
    assert (shims.folder / "once").exists()


@pytest.mark.slow
def test_an_ipset_that_is_destroyed_before_it_is_listed_does_not_exist(nft_node, shims):
    nft_node.exec("ipset", "create", "cali40masq-ipam-pools", "hash:net")
    shims.add("ipset", """if [ "$1 $2" = "list cali40masq-ipam-pools" ] && mkdir $HERE/once 2>/dev/null; then
  $REAL destroy $2
fi
exec $REAL "$@"
""")
    succeeded(nft_node.module(module=calico_masq, dataplane="iptables", environment=shims.environment, **calico.MASQ))
    assert calico.members(nft_node, "cali40masq-ipam-pools") == ["10.244.0.0/16"]


@pytest.mark.slow
@pytest.mark.both_backends
def test_the_jump_of_calico_is_written_and_restored_while_a_neighbour_deletes_rules(agent, shims):
    host = agent.node
    containers = [f"-A POSTROUTING -s 172.17.0.{number}/32 -j MASQUERADE" for number in range(2, 12)]
    host.load("ipv4", "\n".join(["*nat", *containers, "COMMIT", ""]))
    busy = around_each_write(shims, host, before="-t nat -D POSTROUTING 1")
    options = {"module": calico_masq, "backend": host.backend, "state_dir": str(agent.folder), **IPV4, **busy}
    succeeded(host.module(**calico.MASQ, **options))
    agent.armed(timeout=3600)
    succeeded(host.module(state="absent", guard="run-1", **options))
    succeeded(agent.guard("rolled_back", "run-1", **busy))
    *foreign, jump = calico.rules(host, "nat", "POSTROUTING")
    assert len(foreign) < len(containers)
    assert foreign == containers[len(shims.log("writes")):] and jump.endswith("-j cali-POSTROUTING")


@pytest.mark.slow
def test_a_rollback_succeeds_while_a_neighbour_inserts_rules(agent, shims):
    host, options = agent.node, {"module": service_loop_block, "state_dir": str(agent.folder), **IPV4}
    host.iptables("-A", "FORWARD", *BANNED.format(99).split())
    succeeded(host.module(backend=host.backend, **calico.LOOPS, **options))
    before = calico.rules(host, "filter")
    agent.armed(timeout=3600)
    succeeded(host.module(state="absent", guard="run-1", **options))
    succeeded(agent.guard("confirmed", "run-1"))
    busy = around_each_write(shims, host, after=f"-I FORWARD {BANNED.format('$N')}")
    succeeded(agent.guard("rolled_back", "run-1", undo_confirmed=True, **busy))
    assert calico.rules(host, "filter") == [f"-A FORWARD {BANNED.format(1)}", *before]
    succeeded(host.module(cidrs=["10.97.0.0/16"], **options))


@pytest.mark.slow
def test_a_jump_returns_between_the_same_foreign_rules_although_one_above_goes(nft_agent, shims):
    host, options = nft_agent.node, {"state_dir": str(nft_agent.folder), "backend": "nft"}
    host.iptables("-t", "nat", "-A", "POSTROUTING", "-j", "MASQUERADE")
    succeeded(host.module(**proxy("10.244.1.5"), **options))
    for number in (1, 2):
        host.iptables("-t", "nat", "-I", "POSTROUTING", "-s", f"172.17.0.{number}", "-j", "RETURN")
    before = calico.rules(host, "nat", "POSTROUTING")
    nft_agent.armed(timeout=3600)
    succeeded(host.module(state="absent", guard="run-1", **options))
    busy = around_each_write(shims, host, before="-t nat -D POSTROUTING -s 172.17.0.2 -j RETURN")
    succeeded(nft_agent.guard("rolled_back", "run-1", **busy))
    assert calico.rules(host, "nat", "POSTROUTING") == before[1:]


@pytest.mark.slow
def test_a_rollback_leaves_a_new_ban_above_the_jumps(nft_agent):
    host, options = nft_agent.node, {"state_dir": str(nft_agent.folder), "backend": "nft"}
    succeeded(host.module(**proxy("10.244.1.5"), **options))
    nft_agent.armed(timeout=3600)
    succeeded(host.module(**proxy("10.244.1.6"), guard="run-1", **options))
    host.iptables("-I", "FORWARD", *BANNED.format(1).split())
    banned = calico.rules(host, "filter", "FORWARD")
    succeeded(nft_agent.guard("rolled_back", "run-1"))
    assert calico.rules(host, "filter", "FORWARD") == banned


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("how", ["rollback", "undo", "only empty chains"])
def test_no_empty_chains_stay_in_nftables_mode(nft_agent, shims, how):
    host, options = nft_agent.node, {"state_dir": str(nft_agent.folder), "mode": "nftables"}
    succeeded(host.module(**proxy("10.244.1.5"), **options))
    before = sorted(host.exec("nft", "list", "ruleset").splitlines())
    nft_agent.armed(timeout=3600)
    if how == "undo":
        # The read after the first write fails.
        shims.add("nft", '[ -e $HERE/written ] && mkdir $HERE/failed 2>/dev/null && exit 1\n'
                         '[ "$1" != -f ] || touch $HERE/written\nexec $REAL "$@"')
    result = host.module(**proxy("10.244.1.6", name="new"), guard="run-1", environment=shims.environment, **options)
    assert result.get("failed", False) == (how == "undo")
    if how == "only empty chains":
        succeeded(host.module(**proxy("10.244.1.5"), guard="run-1", **options))
        host.exec("nft", "add chain ip kube-proxy service-AAAAAAAA-default/new/tcp/http")
    if how != "undo":
        succeeded(nft_agent.guard("rolled_back", "run-1"))
    assert sorted(host.exec("nft", "list", "ruleset").splitlines()) == before

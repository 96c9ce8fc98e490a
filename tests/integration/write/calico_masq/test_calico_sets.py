# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""IP sets on a real kernel: members, changes, and ownership."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, calico_masq, service_loop_block
from fuzz.budget import sample_size
from support.drivers.calico import (
    MASQ,
    changed,
    everything,
    four_ways,
    members,
    prepare,
    remove_link_local_addresses,
    sets,
    shown,
)
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.node import LOCK, Node, Result

MASQ_SET = "cali40masq-ipam-pools"
POOLS_SET = "cali40network-ip-pools"
HOSTS_SET = "cali40all-hosts-net"


def pools(*cidrs: str, **options: Any) -> dict[str, Any]:
    return {"pools": [{"cidr": cidr, "masquerade": True} for cidr in cidrs], **options}


def hosts(*addresses: Any, **options: Any) -> dict[str, Any]:
    return {**MASQ, "exclusions": "pools_and_hosts", "hosts": list(addresses), **options}


def kube_host(name: str, address: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name},
            "status": {"addresses": [{"type": "InternalIP", "address": address}]}}


def recorded(one: Node, shims: Shims, **arguments: Any) -> Result:
    """Run the module and log the calls of ipset in ``calls`` and the input of ``ipset restore`` in ``input``."""
    shims.add("ipset", 'echo "$@" >> "$HERE/calls"; [ "$1" = restore ] || exec "$REAL" "$@"; '
                       'tee -a "$HERE/input" | "$REAL" "$@"')
    return one.module(module=calico_masq, **arguments, environment=shims.environment)


@pytest.mark.slow
def test_f082_nested_networks_are_members_without_host_bits(nft_node: Node) -> None:
    result = four_ways(nft_node, calico_masq, backend=nft_node.backend,
                       **pools("192.0.2.0/24", "192.0.2.0/25", "192.0.2.1/32", "192.0.2.77/24"))
    for name in (MASQ_SET, POOLS_SET):
        assert members(nft_node, name) == ["192.0.2.0/24", "192.0.2.0/25", "192.0.2.1"]
    assert [warning for warning in result["warnings"] if "192.0.2.77/24" in warning]
    assert shown(result, "ipv4 sets") == [
        f"+{line}" for name in (POOLS_SET, MASQ_SET) for line in (
            f"create {name} hash:net maxelem 1048576", f"add {name} 192.0.2.0/24", f"add {name} 192.0.2.0/25",
            f"add {name} 192.0.2.1")]


@pytest.mark.slow
def test_f048_spellings_of_one_ipv6_network_are_one_member(nft_node: Node) -> None:
    four_ways(nft_node, calico_masq, backend=nft_node.backend,
              **pools("2001:DB8:0:0::/64", "2001:db8::/64", "2001:0db8:1::1/128"))
    assert members(nft_node, "cali60masq-ipam-pools") == ["2001:db8:1::1", "2001:db8::/64"]


@pytest.mark.slow
@pytest.mark.parametrize("family", ["inet", "inet6"])
def test_f084_set_of_another_type_is_refused_while_a_rule_uses_it(kube_node: Node, family: str) -> None:
    kube_node.exec("ipset", "create", MASQ_SET, "hash:ip", "family", family)
    tool = kube_node.tool("ipv4" if family == "inet" else "ipv6")
    kube_node.exec(tool, *LOCK, "-N", "MINE")
    kube_node.exec(tool, *LOCK, "-A", "MINE", "-m", "set", "--match-set", MASQ_SET, "src", "-j", "RETURN")
    before = everything(kube_node)
    for check in (True, False):
        result = kube_node.module(check=check, module=calico_masq, **MASQ, backend=kube_node.backend)
        assert result["failed"]
        assert result["changed"] is False
        for word in (MASQ_SET, "hash:ip", "hash:net", family, "state: absent"):
            assert word in result["msg"]
        assert everything(kube_node) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("kind", "family"), [("hash:ip", "inet"), ("hash:net", "inet6"), ("list:set", "")])
def test_f084_unused_set_of_another_type_is_replaced(kube_node: Node, kind: str, family: str) -> None:
    kube_node.exec("ipset", "create", MASQ_SET, kind, *(["family", family] if family else []))
    result = four_ways(kube_node, calico_masq, **MASQ, backend=kube_node.backend)
    assert f"-create {MASQ_SET} {kind} maxelem" in "\n".join(shown(result, "ipv4 sets"))
    assert members(kube_node, MASQ_SET) == ["10.244.0.0/16"]
    assert f"create {MASQ_SET} hash:net family inet maxelem 1048576" in sets(kube_node)


@pytest.mark.slow
def test_f084_removal_allows_replacing_a_set_that_only_our_rules_use(kube_node: Node) -> None:
    kube_node.exec("ipset", "create", MASQ_SET, "hash:ip")
    kube_node.load("ipv4", f"*nat\n:cali-nat-outgoing - [0:0]\n-A cali-nat-outgoing -m set --match-set {MASQ_SET} src "
                           "-j MASQUERADE\nCOMMIT\n")
    assert kube_node.module(module=calico_masq, **MASQ)["failed"]
    four_ways(kube_node, calico_masq, state="absent")
    prepare(kube_node, calico_masq, **MASQ)
    assert f"create {MASQ_SET} hash:net family inet maxelem 1048576" in sets(kube_node)


def test_f085_maxelem_of_a_used_set_is_changed_by_a_swap(kube_node: Node, shims: Shims) -> None:
    prepare(kube_node, calico_masq, **MASQ, max_ipset_size=65536)
    rules = kube_node.saves()
    predicted = kube_node.module(check=True, module=calico_masq, **MASQ)
    result = recorded(kube_node, shims, **MASQ)
    assert result["changed"]
    assert result["diff"] == predicted["diff"]
    assert [diff["after_header"] for diff in result["diff"]] == ["ipv4 sets", "ipv6 sets"]
    assert f"-create {MASQ_SET} hash:net maxelem 65536" in shown(result, "ipv4 sets")
    assert f"+create {MASQ_SET} hash:net maxelem 1048576" in shown(result, "ipv4 sets")
    assert result["plan"]["set_members"] == {"added": 0, "changed": 0, "removed": 0}
    swaps = [line for line in shims.log("input") if line.startswith("swap")]
    assert {line.split()[2] for line in swaps} == {
        MASQ_SET, POOLS_SET, "cali60masq-ipam-pools", "cali60network-ip-pools"}
    assert kube_node.saves() == rules
    assert not [line for line in sets(kube_node) if not line.split()[1].startswith(("cali40", "cali60"))]
    assert members(kube_node, MASQ_SET) == ["10.244.0.0/16"]
    for check in (True, False):
        again = kube_node.module(check=check, module=calico_masq, **MASQ)
        assert (again["changed"], again["diff"]) == (False, [])


@pytest.mark.parametrize("then", [{**MASQ}, {**MASQ, "max_ipset_size": 65536}, {"state": "absent"}],
                         ids=["another swap", "no change", "absent"])
@pytest.mark.slow
def test_f085_temporary_set_of_a_killed_run_is_removed(kube_node: Node, shims: Shims, then: dict[str, Any]) -> None:
    prepare(kube_node, calico_masq, **MASQ, max_ipset_size=65537)
    recorded(kube_node, shims, **MASQ, max_ipset_size=65536)
    temporary = next(line.split()[1] for line in shims.log("input") if line.startswith("create"))
    kube_node.exec("ipset", "create", temporary, "hash:ip")
    assert four_ways(kube_node, calico_masq, **then)["changed"]
    assert temporary not in kube_node.exec("ipset", "list", "-name")


@pytest.mark.slow
def test_f085_members_of_a_full_set_can_be_replaced(nft_node: Node) -> None:
    """The old and the new members together do not fit."""
    prepare(nft_node, calico_masq, **pools("10.1.0.0/16", "10.2.0.0/16", max_ipset_size=2))
    result = four_ways(nft_node, calico_masq, **pools("10.3.0.0/16", "10.4.0.0/16", max_ipset_size=2))
    assert result["plan"]["set_members"] == {"added": 4, "changed": 0, "removed": 4}
    assert members(nft_node, MASQ_SET) == ["10.3.0.0/16", "10.4.0.0/16"]


@pytest.mark.slow
def test_f086_more_members_than_maxelem_are_refused(nft_node: Node) -> None:
    for filled in (False, True):
        if filled:
            prepare(nft_node, calico_masq, **pools("10.1.0.0/16", max_ipset_size=2))
        before = everything(nft_node)
        for check in (True, False):
            result = nft_node.module(check=check, module=calico_masq,
                                     **pools("10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16", max_ipset_size=2))
            assert result["failed"]
            assert result["changed"] is False
            for word in ("max_ipset_size", " 2 ", " 3 "):
                assert word in result["msg"]
            assert everything(nft_node) == before


@pytest.mark.slow
def test_f088_set_that_a_foreign_rule_uses_is_kept(kube_node: Node) -> None:
    prepare(kube_node, calico_masq, **MASQ)
    kube_node.iptables("-N", "R")
    kube_node.iptables("-A", "R", "-m", "set", "--match-set", MASQ_SET, "src", "-j", "RETURN")
    result = kube_node.module(module=calico_masq, state="absent")
    assert result["changed"]
    assert not result.get("failed"), result["msg"]
    assert [warning for warning in result["warnings"] if MASQ_SET in warning and "is kept" in warning]
    assert sets(kube_node) == [f"add {MASQ_SET} 10.244.0.0/16",
                               f"create {MASQ_SET} hash:net family inet maxelem 1048576"]
    assert "cali-" not in "".join(kube_node.saves().values())
    assert f"-A R -m set --match-set {MASQ_SET} src -j RETURN" in kube_node.save("ipv4")
    for check in (True, False):
        again = kube_node.module(check=check, module=calico_masq, state="absent")
        assert (again["changed"], again["diff"]) == (False, [])
    kube_node.iptables("-F", "R")
    assert four_ways(kube_node, calico_masq, state="absent")["changed"]
    assert sets(kube_node) == []


@pytest.mark.slow
@pytest.mark.seeded
def test_f088_sets_are_removed_although_the_kernel_releases_them_late(kube_node: Node) -> None:
    for _time in range(sample_size(4, 10)):
        prepare(kube_node, calico_masq, **MASQ, verify=False)
        result = kube_node.module(module=calico_masq, state="absent", verify=False)
        assert not result.get("failed"), result["msg"]
        assert sets(kube_node) == []


@pytest.mark.slow
def test_f088_destroying_a_set_is_retried(kube_node: Node, shims: Shims) -> None:
    prepare(kube_node, calico_masq, **MASQ)
    shims.add("ipset", f"""[ "$1 $2" = "destroy {MASQ_SET}" ] || exec "$REAL" "$@"
echo x >> "$HERE/tries"
[ "$(wc -l < "$HERE/tries")" -gt 3 ] && exec "$REAL" "$@"
echo "ipset v7.17: Set cannot be destroyed: it is in use by a kernel component" >&2; exit 1""")
    result = kube_node.module(module=calico_masq, state="absent", environment=shims.environment)
    assert not result.get("failed"), result["msg"]
    assert len(shims.log("tries")) == 4
    assert sets(kube_node) == []


#: ipset that can list only our sets, as for a set type that is newer than the tool.
LISTS_ONLY_OURS = """echo "$@" >> "$HERE/calls"
case "$1 $2" in
"list -name" | "restore "* | "destroy cali"* | "list cali40"* | "list cali60"* | "list nodenet-"*) exec "$REAL" "$@" ;;
esac
echo "ipset v7.17: Kernel and userspace incompatible: settype hash:ip with revision 7 not supported by userspace." >&2
exit 1"""


def test_f089_sets_of_other_programs_are_never_listed(kube_node: Node, shims: Shims) -> None:
    kube_node.exec("ipset", "create", "newer", "hash:ip")
    kube_node.exec("ipset", "create", "cali-mine-not-yours", "hash:ip")
    shims.add("ipset", LISTS_ONLY_OURS)
    options: dict[str, Any] = {"environment": shims.environment, "module": calico_masq}
    assert changed(kube_node, **MASQ, backend=kube_node.backend, **options)
    assert not changed(kube_node, **MASQ, **options)
    assert "sets" in kube_node.module(state="gathered", **options)["gathered"]
    assert changed(kube_node, state="absent", **options)
    assert shims.log("calls")
    assert not [call for call in shims.log("calls") if call == "list" or "newer" in call or "mine" in call]
    assert kube_node.exec("ipset", "list", "-name").split() == ["newer", "cali-mine-not-yours"]


@pytest.mark.slow
def test_f089_unreadable_set_is_replaced_with_a_warning(kube_node: Node, shims: Shims) -> None:
    prepare(kube_node, calico_masq, **MASQ)
    kube_node.exec("ipset", "add", MASQ_SET, "10.99.0.0/16")
    expected = kube_node.saves()
    shims.add("ipset", f"""[ "$1" != restore ] || {{ tee -a "$HERE/input" | "$REAL" "$@"; exit; }}
if [ "$1 $2" = "list {MASQ_SET}" ] && ! grep -q "^swap .* {MASQ_SET}" "$HERE/input" 2>/dev/null; then
  echo "ipset v7.17: settype hash:net with revision 9 not supported by userspace." >&2; exit 1
fi
exec "$REAL" "$@" """)
    for check in (True, False):
        result = kube_node.module(check=check, module=calico_masq, **MASQ, environment=shims.environment)
        assert result["changed"]
        assert [warning for warning in result["warnings"] if MASQ_SET in warning and "revision 9" in warning]
        assert f"+create {MASQ_SET} hash:net maxelem 1048576" in shown(result, "ipv4 sets")
    assert members(kube_node, MASQ_SET) == ["10.244.0.0/16"]
    assert kube_node.saves() == expected
    again = kube_node.module(module=calico_masq, **MASQ, environment=shims.environment)
    assert not again["changed"]
    assert not again["warnings"]


@pytest.mark.slow
def test_f089_failed_run_names_a_set_that_it_cannot_restore(kube_node: Node, shims: Shims) -> None:
    prepare(kube_node, calico_masq, **MASQ)
    shims.add("ipset", f"""[ "$1 $2" != "list {MASQ_SET}" ] || {{
  echo "ipset v7.17: settype hash:net with revision 9 not supported by userspace." >&2; exit 1
}}
exec "$REAL" "$@" """)
    result = kube_node.module(module=calico_masq, **MASQ, environment=shims.environment)
    assert result["failed"]
    assert f"Set {MASQ_SET} could not be read before the run, so it keeps its new members" in result["msg"]
    assert members(kube_node, MASQ_SET) == ["10.244.0.0/16"]


@pytest.mark.slow
def test_f089_other_errors_of_ipset_list_are_errors_of_the_run(kube_node: Node, shims: Shims) -> None:
    prepare(kube_node, calico_masq, **MASQ)
    before = everything(kube_node)
    shims.add("ipset", f'[ "$1 $2" = "list {MASQ_SET}" ] && {{ echo "no memory" >&2; exit 1; }}; exec "$REAL" "$@"')
    for arguments in (MASQ, {"state": "absent"}):
        result = kube_node.module(module=calico_masq, **arguments, environment=shims.environment)
        assert result["failed"]
        assert f"list {MASQ_SET}" in result["msg"]
        assert "no memory" in result["msg"]
    assert everything(kube_node) == before


@pytest.mark.slow
def test_f090_member_stays_while_one_host_has_the_address(nft_node: Node, shims: Shims) -> None:
    both = hosts(kube_host("n1", "192.0.2.10"), kube_host("n2", "192.0.2.10"), "192.0.2.10")
    four_ways(nft_node, calico_masq, **both, backend=nft_node.backend)
    assert members(nft_node, HOSTS_SET) == ["192.0.2.10"]
    result = recorded(nft_node, shims, **hosts(kube_host("n1", "192.0.2.10")))
    assert not result["changed"]
    assert "list -name" in shims.log("calls")
    assert "restore" not in shims.log("calls")
    four_ways(nft_node, calico_masq, **hosts("192.0.2.12"))
    assert members(nft_node, HOSTS_SET) == ["192.0.2.12"]


@pytest.mark.slow
def test_f046_networks_of_all_addresses_are_refused_before_ipset_runs(nft_node: Node, shims: Shims) -> None:
    for network in ("0.0.0.0/0", "::/0", "203.0.113.0/0"):
        for arguments, option in ((pools("10.1.0.0/16", network), "pools[1]"),
                                  (hosts("192.0.2.10", network), "hosts[1]")):
            result = recorded(nft_node, shims, **arguments, backend=nft_node.backend)
            assert result["failed"]
            assert option in result["msg"]
            assert network in result["msg"]
        assert shims.log("calls") == []
        refused = nft_node.module(module=service_loop_block, cidrs=[network])
        assert refused["failed"]
        assert network in refused["msg"]
    assert "cali" not in "".join(nft_node.saves().values())


@pytest.mark.slow
def test_set_of_all_hosts_is_changed_only_with_exclusions(kube_node: Node) -> None:
    """Felix also uses it for IPIP tunnels."""
    kube_node.exec("ipset", "create", HOSTS_SET, "hash:net")
    kube_node.exec("ipset", "add", HOSTS_SET, "192.0.2.77")
    prepare(kube_node, calico_masq, **MASQ)
    assert members(kube_node, HOSTS_SET) == ["192.0.2.77"]
    four_ways(kube_node, calico_masq, **hosts("192.0.2.78", max_ipset_size=65536))
    assert members(kube_node, HOSTS_SET) == ["192.0.2.78"]


@pytest.mark.slow
def test_host_ips_are_the_nodes_addresses_without_pods_and_services(nft_node: Node) -> None:
    remove_link_local_addresses(nft_node)
    nft_node.add_interface("cali1234", ["10.244.1.1/32"])
    nft_node.add_interface("kube-ipvs0", ["10.96.0.10/32"])
    nft_node.add_interface("tunl9", ["10.244.0.1/32"])
    for name in ("cali1234", "kube-ipvs0", "tunl9"):
        nft_node.ip("-6", "addr", "flush", "dev", name)
        nft_node.ip("-6", "addr", "flush", "dev", name + "-far")
    four_ways(nft_node, calico_host_ips, backend=nft_node.backend)
    assert members(nft_node, "cali40this-host") == ["10.244.0.1", "127.0.0.0", "127.0.0.1", "192.0.2.11"]
    assert members(nft_node, "cali60this-host") == ["2001:db8::11", "::1"]
    nft_node.ip("addr", "add", "192.0.2.21/24", "dev", "eth0")
    result = four_ways(nft_node, calico_host_ips)
    assert shown(result, "ipv4 sets") == ["+add cali40this-host 192.0.2.21"]


MANY = [f"10.{number >> 16}.{number >> 8 & 255}.{number & 255}" for number in range(sample_size(2_000, 100_000))]


@pytest.mark.slow
@pytest.mark.seeded
def test_one_change_in_a_large_set_writes_one_member(nft_node: Node, shims: Shims) -> None:
    result = nft_node.module(module=calico_masq, **hosts(*MANY), backend=nft_node.backend)
    assert result["plan"]["set_members"]["added"] > len(MANY)
    changed = recorded(nft_node, shims, **hosts(*MANY[:-1], "192.0.2.10"))
    assert changed["changed"]
    assert shims.log("input") == [f"add {HOSTS_SET} 192.0.2.10", f"del {HOSTS_SET} {MANY[-1]}"]
    assert shown(changed, "ipv4 sets") == [f"-add {HOSTS_SET} {MANY[-1]}", f"+add {HOSTS_SET} 192.0.2.10"]
    # A run without changes lists the set once.
    (shims.folder / "calls").unlink()
    again = recorded(nft_node, shims, **hosts(*MANY[:-1], "192.0.2.10"))
    assert not again["changed"]
    assert [call for call in shims.log("calls") if HOSTS_SET in call] == [f"list {HOSTS_SET}"]
    assert "restore" not in shims.log("calls")


@pytest.mark.slow
@pytest.mark.parametrize("member", ["10.244.7.0/24", "10.244.0.0/16"], ids=["added", "desired"])
def test_a_member_with_nomatch_is_drift(nft_agent: Agent, shims: Shims, member: str) -> None:
    host, options = nft_agent.node, pools("10.244.0.0/16", **nft_agent.options)
    damage = ("ipset", "add", "-exist", MASQ_SET, member, "nomatch")
    host.module(module=calico_masq, **options)
    host.exec(*damage)
    assert f"{member} nomatch" in host.module(module=calico_masq, state="gathered")["gathered"]["sets"][MASQ_SET]

    for tool in ("iptables-restore", "iptables-nft-restore"):
        shims.add(tool, "exit 1")
    failed = host.module(module=calico_masq, **options, nat_port_range="4000:5000", environment=shims.environment)
    assert failed["rolled_back"] and f"{member} nomatch" in host.exec("ipset", "save")

    assert f"{member} nomatch" in str(four_ways(host, calico_masq, **options)["diff"])
    assert host.status("ipset", "test", MASQ_SET, "10.244.7.1") == 0
    host.exec(*damage)
    host.iptables("-t", "nat", "-F")
    nft_agent.ok("heal")
    assert host.status("ipset", "test", MASQ_SET, "10.244.7.1") == 0


@pytest.mark.slow
def test_neither_a_member_with_nomatch_is_an_entry_nor_a_comment_a_flag(nft_node: Node) -> None:
    nft_node.exec("ipset", "restore", text=f"create {MASQ_SET} hash:net maxelem 1048576 comment counters\n"
                                           f'add {MASQ_SET} 10.244.0.0/16 comment "no nomatch here"\n')
    assert "nomatch" not in str(nft_node.module(module=calico_masq, **pools("10.244.0.0/16"))["diff"])
    for name in (MASQ_SET, POOLS_SET):
        nft_node.exec("ipset", "add", name, "10.9.0.0/16", "nomatch")
    nft_node.module(module=calico_masq, **pools("10.245.0.0/16", exclusive=False))
    assert members(nft_node, MASQ_SET) == members(nft_node, POOLS_SET) == ["10.244.0.0/16", "10.245.0.0/16"]


@pytest.mark.slow
def test_a_rollback_restores_nomatch_and_healing_removes_it(nft_agent: Agent) -> None:
    host, options = nft_agent.node, pools("10.244.0.0/16", **nft_agent.options)
    host.module(module=calico_masq, **options)
    host.exec("ipset", "add", MASQ_SET, "10.244.7.0/24", "nomatch")
    nft_agent.armed()
    assert host.module(module=calico_masq, **options, guard="run-1")["changed"]
    assert not nft_agent.guard("rolled_back", "run-1").get("failed")
    assert "10.244.7.0/24 nomatch" in host.exec("ipset", "save")
    nft_agent.ok("heal")
    assert members(host, MASQ_SET) == ["10.244.0.0/16"]

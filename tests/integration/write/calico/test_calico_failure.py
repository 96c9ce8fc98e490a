# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Failed runs restore rules and IP sets, and runs beside a running Felix are refused."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from support.drivers.calico import (
    FLOATING,
    MASQ,
    MODULES,
    changed,
    everything,
    prepare,
    remove_link_local_addresses,
    sets,
)
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.node import LOCK, Node, Result
from support.samples.felix import load_felix

LARGER: dict[str, Any] = {"pools": [{"cidr": f"10.{number}.0.0/16", "masquerade": True} for number in range(1, 6)]}
#: Changes rules and sets in both families.
ALL_LARGER: dict[str, Any] = {"pools": [*LARGER["pools"], {"cidr": "2001:db8:5::/64", "masquerade": True}],
                              "nat_port_range": "1024:65535"}
MASQ_SET = "cali40masq-ipam-pools"


def fail_at_line(shims: Shims, line: int) -> None:
    """Make the first ``ipset restore`` carry out the lines before this one and fail."""
    shims.add("ipset", f"""[ "$1" = restore ] && mkdir "$HERE/once" 2>/dev/null || exec "$REAL" "$@"
cat > "$HERE/session"
head -n {line - 1} "$HERE/session" | "$REAL" restore
echo "ipset v7.17: Error in line {line}: the kernel is out of memory" >&2; exit 1""")


def failed(one: Node, shims: Shims, **arguments: Any) -> Result:
    """Run the module with broken tools. It must fail and restore the old state."""
    result = one.module(module=calico_masq, backend=one.backend, environment=shims.environment, **arguments)
    assert result["failed"], "the fault had no effect"
    assert result["rolled_back"] is True, result["msg"]
    return result


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("line", [1, 2, 4, 6, 9])
@pytest.mark.parametrize("start", ["empty", "other members", "other size", "other type"])
def test_failed_ipset_restore_is_undone(nft_node: Node, shims: Shims, start: str, line: int) -> None:
    if start == "other type":
        nft_node.exec("ipset", "create", MASQ_SET, "hash:ip", "maxelem", "77")
        nft_node.exec("ipset", "add", MASQ_SET, "192.0.2.1")
    elif start != "empty":
        prepare(nft_node, calico_masq, **MASQ, max_ipset_size=77 if start == "other size" else 1048576)
    nft_node.exec("ipset", "create", "foreign", "hash:ip")
    before = everything(nft_node)
    fail_at_line(shims, line)
    result = failed(nft_node, shims, **LARGER)
    assert f"{line}: {(shims.folder / 'session').read_text().splitlines()[line - 1]}" in result["msg"]
    assert "the kernel is out of memory" in result["msg"]
    # A set of another size is first created under a temporary name, which does not change the old set.
    written = line > 1 and start != "other size" or line == 9
    assert (result["changed"], "ipv4 sets" in result["applied_tables"]) == (written, written)
    assert everything(nft_node) == before
    assert changed(nft_node, module=calico_masq, **LARGER, environment=shims.environment)
    assert not changed(nft_node, module=calico_masq, **LARGER)


def fail_restore_once(one: Node, shims: Shims, family: str) -> None:
    """Make the first ``iptables-restore`` of a family fail, under both names of the tool."""
    base = "iptables" if family == "ipv4" else "ip6tables"
    for name in (base, f"{base}-{one.backend}"):
        shims.add(f"{name}-restore", 'mkdir "$HERE/once" 2>/dev/null || exec "$REAL" "$@"; cat > /dev/null; '
                                     'echo "iptables-restore: line 1 failed" >&2; exit 1')


@pytest.mark.seeded(cases=3)
@pytest.mark.both_backends
@pytest.mark.parametrize("family", ["ipv4", "ipv6"])
@pytest.mark.parametrize("start", ["empty", "other members", "other size"])
def test_failed_iptables_restore_also_undoes_the_sets(kube_node: Node, shims: Shims, start: str, family: str) -> None:
    if start != "empty":
        prepare(kube_node, calico_masq, **MASQ, max_ipset_size=77 if start == "other size" else 1048576)
    before = everything(kube_node)
    fail_restore_once(kube_node, shims, family)
    result = failed(kube_node, shims, **ALL_LARGER)
    assert {"ipv4 sets", "ipv6 sets"} <= set(result["applied_tables"])
    assert ("ipv4 nat" in result["applied_tables"]) is (family == "ipv6")
    assert everything(kube_node) == before


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.slow
@pytest.mark.parametrize("size", [1048576, 77])
def test_set_that_differs_after_writing_is_undone(kube_node: Node, shims: Shims, size: int) -> None:
    """Another program removes a member directly after the run has written it."""
    prepare(kube_node, calico_masq, **MASQ, max_ipset_size=size)
    before = everything(kube_node)
    shims.add("ipset", f"""[ "$1" = restore ] && mkdir "$HERE/once" 2>/dev/null || exec "$REAL" "$@"
"$REAL" "$@" && "$REAL" del {MASQ_SET} 10.3.0.0/16""")
    result = failed(kube_node, shims, **LARGER)
    assert f"set {MASQ_SET}" in result["msg"]
    assert "differ from the plan" in result["msg"]
    assert everything(kube_node) == before


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize("inserted", [1, 60])
@pytest.mark.slow
def test_rules_that_others_insert_above_our_jumps_meanwhile_are_only_a_warning(kube_node: Node, shims: Shims,
                                                                               inserted: int) -> None:
    """Another program inserts rules directly after the run has written its own."""
    rules = "".join(f"-I PREROUTING -p tcp --dport {port} -j ACCEPT\\n" for port in range(1, inserted + 1))
    for name in ("iptables", f"iptables-{kube_node.backend}"):
        shims.add(f"{name}-restore", f"""
"$REAL" "$@" || exit
mkdir "$HERE/once" 2>/dev/null || exit 0
printf '*nat\\n{rules}COMMIT\\n' | "$REAL" -w 30 --noflush""")
    result = kube_node.module(module=floating_ip, **FLOATING, backend=kube_node.backend, environment=shims.environment)
    assert not result.get("failed"), result["msg"]
    assert [warning for warning in result["warnings"] if "above our jumps in chain PREROUTING" in warning]
    assert kube_node.save("ipv4").count("-j ACCEPT") == inserted
    assert kube_node.four_ways(module=floating_ip, **FLOATING)["changed"]
    assert kube_node.save("ipv4").count("-j ACCEPT") == inserted


@pytest.mark.both_backends
@pytest.mark.slow
def test_set_that_cannot_be_destroyed_undoes_the_removal(kube_node: Node, shims: Shims) -> None:
    prepare(kube_node, calico_masq, **MASQ)
    before = everything(kube_node)
    shims.add("ipset", f"""[ "$1 $2" = "destroy {MASQ_SET}" ] || exec "$REAL" "$@"
echo "ipset v7.17: Set cannot be destroyed: it is in use by a kernel component" >&2; exit 1""")
    result = failed(kube_node, shims, state="absent")
    assert MASQ_SET in result["msg"]
    assert everything(kube_node) == before


@pytest.mark.slow
def test_failed_undo_of_sets_is_reported(kube_node: Node, shims: Shims) -> None:
    prepare(kube_node, calico_masq, **MASQ)
    shims.add("ipset", """[ "$1" = restore ] || exec "$REAL" "$@"
if mkdir "$HERE/once" 2>/dev/null; then head -n 2 | "$REAL" restore; fi
echo "ipset v7.17: Error in line 3: no more" >&2; exit 1""")
    result = kube_node.module(module=calico_masq, **LARGER, environment=shims.environment)
    assert result["failed"]
    assert result["rolled_back"] is False
    assert "could NOT be restored" in result["msg"]
    assert "ipv4" in result["msg"].partition("NOT be restored")[2]


def test_missing_ipset_names_the_package_to_install(nft_node: Node, tmp_path: Path) -> None:
    """Without the tool, removing and reading assume that there are no sets."""
    for base in ("iptables", "ip6tables"):
        for end in ("save", "restore"):
            (tmp_path / f"{base}-{end}").symlink_to(shutil.which(f"{base}-nft-{end}", path="/usr/sbin") or "")
    hidden: dict[str, Any] = {"environment": {"PATH": str(tmp_path)}, "module": calico_masq}
    modules = "ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process._SBIN"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(modules, str(tmp_path))
        result = nft_node.module(**MASQ, **hidden)
        assert result["failed"]
        assert "install the ipset package" in result["msg"]
        assert not nft_node.module(state="absent", **hidden).get("failed")
        assert nft_node.module(state="gathered", **hidden)["gathered"] == {"ipv4": {}, "ipv6": {}}


@pytest.fixture
def felix(nft_node: Node, tmp_path: Path) -> Iterator[Node]:
    """A node on which a process called calico-node runs."""
    remove_link_local_addresses(nft_node)
    with running("calico-node", nft_node, tmp_path):
        yield nft_node


@pytest.mark.parametrize("module", [module for module in MODULES if module is not floating_ip],
                         ids=lambda module: module.__name__.rpartition(".")[2])
def test_run_beside_felix_needs_takeover(felix: Node, module: Any) -> None:
    arguments = {"module": module, **MODULES[module]}
    before = everything(felix)
    refused = felix.module(**arguments)
    assert refused["failed"]
    assert "calico-node is running on this node (pid " in refused["msg"]
    assert "takeover: true" in refused["msg"] and "Stop" not in refused["msg"]
    assert everything(felix) == before
    audit = felix.module(check=True, **arguments)
    assert audit["changed"]
    assert [warning for warning in audit["warnings"] if "calico-node is running on this node (pid " in warning]
    assert everything(felix) == before
    assert changed(felix, **arguments, takeover=True)
    assert not changed(felix, **arguments), "a run without changes needs no takeover"
    assert felix.module(module=module, state="absent")["failed"]
    assert changed(felix, module=module, state="absent", takeover=True)
    assert (sets(felix), "cali-" in felix.save("ipv4")) == ([], False)


@pytest.mark.slow
def test_felix_in_another_network_namespace_is_ignored(felix: Node, kube_node: Node) -> None:
    result = kube_node.module(module=calico_masq, **MASQ, backend=kube_node.backend)
    assert result["diff"]
    assert not result["warnings"]


@pytest.mark.slow
def test_felix_with_another_dataplane_is_detected(nft_node: Node) -> None:
    nft_node.exec("nft", "add table ip calico")
    refused = nft_node.module(module=calico_masq, **MASQ)
    assert refused["failed"]
    assert "nftables" in refused["msg"]
    nft_node.exec("nft", "delete table ip calico")
    nft_node.add_interface("bpfin.cali", [])
    assert "bpfin.cali" in nft_node.module(module=calico_masq, **MASQ)["msg"]


@pytest.mark.slow
def test_f005_rules_in_both_backends_are_refused_and_removed_from_both(nft_node: Node) -> None:
    remove_link_local_addresses(nft_node)
    load_felix(nft_node)
    nft_node.exec("iptables-legacy-restore", *LOCK,
                  text="*nat\n:cali-fip-dnat - [0:0]\n-A PREROUTING -j cali-fip-dnat\nCOMMIT\n")
    for module in MODULES:
        refused = nft_node.module(module=module, **MODULES[module])
        assert refused["failed"], module
        assert "both iptables backends" in refused["msg"]
    for module in MODULES:
        result = nft_node.module(module=module, state="absent")
        assert not result.get("failed"), result["msg"]
    assert "cali-" not in nft_node.exec("iptables-legacy-save")
    assert "cali-nat-outgoing" not in nft_node.save("ipv4")

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Failed runs restore the old rules and explain what happened. Runs beside other proxies are refused."""

from __future__ import annotations

import fcntl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables import desired, mode
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Chain, DesiredState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.apply import BATCH
from support.fakes.foreign import foreign_part
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.node import Node
from support.samples.builders import endpoint_slice, port_chain, service

CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
LARGER = {"services": [service(), service(name="new", clusterIP="10.96.0.11"),
                       service(name="idle", clusterIP="10.96.0.12")],
          "endpoint_slices": [endpoint_slice("10.244.1.5"), endpoint_slice("10.244.1.9", name="n", service_name="new")]}


def with_bad_rule(monkeypatch: pytest.MonkeyPatch, table: str, rule: str, family: str = "ipv4") -> None:
    """Add a rule to the desired state that the kernel or iptables-restore refuses."""
    real = desired.desired_state

    def faulty(*arguments: object) -> tuple[DesiredState, list[str]]:
        state, warnings = real(*arguments)  # type: ignore[arg-type]
        if state.family == family:
            state.tables[table].chains["KUBE-PROXY-CANARY"] = Chain("KUBE-PROXY-CANARY", (rule,))
        return state, warnings

    monkeypatch.setattr(mode, "desired_state", faulty)


@pytest.mark.seeded(cases=4)
@pytest.mark.both_backends
@pytest.mark.guarantee(3)
@pytest.mark.parametrize("start", ["empty", "filled"])
@pytest.mark.parametrize(("table", "rule"), [
    ("nat", "-j REJECT --reject-with icmp-port-unreachable"),
    ("filter", "-j NO-SUCH-TARGET"),
])
def test_f024_f025_a_refused_table_undoes_the_tables_before_it(
        kube_node: Node, monkeypatch: pytest.MonkeyPatch, start: str, table: str, rule: str) -> None:
    if start == "filled":
        kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    kube_node.load("ipv4", "*filter\n:INPUT DROP [0:0]\n-A INPUT -p tcp -m tcp --dport 22 -j ACCEPT\nCOMMIT\n"
                           "*nat\n-A POSTROUTING -s 10.9.0.0/16 -j MASQUERADE\nCOMMIT\n*mangle\nCOMMIT\n")
    before = {family: foreign_part(dump) for family, dump in kube_node.saves().items()}
    ours = [line for line in kube_node.save("ipv4").splitlines() if "KUBE-" in line]
    with_bad_rule(monkeypatch, table, rule)
    result = kube_node.module(**LARGER, backend=kube_node.backend)
    assert result["failed"]
    # iptables-restore commits table by table: nat is refused after mangle and filter were written.
    assert result["changed"] is (table == "nat" or start == "empty")
    if table == "nat":
        assert "ipv4 filter" in result["applied_tables"]
        assert "undone" in result["msg"]
    assert "The node has its old rules" in result["msg"] or "Nothing was written" in result["msg"]
    assert result["rolled_back"] is True
    assert f"-A KUBE-PROXY-CANARY {rule}" in result["msg"]
    assert result["failed_command"]["table"] == table
    assert result["failed_command"]["rc"] in (1, 2, 4)
    assert {family: foreign_part(dump) for family, dump in kube_node.saves().items()} == before
    assert [line for line in kube_node.save("ipv4").splitlines() if "KUBE-" in line] == ours


@pytest.mark.both_backends
def test_a_failure_in_ipv6_undoes_ipv4(kube_node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    before = kube_node.saves()
    with_bad_rule(monkeypatch, "nat", "-j REJECT --reject-with icmp6-port-unreachable", "ipv6")
    result = kube_node.module(**LARGER)
    assert result["failed"]
    assert result["rolled_back"] is True
    assert "ipv4 nat" in result["applied_tables"]
    assert kube_node.saves() == before


def _many(generation: int) -> dict[str, list[dict[str, Any]]]:
    """Return twelve services, with other endpoints in each generation."""
    services = [service(name=f"s{number}", clusterIP=f"10.96.1.{number}") for number in range(12)]
    return {"services": services, "endpoint_slices": [
        endpoint_slice(f"10.244.{generation}.{number}", name=f"s{number}", service_name=f"s{number}")
        for number in range(12)]}


@pytest.mark.slow
def test_a_failure_between_any_two_batches_is_undone(nft_node: Node, shims: Shims,
                                                     monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(BATCH, "nft", 4)
    # Refuse two restores in a row: after the first refusal, the run plans and writes again.
    for name in ("iptables", "iptables-nft"):
        shims.add(name + "-restore", """
echo x >> "$HERE/calls"; count=$(wc -l < "$HERE/calls")
from=$(cat "$HERE/from"); [ $count -lt $from ] || [ $count -gt $((from + 1)) ] || { echo "not now" >&2; exit 1; }
exec "$REAL" "$@" """)
    (shims.folder / "from").write_text("1000")
    nft_node.module(**_many(1), environment=shims.environment)
    before = nft_node.saves()
    (shims.folder / "calls").unlink()
    assert nft_node.module(**_many(2), environment=shims.environment)["changed"]
    restores = len(shims.log("calls"))
    # Three for new chains, three for chains in use, and three for jumps and stale chains.
    assert restores >= 3 + 3 + 3
    assert not nft_node.module(**_many(1), environment=shims.environment).get("failed")
    assert nft_node.saves() == before
    for at in range(1, restores + 1):
        (shims.folder / "calls").unlink()
        (shims.folder / "from").write_text(str(at))
        result = nft_node.module(**_many(2), environment=shims.environment)
        assert result["failed"], at
        assert result["rolled_back"] is True, at
        assert nft_node.saves() == before, at


def remove_chain_before_first_write(node: Node, shims: Shims) -> str:
    """Simulate another program that removes the chain of a service after the run has read it. Return the chain."""
    svc = port_chain("SVC")
    for name in ("iptables", f"iptables-{node.backend}"):
        shims.add(name + "-restore", f"""
if mkdir "$HERE/once" 2>/dev/null; then
  printf '*nat\\n:KUBE-SERVICES - [0:0]\\n:{svc} - [0:0]\\n-X {svc}\\nCOMMIT\\n' | "$REAL" -w 30 --noflush || exit 99
fi
exec "$REAL" "$@" """)
    return svc


@pytest.mark.both_backends
@pytest.mark.slow
def test_f022_a_run_plans_again_if_a_chain_disappeared_before_it_wrote(kube_node: Node, shims: Shims) -> None:
    """The update jumps to the chain of the old service, and does not write it, because it existed."""
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    svc = remove_chain_before_first_write(kube_node, shims)
    result = kube_node.module(**LARGER, environment=shims.environment)
    assert not result.get("failed"), result["msg"]
    assert svc in kube_node.save("ipv4")
    assert not kube_node.module(check=True, **LARGER)["changed"]


@pytest.mark.slow
def test_with_expect_plan_a_run_does_not_plan_again(kube_node: Node, shims: Shims) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    svc = remove_chain_before_first_write(kube_node, shims)
    planned = kube_node.module(check=True, **LARGER)["plan_sha256"]
    result = kube_node.module(**LARGER, environment=shims.environment, expect_plan=planned)
    assert result["failed"]
    assert svc in result["msg"]
    assert port_chain("SVC", "default/new:http") not in kube_node.save("ipv4")


@pytest.mark.both_backends
def test_a_run_is_undone_if_the_verification_fails(kube_node: Node, shims: Shims) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    before = kube_node.saves()
    for name in ("iptables", f"iptables-{kube_node.backend}"):
        # Another program flushes our new chain after the first restore.
        shims.add(name + "-restore", f"""
"$REAL" "$@" || exit
mkdir "$HERE/once" 2>/dev/null || exit 0
printf '*nat\\n:{port_chain("SVC", "default/new:http")} - [0:0]\\nCOMMIT\\n' | "$REAL" -w 30 --noflush""")
    result = kube_node.module(**LARGER, environment=shims.environment)
    assert result["failed"]
    assert port_chain("SVC", "default/new:http") in result["msg"]
    assert result["rolled_back"] is True
    assert kube_node.saves() == before


@pytest.mark.slow
def test_a_run_is_undone_after_a_bug_in_this_program(kube_node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    before = kube_node.saves()

    def faulty(_plans: object) -> None:
        raise RuntimeError("cannot count")

    plan = "ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.plan"
    monkeypatch.setattr(f"{plan}.count_changes", faulty)
    result = kube_node.module(**LARGER)
    assert result["failed"]
    assert "cannot count" in result["msg"]
    assert result["rolled_back"] is True
    assert "ipv4 nat" in result["applied_tables"]
    assert kube_node.saves() == before


@pytest.mark.slow
def test_verify_false_skips_the_verification(kube_node: Node, shims: Shims) -> None:
    for name in ("iptables", f"iptables-{kube_node.backend}"):
        shims.add(name + "-restore", f"""
"$REAL" "$@" && printf '*nat\\n:{port_chain("SVC")} - [0:0]\\nCOMMIT\\n' | "$REAL" -w 30 --noflush""")
    arguments = {**CLUSTER, "backend": kube_node.backend}
    assert kube_node.module(**arguments, environment=shims.environment)["failed"]
    assert not kube_node.module(**arguments, environment=shims.environment, verify=False).get("failed")


@pytest.mark.slow
def test_a_failed_undo_names_what_is_still_changed(kube_node: Node, shims: Shims,
                                                   monkeypatch: pytest.MonkeyPatch) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    with_bad_rule(monkeypatch, "nat", "-j REJECT --reject-with icmp-port-unreachable")
    for name in ("iptables", f"iptables-{kube_node.backend}"):
        shims.add(name + "-restore", 'echo x >> "$HERE/calls"; [ $(wc -l < "$HERE/calls") -le 2 ] || '
                                     '{ echo "no more" >&2; exit 4; }; exec "$REAL" "$@"')
    result = kube_node.module(**LARGER, environment=shims.environment)
    assert result["failed"]
    assert result["rolled_back"] is False
    assert result["changed"] is True
    assert "could NOT be restored" in result["msg"]
    assert "Still changed, at least in part: ipv4" in result["msg"]
    assert "ipv4" in result["msg"].partition("NOT be restored")[2]
    assert "no more" in result["msg"]


@pytest.fixture
def held_lock(tmp_path: Path) -> Iterator[dict[str, str]]:
    """An environment in which the xtables lock is held. The lock of the machine would block parallel tests."""
    with open(tmp_path / "xtables.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield {"XTABLES_LOCKFILE": str(lock.name)}


def test_f033_f034_a_run_fails_if_the_xtables_lock_is_held(held_lock: dict[str, str]) -> None:
    one = Node("legacy")
    try:
        result = one.module(**CLUSTER, backend="legacy", lock_timeout=1, environment=held_lock)
        assert result["failed"]
        assert "/run/xtables.lock" in result["msg"]
        assert "lock_timeout" in result["msg"]
        assert result["changed"] is False
        assert "KUBE-" not in one.save("ipv4")
    finally:
        one.close()


@pytest.mark.slow
def test_f033_state_absent_fails_if_the_xtables_lock_is_held(held_lock: dict[str, str]) -> None:
    one = Node("legacy")
    try:
        one.four_ways(**CLUSTER, backend="legacy")
        before = one.saves()
        result = one.module(state="absent", lock_timeout=1, environment=held_lock)
        assert result["failed"]
        assert result["changed"] is False
        assert one.saves() == before
        assert one.module(state="absent")["changed"]
    finally:
        one.close()


@pytest.fixture
def kube_proxy(nft_node: Node, tmp_path: Path) -> Iterator[Node]:
    """A node with a running kube-proxy."""
    with running("kube-proxy", nft_node, tmp_path):
        yield nft_node


def test_a_run_beside_kube_proxy_needs_takeover(kube_proxy: Node) -> None:
    before = kube_proxy.saves()
    refused = kube_proxy.module(**CLUSTER)
    assert refused["failed"]
    assert "kube-proxy is running on this node (pid " in refused["msg"]
    assert "takeover: true" in refused["msg"]
    assert kube_proxy.saves() == before
    audit = kube_proxy.module(check=True, **CLUSTER)
    assert audit["changed"]
    assert any("kube-proxy is running on this node (pid " in warning for warning in audit["warnings"])
    assert kube_proxy.module(**CLUSTER, takeover=True)["changed"]
    assert not kube_proxy.module(**CLUSTER)["changed"]
    assert kube_proxy.module(state="absent")["failed"]
    assert kube_proxy.module(state="absent", takeover=True)["changed"]


@pytest.mark.slow
def test_a_kube_proxy_in_another_network_namespace_does_not_matter(kube_proxy: Node, kube_node: Node) -> None:
    assert kube_node.module(**CLUSTER, backend=kube_node.backend)["changed"]


@pytest.mark.slow
def test_kube_proxy_in_ipvs_mode_is_found_by_its_interface(nft_node: Node) -> None:
    nft_node.add_interface("kube-ipvs0", [])
    assert "IPVS mode is or was in use on this node (interface kube-ipvs0)" in nft_node.module(**CLUSTER)["msg"]

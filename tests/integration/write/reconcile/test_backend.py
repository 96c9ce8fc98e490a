# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Detecting the iptables backend, reading its rules, and handling problems of the iptables tools."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import backend
from support.fakes.kubelet_chains import load_kubelet
from support.fakes.shims import Shims
from support.harness.node import LOCK, Node
from support.samples.builders import endpoint_slice, service

CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5", "10.244.2.5")]}
CHAIN = "*nat\n:{} - [0:0]\nCOMMIT\n"


@pytest.mark.slow
@pytest.mark.parametrize("stream", ["1", "2"])
def test_f004_a_message_of_iptables_save_becomes_a_warning(nft_node: Node, shims: Shims, stream: str) -> None:
    notice = "# Warning: iptables-legacy tables present, use iptables-legacy-save to see them"
    for tool in ("iptables-save", "ip6tables-save"):
        shims.add(tool, f'"$REAL" "$@" && echo "{notice}" >&{stream}')
    result = nft_node.module(**CLUSTER, environment=shims.environment)
    assert result["changed"]
    assert [warning for warning in result["warnings"] if "legacy tables present" in warning] == [notice[2:]]
    assert not nft_node.module(**CLUSTER, environment=shims.environment)["changed"]


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize("chain", ["KUBE-IPTABLES-HINT", "KUBE-SERVICES", "cali-PREROUTING"])
def test_f005_the_backend_with_kubernetes_or_calico_chains_is_used(kube_node: Node, chain: str) -> None:
    kube_node.load("ipv4", CHAIN.format(chain))
    kube_node.load("ipv6", CHAIN.format(chain))
    assert kube_node.four_ways(**CLUSTER)["changed"]
    other = "legacy" if kube_node.backend == "nft" else "nft"
    for tool in ("iptables", "ip6tables"):
        assert "KUBE-" not in kube_node.exec(f"{tool}-{other}-save")


@pytest.mark.slow
def test_f005_chains_in_both_backends_are_an_error_that_names_them(nft_node: Node) -> None:
    nft_node.load("ipv4", CHAIN.format("KUBE-SERVICES"))
    nft_node.exec("iptables-legacy-restore", *LOCK, "--noflush", text=CHAIN.format("KUBE-NODEPORTS"))
    before = nft_node.saves()
    result = nft_node.module(**CLUSTER)
    assert result["failed"]
    for word in ("ipv4", "nft has nat KUBE-SERVICES", "legacy has nat KUBE-NODEPORTS"):
        assert word in result["msg"]
    assert nft_node.saves() == before


@pytest.mark.slow
def test_f005_requesting_the_unused_backend_is_an_error(nft_node: Node) -> None:
    nft_node.four_ways(**CLUSTER)
    result = nft_node.module(**CLUSTER, backend="legacy")
    assert result["failed"]
    assert "the chains are in nft" in result["msg"]
    assert "KUBE-" not in nft_node.exec("iptables-legacy-save")


@pytest.mark.slow
def test_removal_covers_both_backends(nft_node: Node) -> None:
    nft_node.four_ways(**CLUSTER)
    nft_node.exec("iptables-legacy-restore", *LOCK, "--noflush", text=CHAIN.format("KUBE-NODEPORTS"))
    assert nft_node.module(state="absent")["changed"]
    assert "KUBE-" not in nft_node.save("ipv4") + nft_node.exec("iptables-legacy-save")


@pytest.mark.slow
@pytest.mark.parametrize("restore", ["exit 0", "echo 'no can do' >&2; exit 1"])
def test_a_table_that_cannot_be_read_is_an_error(nft_node: Node, shims: Shims, restore: str) -> None:
    nft_node.exec("nft", "add table ip nat; add chain ip nat PREROUTING { type nat hook prerouting priority -100; }; "
                         "add rule ip nat PREROUTING numgen random mod 2 0 drop")
    shims.add("iptables-restore", restore)
    result = nft_node.module(check=True, **CLUSTER, environment=shims.environment)
    assert result["failed"]
    assert "listed 0 of 1 chains of table nat" in result["msg"] or "no can do" in result["msg"]


@pytest.mark.slow
def test_a_failed_read_is_an_error(nft_node: Node, shims: Shims) -> None:
    nft_node.four_ways(**CLUSTER)
    before = nft_node.saves()
    shims.add("iptables-save", '[ "$1" = --version ] && exec "$REAL" --version; echo "no can do" >&2; exit 1')
    result = nft_node.module(state="absent", environment=shims.environment)
    assert result["failed"]
    assert "no can do" in result["msg"]
    assert nft_node.saves() == before


@pytest.mark.slow
def test_incomplete_output_is_an_error(nft_node: Node, shims: Shims) -> None:
    nft_node.four_ways(**CLUSTER)
    shims.add("iptables-save", '[ "$1" = --version ] && exec "$REAL" --version; "$REAL" "$@" | head -n 20')
    result = nft_node.module(check=True, state="absent", environment=shims.environment)
    assert result["failed"]
    assert "the output of iptables-save is incomplete" in result["msg"]


@pytest.mark.both_backends
@pytest.mark.slow
def test_f006_random_fully_is_used_only_if_the_tool_supports_it(kube_node: Node, shims: Shims) -> None:
    for name in (["ip6tables-save"] if kube_node.backend == "nft" else []) + [f"ip6tables-{kube_node.backend}-save"]:
        shims.add(name, f'[ "$1" = --version ] || exec "$REAL" "$@"; '
                        f'echo "ip6tables-save v1.6.0 ({"nf_tables" if kube_node.backend == "nft" else "legacy"})"')
    for name in ("ip6tables-restore", f"ip6tables-{kube_node.backend}-restore"):
        shims.add(name, 'cat > "$HERE/six"; if grep -q random-fully "$HERE/six"; then '
                        'echo "unknown option --random-fully" >&2; exit 2; fi; "$REAL" "$@" < "$HERE/six"')
    result = kube_node.module(**CLUSTER, backend=kube_node.backend, environment=shims.environment)
    assert not result.get("failed"), result["msg"]
    assert "MASQUERADE --random-fully" in kube_node.save("ipv4")
    assert "MASQUERADE" in kube_node.save("ipv6")
    assert "--random-fully" not in kube_node.save("ipv6")
    assert [warning for warning in result["warnings"] if "random-fully" in warning and "ipv6" in warning]
    again = kube_node.module(**CLUSTER, environment=shims.environment)
    assert not again["changed"]


@pytest.mark.slow
@pytest.mark.both_backends
def test_f009_f034_f036_restore_waits_for_the_xtables_lock(kube_node: Node, shims: Shims) -> None:
    names = [name for base in ("iptables", "ip6tables") for name in (base, f"{base}-{kube_node.backend}")]
    for name in names:
        shims.add(name + "-restore", 'echo "$*" >> "$HERE/words"; exec "$REAL" "$@"')
    result = kube_node.module(**CLUSTER, backend=kube_node.backend, lock_timeout=7, environment=shims.environment)
    assert result["changed"]
    # One call for each address family. The timeout must be a separate argument.
    assert shims.log("words") == ["-w 7 --noflush"] * 2


@pytest.mark.slow
@pytest.mark.both_backends
def test_f037_check_mode_runs_no_tool_that_writes(kube_node: Node, shims: Shims) -> None:
    for base in ("iptables", "ip6tables"):
        for name in (base, f"{base}-nft", f"{base}-legacy"):
            shims.add(name, 'echo "$0 $*" >> "$HERE/wrote"; exit 9')
            shims.add(name + "-restore", 'echo "$0 $*" >> "$HERE/wrote"; exit 9')
    kube_node.four_ways(**CLUSTER)
    others = {"services": [service(clusterIP="10.96.0.99")], "endpoint_slices": [endpoint_slice("10.244.1.9")]}
    for arguments in (others, {"state": "absent"}, {"state": "gathered"}):
        result = kube_node.module(check=True, **arguments, environment=shims.environment)
        assert result["changed"] is (arguments.get("state") != "gathered")
        assert not result.get("failed"), result["msg"]
    assert shims.log("wrote") == []


@pytest.mark.both_backends
@pytest.mark.slow
def test_rules_are_read_once_and_again_after_a_large_change(kube_node: Node, shims: Shims) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    for base in ("iptables", "ip6tables"):
        for name in (base, f"{base}-{kube_node.backend}"):
            shims.add(name + "-save", '[ "$1" = --version ] || echo "$0" >> "$HERE/read"; exec "$REAL" "$@"')
    kube_node.module(**CLUSTER, backend=kube_node.backend, environment=shims.environment)
    reads = [line for line in shims.log("read") if kube_node.backend == "nft" or "legacy" in line]
    assert len(reads) == 2
    kube_node.module(state="absent", backend=kube_node.backend, environment=shims.environment)
    reads = [line for line in shims.log("read") if kube_node.backend == "nft" or "legacy" in line]
    assert len(reads) == 6


@pytest.mark.slow
def test_a_node_without_ip6tables_gets_ipv4_rules_only(nft_node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    real = backend.find_tool
    monkeypatch.setattr(backend, "find_tool", lambda name: None if name.startswith("ip6") else real(name))
    result = nft_node.module(**CLUSTER)
    assert result["changed"]
    assert any("IPv6 is skipped" in warning for warning in result["warnings"])
    assert "KUBE-" not in nft_node.save("ipv6")
    requested = nft_node.module(**CLUSTER, families=["ipv6"])
    assert requested["failed"]
    assert "no ip6tables-save" in requested["msg"]


@pytest.mark.slow
def test_a_node_with_disabled_ipv6_gets_no_ipv6_rules_but_old_ones_are_removed(nft_node: Node) -> None:
    nft_node.four_ways(**CLUSTER)
    nft_node.exec("sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
    before = nft_node.save("ipv6")
    nft_node.four_ways(services=[service(name="other")], endpoint_slices=[])
    assert nft_node.save("ipv6") == before
    nft_node.four_ways(state="absent")
    assert "KUBE-" not in nft_node.save("ipv6")


@pytest.mark.both_backends
@pytest.mark.slow
def test_f026_check_mode_does_not_use_the_test_option_of_restore(kube_node: Node, shims: Shims) -> None:
    """``iptables-nft-restore --test`` accepts a jump to a missing chain."""
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    kube_node.iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
    for base in ("iptables", "ip6tables"):
        for name in (base, f"{base}-{kube_node.backend}"):
            shims.add(name + "-restore", 'echo "$*" >> "$HERE/words"; exec "$REAL" "$@"')
    result = kube_node.module(check=True, **CLUSTER, environment=shims.environment)
    assert result["changed"]
    assert result["plan"]["rules"] == {"added": 1, "changed": 0, "removed": 0}
    assert kube_node.module(**CLUSTER, environment=shims.environment)["changed"]
    assert shims.log("words") == ["-w 10 --noflush"]


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.slow
@pytest.mark.parametrize("hidden", [False, True], ids=["with iptables", "without iptables"])
def test_a_small_change_is_verified_with_or_without_the_iptables_command(
        kube_node: Node, shims: Shims, monkeypatch: pytest.MonkeyPatch, hidden: bool) -> None:
    """Without ``iptables``, which lists single chains, and always on legacy, ``iptables-save`` is run again."""
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    names = [name for base in ("iptables", "ip6tables") for name in (base, f"{base}-{kube_node.backend}")]
    for name in names:
        shims.add(name + "-save", '[ "$1" = --version ] || echo "$0" >> "$HERE/saved"; exec "$REAL" "$@"')
        shims.add(name + "-restore", 'exec "$REAL" "$@"')
    if hidden:
        real = backend.find_tool
        monkeypatch.setattr(backend, "find_tool", lambda name: None if name in names else real(name))
    one_less = {"services": CLUSTER["services"], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
    result = kube_node.module(**one_less, backend=kube_node.backend, environment=shims.environment)
    assert not result.get("failed"), result["msg"]
    assert result["plan"]["chains"] == {"added": 0, "changed": 1, "removed": 1}
    reads = [line for line in shims.log("saved") if kube_node.backend == "nft" or "legacy" in line]
    assert len(reads) == (3 if hidden or kube_node.backend == "legacy" else 2)
    assert not kube_node.module(**one_less)["changed"]


@pytest.mark.slow
def test_chains_that_a_kubelet_has_left_in_the_other_backend_only_give_a_warning(nft_node: Node) -> None:
    for name in ("legacy", "nft"):
        load_kubelet(nft_node, name)
    assert "use legacy, and reboot" in str(nft_node.module(**CLUSTER, backend="legacy")["warnings"])
    assert "run metal.nodenet.remove" in nft_node.module(**CLUSTER)["msg"]
    nft_node.module(state="absent")
    left = nft_node.exec("iptables-legacy", *LOCK, "-S")
    assert "use nft, and reboot" in str(nft_node.module(**CLUSTER)["warnings"])
    assert all("KUBE-SERVICES" in text for text in nft_node.saves().values())
    assert "-j DROP" in left and nft_node.exec("iptables-legacy", *LOCK, "-S") == left

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The inputs that fuzzing has found faults with, in their smallest form. The fuzz tests are in tests/fuzz."""

from __future__ import annotations

import gzip
import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError, flatten_lists
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError, parse_items, read_file
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_items
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips import objects as floating_ip_objects
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    FloatingIPOptions,
    HostIPOptions,
    ServiceLoopOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.objects import read_cidrs
from ansible_collections.metal.nodenet.plugins.module_utils.files import limits
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.checks import node_name_warnings
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line, short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import (
    PlanError,
    SaveFormatError,
    ToolError,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import parse_list
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Chain, Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import (
    ChainWrite,
    FamilyPlan,
    TablePlan,
    plan_family,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.meaning import same_rule
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from support.harness.node import LOCK, Node, node
from support.samples.builders import endpoint, endpoint_slice, render, service
from support.samples.felix_iptables import floating_ips, host_ips, service_loops

_VERSION = PROXY_VERSIONS["1.36"]
EVIL = '-m comment --comment "a\n-A INPUT -j DROP" '


def read_items(path: Path) -> list[Any]:
    return parse_items(str(path), read_file(str(path)))


def deep(levels: int) -> Any:
    value: Any = "end"
    for _level in range(levels):
        value = [value]
    return value


# --- messages ---

def test_large_values_are_shortened_to_one_line() -> None:
    """As parameters, the values would stay in memory and slow down each fork of the other tests."""
    for value in ("x" * 10_000_000, ["x" * 10_000_000], {"a": "\n" * 1000}, deep(100_000), 10 ** 5000,
                  {"a": 10 ** 5000}, list(range(1_000_000)), b"x" * 1000, "\ud800", "\x1b[31m\u2028"):
        text = short_repr(value)
        assert len(text) <= 310
        assert text.isprintable()


@pytest.mark.parametrize("value", ["a", "", "'", None, True, 1, -5, 1.5, [1, "a"], {"b": [1]}, (1, 2)])
def test_small_values_are_shown_as_python_prints_them(value: object) -> None:
    assert short_repr(value) == repr(value)


def test_messages_of_other_errors_are_shortened_to_one_line() -> None:
    assert one_line(ValueError("a\n  b\x00\ud800" + "c" * 1000)).startswith("a b\\x00\\ud800ccc")
    assert len(one_line("x" * 10_000_000)) < 310


def test_errors_about_long_values_are_short() -> None:
    with pytest.raises(ObjectError, match="^Service default/web: spec.type: 'xxx") as caught:
        render([service(type="x" * 10_000_000)])
    assert len(str(caught.value)) < 500


def test_invalid_names_are_shown_in_quotes() -> None:
    cluster = read_cluster([endpoint_slice(endpoint("10.0.0.1", node="a\nb" * 100_000))], _VERSION)
    (warning,) = node_name_warnings(cluster.nodes, cluster.endpoint_nodes, "node-1")
    assert warning.isprintable()
    assert len(warning) < 500


def test_invalid_interface_names_are_shortened_to_one_line() -> None:
    with pytest.raises(ValueError, match="^addresses: 'x' on ") as caught:
        host_ips.desired_state([("x", "a\nb\ud800" * 1000)], HostIPOptions(), "ipv4")
    assert str(caught.value).isprintable()
    assert len(str(caught.value)) < 500


# --- objects ---

@pytest.mark.parametrize("value", [[], ["Auto"], {}, {"a": 1}, 5, None, True, deep(10)], ids=str)
def test_hints_annotations_can_have_any_value(value: object) -> None:
    hints = {"service.kubernetes.io/topology-aware-hints": value}
    for version in PROXY_VERSIONS:
        assert render([service(annotations=hints), endpoint_slice("10.0.0.1")], version).names("nat", "KUBE-SVC-")


def test_a_deeply_nested_annotation_is_a_warning() -> None:
    pod = {"kind": "Pod", "metadata": {"name": "a",
                                       "annotations": {"cni.projectcalico.org/floatingIPs": "[" * 1_000_000}},
           "spec": {"nodeName": "node-1"}}
    assert "is not a JSON list of strings" in floating_ip_objects.read_endpoints([pod], "node-1")[1][0]


def test_deeply_nested_lists_are_refused() -> None:
    inner: dict[str, Any] = {"kind": "IPPool"}
    for _level in range(20_000):
        inner = {"kind": "List", "items": [inner]}
    with pytest.raises(ObjectError, match="is a List inside of 8 other Lists"):
        list(flatten_lists("pools", [inner]))
    with pytest.raises(ObjectError):
        read_pools([inner])


# --- files ---

@pytest.mark.parametrize("number", ["NaN", "Infinity", "-Infinity"])
def test_numbers_that_json_does_not_allow_are_refused(tmp_path: Path, number: str) -> None:
    (tmp_path / "c.json").write_text('{"kind": "List", "items": [' + number + "]}")
    with pytest.raises(ClusterFileError, match=f"{number} is not a JSON number"):
        read_items(tmp_path / "c.json")


@pytest.mark.parametrize("text", [
    '{"kind": "Service", "metadata": {"name": 1e999}}', "kind: Service\nmetadata: {name: !!int 0x" + "f" * 6000 + "}\n",
    "kind: List\nitems: [{kind: !!int 0x" + "f" * 6000 + "}]\n"])
def test_numbers_without_a_json_form_are_refused(tmp_path: Path, text: str) -> None:
    (tmp_path / "c.yml").write_text(text)
    with pytest.raises(ClusterFileError, match="contains a value that JSON does not support"):
        reduce_files([str(tmp_path / "c.yml")], str(tmp_path), lambda _text: None)


@pytest.mark.parametrize("item", [{"metadata": {"name": "a"}}, {"kind": 5}, {"kind": ["Service"]}], ids=str)
def test_an_object_without_a_kind_is_reported_after_reduction(item: dict[str, Any]) -> None:
    with pytest.raises(ObjectError, match="items.0..kind"):
        read_cluster(reduce_items([item]), _VERSION)


def test_deeply_nested_names_survive_reduction(tmp_path: Path) -> None:
    item = {"kind": "Service", "metadata": {"name": deep(500)}}
    (tmp_path / "c.json").write_text(json.dumps({"kind": "List", "items": [item, item]}))
    sent = reduce_files([str(tmp_path / "c.json")], str(tmp_path), lambda _text: None)
    assert read_items(Path(sent.path)) == [item, item]


def test_a_duplicate_among_many_keys_is_found_quickly(tmp_path: Path) -> None:
    keys = ", ".join(f'"{number}": 1' for number in range(200_000))
    (tmp_path / "c.json").write_text("{" + keys + ', "199999": 1}')
    with pytest.raises(ClusterFileError, match="key '199999' appears twice"):
        read_items(tmp_path / "c.json")


def test_the_size_of_decompressed_data_is_limited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "FILE_BYTES", 1000)
    whole = b'{"kind": "List", "items": []}'
    for data, fits in ((whole + b" " * (1000 - len(whole)), True), (whole + b" " * (1001 - len(whole)), False)):
        for packed in (gzip.compress(data), gzip.compress(data[:10]) + gzip.compress(data[10:]) + b"\0\0"):
            (tmp_path / "c.gz").write_bytes(packed)
            if fits:
                assert read_items(tmp_path / "c.gz") == []
            else:
                with pytest.raises(ClusterFileError, match="more than 1000 bytes after decompression"):
                    read_items(tmp_path / "c.gz")


def test_incomplete_gzip_data_is_refused(tmp_path: Path) -> None:
    (tmp_path / "c.gz").write_bytes(gzip.compress(b'{"kind": "List", "items": []}')[:-9])
    with pytest.raises(ClusterFileError, match="the gzip data is incomplete"):
        read_items(tmp_path / "c.gz")


@pytest.mark.parametrize(("data", "message"), [
    (gzip.compress(b"{}") + b"more", "cannot be read: Not a gzipped file"),
    (gzip.compress(b"{}")[:-8] + bytes(8), "cannot be read: CRC check failed"),
    ("{}".encode("utf-16")[:-1], "It begins like utf-16-le, but is damaged or cut off"),
    (b"\xfd7zXZ\0", "is compressed with xz")], ids=range(4))
def test_damaged_or_unknown_packing_is_named(tmp_path: Path, data: bytes, message: str) -> None:
    (tmp_path / "c").write_bytes(data)
    with pytest.raises(ClusterFileError, match=message):
        read_items(tmp_path / "c")


# --- foreign rules and sets ---

def test_a_jump_with_a_line_break_is_deleted_by_its_number() -> None:
    built_in = {"PREROUTING": ["-j X", EVIL + "-j KUBE-SERVICES", "-j Y"], "OUTPUT": [], "INPUT": [], "POSTROUTING": []}
    current = {"nat": Table({**built_in, "X": [], "Y": []}, dict.fromkeys(built_in, "ACCEPT"))}
    wanted, _warnings = desired_state(read_cluster([], _VERSION), ProxyOptions(_VERSION), "ipv4")
    (text,) = restore_inputs(plan_family(current, wanted))
    assert "-D PREROUTING 2\n" in text
    assert "DROP" not in text.replace("-j DROP\n", "")
    assert "INPUT -j DROP" not in text


def test_a_chain_with_a_line_break_is_replaced_as_a_whole() -> None:
    before = [f"-s 192.0.2.{number}/32 -j RETURN" for number in range(120)]
    plan = FamilyPlan("ipv4", [TablePlan("nat", [ChainWrite(Chain("KUBE-SERVICES", before, ordered=False),
                                                            [*before, EVIL + "-j RETURN"])], {}, [])], [])
    (one,) = restore_inputs(plan)
    assert ":KUBE-SERVICES - [0:0]\n" in one
    assert "INPUT" not in one


@pytest.mark.parametrize("rule", [EVIL + "-j RETURN", "-m comment --comment \"\0\""])
def test_a_rule_with_a_line_break_is_never_written(rule: str) -> None:
    plan = FamilyPlan("ipv4", [TablePlan("nat", [ChainWrite(Chain("KUBE-SERVICES", [rule]), None)], {}, [])], [])
    with pytest.raises(PlanError, match="cannot be written, because it contains a line break or NUL"):
        restore_inputs(plan)


@pytest.mark.parametrize("backend", ["nft", "legacy"])
def test_a_jump_with_a_line_break_is_replaced_in_the_kernel(backend: str) -> None:
    with node(backend) as one:
        _with_odd_jump(one)
        result = one.four_ways(services=[service()], endpoint_slices=[endpoint_slice("10.244.1.5")])
        assert result["changed"]
        assert "DROP" not in one.exec(one.tool("ipv4"), *LOCK, "-S", "INPUT").replace("-P INPUT DROP", "")
        assert one.save("ipv4").count("-A PREROUTING") == 2


def _with_odd_jump(one: Node) -> None:
    tool = one.tool("ipv4")
    for words in (["-N", "KUBE-SERVICES"], ["-A", "PREROUTING", "-j", "RETURN"],
                  ["-A", "PREROUTING", "-m", "comment", "--comment", "a\n-A INPUT -j DROP", "-j", "KUBE-SERVICES"]):
        one.exec(tool, *LOCK, "-t", "nat", *words)


def test_foreign_comments_can_have_any_bytes() -> None:
    built_in = {"FORWARD": ["-j cali-FORWARD"], "INPUT": [], "OUTPUT": []}
    foreign = '-m comment --comment "\udcff\udce9" -j ACCEPT'
    current = {"filter": Table({**built_in, "cali-FORWARD": [foreign]}, dict.fromkeys(built_in, "ACCEPT"))}
    wanted, _warnings = service_loops.desired_state(
        read_cidrs(["10.96.0.0/12"])[0], ServiceLoopOptions(), "ipv4"
    )
    (one,) = restore_inputs(plan_family(current, wanted))
    assert "\n-A cali-FORWARD " in one
    assert "\udcff" not in one


def test_a_rule_of_another_module_with_a_line_break_stays() -> None:
    built_in = {"PREROUTING": [], "INPUT": [], "OUTPUT": [], "POSTROUTING": []}
    entry = EVIL + "-j cali-nat-outgoing"
    current = {"nat": Table({**built_in, "cali-POSTROUTING": [entry]}, dict.fromkeys(built_in, "ACCEPT"))}
    wanted, _warnings = floating_ips.desired_state([], FloatingIPOptions(), "ipv4")
    (one,) = restore_inputs(plan_family(current, wanted))
    assert "-I cali-POSTROUTING 1 " in one
    assert "nat-outgoing" not in one


@pytest.mark.parametrize("text", ["*a\x14\n-A X\n", "*a\x14\n*b\n", "*\udcc3\n"])
def test_invalid_table_names_are_shown_in_one_line(text: str) -> None:
    with pytest.raises(SaveFormatError) as caught:
        parse(text)
    assert str(caught.value).isprintable()


@pytest.mark.parametrize("value", ["inf", "nan", "-1", "1e999", "2"])
def test_rules_with_invalid_probabilities_can_be_compared(value: str) -> None:
    rule = f"-m statistic --mode random --probability {value} -j X"
    assert same_rule(rule, rule, "ipv4")
    assert not same_rule(rule, "-j X", "ipv4")


@pytest.mark.parametrize("line", ["10.0.0.1;x", "$(x)", "10.0.0.1,eth0"])
def test_invalid_set_members_are_refused(line: str) -> None:
    with pytest.raises(ToolError, match="the output of ipset list for set 'x' contains an unexpected value"):
        parse_list(f"Name: x\nType: hash:net\nHeader: family inet maxelem 5\nReferences: 0\nMembers:\n{line}\n")


def test_invalid_set_headers_are_refused() -> None:
    with pytest.raises(ToolError, match="'many'"):
        parse_list("Name: x\nType: hash:net\nReferences: many\nMembers:\n")

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the Calico modules in a network namespace for every recording of the real Felix.

The modules get only the cluster and the name of the node. An audit of the recorded state finds no difference, applying
the cluster gives the recorded chains and sets, and removal finds what each version wrote.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, floating_ip, service_loop_block
from conformance.cases import shared_folder
from conformance.saved_rules import read_rules
from fuzz.budget import sample
from support.drivers.calico import MODULES, run, sets, without_kernel_choices
from support.harness.node import Node, node
from support.samples.felix_iptables import syntax

#: Chains that belong to one module. The others contain rules that only Felix writes.
CHAINS = {"cali-nat-outgoing", "cali-fip-dnat", "cali-fip-snat", "cali-cidr-block", "cali-forward-check",
          "cali-set-endpoint-mark"}
KEPT_CHAIN = "cali-set-endpoint-mark"
#: Chains in which both Felix and the modules have rules.
SHARED_CHAINS = {"cali-PREROUTING", "cali-OUTPUT", "cali-POSTROUTING", "cali-FORWARD"}
#: The FelixConfiguration of this case switches IPv6 off, but the recorded Felix had it on.
WITH_IPV6 = "c07-outgoing-address"
#: Updates begin with the state of this cluster.
FIRST_CLUSTER = "c01-pools"
#: Felix writes a range that is in two lists twice. The module writes it once, and accepts both.
WRITTEN_TWICE = "c15-one-range-in-two-lists"
#: Sets that only Felix uses.
FELIX_SETS = ("all-vxlan-net", "dscp-src-net")


class Recording(NamedTuple):
    """What one version of Felix left in the kernel for one cluster."""

    folder: Path
    version: str

    def text(self, name: str) -> str:
        """Return the content of a file of the recording."""
        return (self.folder / f"{self.version}.{name}").read_text(encoding="utf-8")

    def rules(self, family: str, second: bool = False) -> str:
        """Return the output of iptables-save or ip6tables-save."""
        return self.text(f"{'2.' if second else ''}v{family[-1]}.rules")

    def arguments(self, folder: Path, second: bool = False) -> dict[str, Any]:
        """Return the arguments of the modules: the cluster with its version, and the name of the node."""
        cluster = json.loads((self.folder / f"cluster{'2' if second else ''}.json").read_text(encoding="utf-8"))
        cluster["items"].append({"apiVersion": "crd.projectcalico.org/v1", "kind": "ClusterInformation",
                                 "metadata": {"name": "default"}, "spec": {"calicoVersion": f"v{self.version}"}})
        path = folder / f"cluster{second:d}.json"
        path.write_text(json.dumps(cluster), encoding="utf-8")
        return {"cluster": str(path), "remote_src": True, "node_name": self.config["node"]}

    @property
    def config(self) -> dict[str, Any]:
        """The name of the node and its interfaces."""
        found: dict[str, Any] = json.loads((self.folder / "config.json").read_text(encoding="utf-8"))
        return found


def _recordings(second: bool = False) -> list[Any]:
    """Return all recordings, or those with the state after a change of the cluster."""
    shared = shared_folder()
    found = {}
    for collection in [Path(__file__).parent / "cases", *([shared] if shared else [])]:
        for folder in sorted(collection.iterdir()):
            names = {path.name[:-len(".ipset")] for path in folder.glob("*.ipset")}
            for version in sorted(names):
                # 3.33.2 is the second state of 3.33, but 3.25.2 is a version.
                if version[:-2] not in names and (not second or f"{version}.2" in names):
                    found[f"{folder.name}-{version}"] = Recording(folder, version)
    return [pytest.param(recording, id=name) for name, recording in found.items()]


def _of_each_version() -> list[Any]:
    """Return one recording of each version, and all in ``make fuzz``."""
    by_version: dict[str, list[Any]] = {}
    for recording in _recordings():
        by_version.setdefault(recording.values[0].version, []).append(recording)
    return [recording for recordings in by_version.values() for recording in sample(recordings, 1)]


def _updates() -> list[Any]:
    """Return pairs of recordings: of two versions for the same cluster, and of two clusters with the same version.

    Updates keep the chain ``cali-set-endpoint-mark``, in which Felix has rules for endpoints. So states with this chain
    are left out at the beginning of an update.
    """
    recordings = [one.values[0] for one in _recordings()]
    pairs = []
    for recording in recordings:
        older = [one for one in recordings if one.folder.name == recording.folder.name
                 and _number(one.version) < _number(recording.version)]
        others = [one for one in recordings if one.folder.name == FIRST_CLUSTER and one.version == recording.version]
        pairs += [(max(older, key=lambda one: _number(one.version)), recording)] if older else []
        pairs += [(one, recording) for one in others if one.folder != recording.folder]
    return [pytest.param(old, new, id=f"{old.folder.name}-{old.version}-to-{new.folder.name}-{new.version}")
            for old, new in pairs if new.folder.name != WRITTEN_TWICE and KEPT_CHAIN not in old.rules("ipv4")]


def _number(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


@pytest.fixture
def felix_node(recording: Recording) -> Iterator[Node]:
    """Return a node with the interfaces of the recorded node."""
    with recorded_node(recording.config["interfaces"]) as one:
        yield one


@contextmanager
def recorded_node(interfaces: dict[str, list[str]]) -> Iterator[Node]:
    """Create a node with these interfaces and their addresses."""
    with node("nft") as one:
        # Link-local addresses depend on the MAC addresses.
        for name, addresses in interfaces.items():
            mac = f"02:00:00:{sum(name.encode()) % 256:02x}:00:0"
            one.ip("link", "add", name, "address", mac + "0", "type", "veth",
                   "peer", "name", name + "p", "address", mac + "1")
            for address in addresses:
                one.ip("addr", "add", address, "dev", name)
            one.ip("link", "set", name + "p", "up")
            one.ip("link", "set", name, "up")
        yield one


def load(one: Node, recording: Recording) -> None:
    """Load the recorded sets and rules."""
    # The lines that create a set come after those that add its members.
    lines = sorted(recording.text("ipset").splitlines(), reverse=True)
    one.exec("ipset", "restore", text="\n".join(lines) + "\n")
    for family in FAMILIES:
        one.load(family, recording.rules(family), flush=True)


def owned_chains(save: str) -> dict[str, list[str]]:
    """Return the rules of the chains that belong to one module."""
    return {name: rules for chains in read_rules(save).values() for name, rules in chains.items() if name in CHAINS}


def rules_in_shared_chains(save: str) -> list[tuple[str, str, str]]:
    """Return the table, chain and text of the modules' rules in the shared chains, without rule ids."""
    return [(table, chain, split_id(rule)[0]) for table, chains in sorted(read_rules(save).items())
            for chain in sorted(chains.keys() & SHARED_CHAINS) for rule in chains[chain]
            if syntax().rank_of(chain, rule) is not None]


def owned_sets(lines: list[str]) -> list[str]:
    """Return the lines of the sets that belong to a module."""
    return [line for line in lines if not any(name in line for name in FELIX_SETS)]


def assert_recorded(one: Node, recording: Recording, second: bool = False) -> None:
    """Check that the node has the recorded chains and sets."""
    for family in FAMILIES:
        recorded = recording.rules(family, second)
        assert owned_chains(one.save(family)) == owned_chains(recorded)
        assert rules_in_shared_chains(one.save(family)) == rules_in_shared_chains(recorded)
    assert owned_sets(sets(one)) == owned_sets(without_kernel_choices(recording.text(f"{'2.' if second else ''}ipset")))


@pytest.mark.seeded(cases=10)
@pytest.mark.parametrize("recording", _recordings())
@pytest.mark.slow
def test_audit_of_the_recorded_state_reports_nothing(felix_node: Node, recording: Recording, tmp_path: Path) -> None:
    load(felix_node, recording)
    assert run(felix_node, check=True, **recording.arguments(tmp_path)) == {}


@pytest.mark.seeded(cases=10)
@pytest.mark.parametrize("recording", _recordings())
@pytest.mark.slow
def test_saved_files_have_no_difference_on_another_machine(recording: Recording, tmp_path: Path) -> None:
    for name, suffix in (("v4.rules", "iptables-save"), ("v6.rules", "ip6tables-save"), ("ipset", "ipset-save")):
        (tmp_path / f"{recording.config['node']}.{suffix}").write_text(recording.text(name))
    arguments = {**recording.arguments(tmp_path), "saves": str(tmp_path / recording.config["node"])}
    with node() as machine:
        for module in MODULES.keys() - {calico_host_ips}:
            result = machine.module(check=True, module=module, **arguments)
            assert not result.get("failed"), result["msg"]
            assert result["diff"] == []


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("recording", sample(
    (one for one in _recordings() if one.values[0].folder.name != WRITTEN_TWICE), 8))
@pytest.mark.slow
def test_apply_to_an_empty_node_gives_the_recorded_state(felix_node: Node, recording: Recording,
                                                         tmp_path: Path) -> None:
    arguments = recording.arguments(tmp_path)
    if recording.folder.name == WITH_IPV6:
        arguments["families"] = list(FAMILIES)
    assert run(felix_node, **arguments)
    assert_recorded(felix_node, recording)
    assert run(felix_node, **arguments) == {}


@pytest.mark.parametrize("recording", _recordings(second=True))
def test_update_gives_the_second_state(felix_node: Node, recording: Recording, tmp_path: Path) -> None:
    load(felix_node, recording)
    assert run(felix_node, **recording.arguments(tmp_path, second=True))
    assert_recorded(felix_node, recording, second=True)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "recording"), sample(_updates(), 5))
def test_update_from_another_recorded_state(felix_node: Node, old: Recording, recording: Recording,
                                            tmp_path: Path) -> None:
    load(felix_node, old)
    arguments = recording.arguments(tmp_path)
    if recording.folder.name == WITH_IPV6:
        arguments["families"] = list(FAMILIES)
    # A file does not show whether a kind is empty or was not read, so the modules would keep its rules.
    for module in (floating_ip, service_loop_block):
        result = felix_node.module(module=module, allow_empty=True, **arguments)
        assert not result.get("failed"), result["msg"]
    run(felix_node, **arguments)
    assert_recorded(felix_node, recording)
    assert run(felix_node, **arguments) == {}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("recording", _of_each_version())
@pytest.mark.slow
def test_removal_finds_what_every_version_wrote(felix_node: Node, recording: Recording) -> None:
    load(felix_node, recording)
    run(felix_node, state="absent")
    for family in FAMILIES:
        # On nodes with IPVS, a rule of Felix leads to cali-forward-check. So the empty chain stays.
        assert owned_chains(felix_node.save(family)) in ({}, {"cali-forward-check": []})
    assert not [line for line in sets(felix_node) if "masq-ipam-pools" in line]
    assert run(felix_node, state="absent") == {}

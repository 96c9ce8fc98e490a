# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tasks for single entries, and what else happens to the entries of a node."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from types import ModuleType
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import read_runtime_file, write_runtime_file
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block

from support.harness.agent import Agent
from support.harness.node import Node, Result

OPTION = {floating_ip: "mappings", service_loop_block: "cidrs", calico_masq: "pools"}


def mapping(external: str, internal: str = "10.244.1.10") -> dict[str, str]:
    """Return an entry of ``floating_ip``."""
    return {"external": external, "internal": internal}


def pool(cidr: str, masquerade: bool = True) -> dict[str, Any]:
    """Return an entry of ``calico_masq``."""
    return {"cidr": cidr, "masquerade": masquerade}


def task(node: Node, module: ModuleType, entries: Sequence[Any] | None = None, **arguments: Any) -> Result:
    """Run a module with these entries. This must succeed."""
    if entries is not None:
        arguments[OPTION[module]] = entries
    result = node.module(module=module, **arguments)
    assert not result.get("failed"), result["msg"]
    return result


def single(node: Node, module: ModuleType, entries: Sequence[Any] | None = None, **arguments: Any) -> Result:
    """Run a task with ``exclusive: false``. This must succeed."""
    return task(node, module, entries, exclusive=False, **arguments)


def assert_has(node: Node, module: ModuleType, entries: Sequence[Any], **arguments: Any) -> None:
    """Assert that one task with these entries finds nothing to change."""
    diff = task(node, module, entries, check=True, allow_empty=True, **arguments)["diff"]
    assert diff == [], diff


def flush(node: Node) -> None:
    """Remove all chains, and the members of all sets."""
    node.exec("nft", "flush", "ruleset")
    node.exec("ipset", "flush")


def reboot(agent: Agent) -> None:
    """Give the node a new network namespace, which has neither rules nor records."""
    agent.kill_timer()
    agent.node.close()
    agent.node.open()


def end_guard(agent: Agent, run_id: str, *states: str) -> None:
    """Confirm a run or roll it back, or do both in turn. This must succeed."""
    for state in states:
        result = agent.guard(state, run_id, undo_confirmed=True)
        assert not result.get("failed"), result["msg"]


def record_name(module: ModuleType) -> str:
    """Return the name of the module's record in ``/run``."""
    return f"entries-{module.__name__.rpartition('.')[2]}"


@contextmanager
def unrecorded(node: Node, module: ModuleType) -> Iterator[None]:
    """Give the module its old record back after the block."""
    def move(source: str, target: str) -> None:
        write_runtime_file(target, read_runtime_file(source))
        write_runtime_file(source, {})

    node.run_inside(lambda: move(record_name(module), "saved-record"))
    yield
    node.run_inside(lambda: move("saved-record", record_name(module)))


def felix_writes(node: Node, module: ModuleType, entries: Sequence[Any], **arguments: Any) -> None:
    """Write the rules for these entries as Felix does: without a record, and without the state directory."""
    with unrecorded(node, module):
        task(node, module, entries, allow_empty=True, **arguments)

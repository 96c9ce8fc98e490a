# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps a question and the nodes that were read for it from one task of the playbook to the next."""

from __future__ import annotations

import pickle
from collections.abc import Callable
from dataclasses import dataclass, field
from uuid import UUID, uuid4

from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import unpack
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.plugin_utils.bundles.saves import find_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.follow import NotRead
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import Question
from ansible_collections.metal.nodenet.plugins.plugin_utils.files import write_private
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import results_folder


@dataclass
class Progress:
    """Its file is in Ansible's private temporary directory, and lasts only as long as the run."""

    question: Question
    #: The options of ``explain_step``.
    saves: str | None
    connect: bool
    max_nodes: int
    dest: str | None
    #: By node: its packed response, or why it could not be read.
    responses: dict[str, str] = field(default_factory=dict)
    errors: dict[str, str] = field(default_factory=dict)
    #: The result of ``connection_probe``.
    probe: dict[str, str] = field(default_factory=dict)
    name: str = field(default_factory=lambda: uuid4().hex)

    def save(self) -> None:
        """Write the file. Raises ``OSError``."""
        write_private(str(results_folder(f"explain-{self.name}")), pickle.dumps(self))

    @staticmethod
    def load(name: str) -> Progress:
        """Read what an earlier task has saved. Raises ``ValueError``."""
        try:
            found: Progress = pickle.loads(results_folder(f"explain-{UUID(name).hex}").read_bytes())
        except (OSError, ValueError):
            raise ValueError(f"question: {short_repr(name)} is not the result of an earlier step") from None
        return found


class States:
    """Provides the states of nodes, and collects the nodes that have to be read first."""

    def __init__(self, progress: Progress, host_of: Callable[[str], str]) -> None:
        self._progress, self._host_of = progress, host_of
        self._states: dict[str, NodeState] = {}
        #: Hosts by node.
        self.unread: dict[str, str] = {}

    def get(self, node: str) -> NodeState:
        """Return the state of a node. Raises ``NotRead``."""
        if node not in self._states:
            self._states[node] = self._open(node)
        return self._states[node]

    def _open(self, node: str) -> NodeState:
        progress = self._progress
        if progress.saves:
            saved = find_node(progress.saves, node)
            if not saved.files:
                raise NotRead(f"{progress.saves} has no files of this node", "Save its rules there")
            return saved.state()
        if node in progress.responses:
            return CapturedState(unpack(progress.responses[node])["state"])
        if node in progress.errors:
            raise NotRead(f"the node could not be read: {progress.errors[node]}",
                          "Check the address of the node, SSH and the user")
        if len(progress.responses) + len(progress.errors) + len(self.unread) >= progress.max_nodes:
            raise NotRead(f"not read, because nodenet_max_nodes is {progress.max_nodes}", "Increase nodenet_max_nodes")
        host = self._host_of(node)
        if not host:
            raise NotRead("the node is not among the hosts of this run",
                          "Add it to the inventory and to --limit. If its host has another name, set node_name")
        self.unread[node] = host
        raise NotRead("the node has not been read yet", "")

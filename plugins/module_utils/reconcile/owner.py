# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides who writes the rules of a module on this node now.

Each way to the kernel asks here: the modules, and with them healing and the follower, and each rollback and removal.
Without ``takeover``, none of them changes the rules of a running kube-proxy or Felix, whenever it has started.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..netfilter.kernel.programs import FELIX_PROGRAMS, PROXY_PROGRAMS, OtherProgram, describe
from ..node_state.state import NodeState
from ..state_dir import APPLIED, FOLLOW, StateDir
from ..text_enum import TextEnum

SERVICE_MODULE = "kube_nat_chains"
#: What a user can do about a running kube-proxy.
KEEP_PROXY = "To keep it, leave out this module with node_kube_nat: false: see docs/guide/keep-kube-proxy.md"
PROXY_CHOICE = (f"{KEEP_PROXY}. To replace it, hand over to the role follow with the options that kube-proxy has: see "
                "docs/follow.md")


class OwnerKind(TextEnum):
    """Who can write a set of rules. The first one that is present is the owner."""

    #: A running kube-proxy or Felix.
    PROGRAM = "program"
    #: The node has the follower, which repeats each module that reads the cluster. It may be stopped.
    FOLLOWER = "follower"
    #: The module has a last-applied configuration, which healing repeats.
    COLLECTION = "collection"
    NOBODY = "nobody"


class Owner(NamedTuple):
    """The owner of a module's rules."""

    kind: OwnerKind
    #: The processes of kube-proxy or Felix. With ``takeover``, they run although they are not the owner.
    programs: Sequence[OtherProgram] = ()

    @property
    def is_program(self) -> bool:
        """Whether the collection must leave the rules as they are."""
        return self.kind == OwnerKind.PROGRAM

    def describe(self, modules: Sequence[str]) -> str:
        """Return a sentence without its full stop which says that a program keeps the rules of these modules."""
        return f"{describe(self.programs)}, so the rules of {', '.join(modules)} are left to it"


def running_owners(node: NodeState, has_services: bool) -> list[OtherProgram]:
    """Return the processes of kube-proxy for the rules of Services, and those of Felix for all others."""
    return node.programs(PROXY_PROGRAMS if has_services else FELIX_PROGRAMS)


def owner_of(module: str, node: NodeState, state_dir: StateDir, takeover: bool) -> Owner:
    """Return who writes the rules of a module. ``takeover``: the user has said that a running program does not."""
    programs = running_owners(node, has_services=module == SERVICE_MODULE)
    if programs and not takeover:
        return Owner(OwnerKind.PROGRAM, programs)
    if is_followed_node(state_dir):
        return Owner(OwnerKind.FOLLOWER, programs)
    return Owner(OwnerKind.COLLECTION if state_dir.exists(APPLIED, f"{module}.json") else OwnerKind.NOBODY, programs)


def is_followed_node(state_dir: StateDir) -> bool:
    """Return whether the role ``follow`` is installed."""
    return state_dir.exists(FOLLOW, "configuration.json")

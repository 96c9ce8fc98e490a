# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides who writes the rules of a module on this node now.

Each way to the kernel asks here: the modules, healing, the follower, the repair of sets, and each rollback and removal.
Without ``takeover``, none of them changes the rules of a running kube-proxy or Felix, whenever it has started.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from ..netfilter.kernel.programs import FELIX_PROGRAMS, PROXY_PROGRAMS, OtherProgram, describe
from ..netfilter.nftables.own_table import OWN_LISTS
from ..state_dir import FOLLOW, StateDir
from ..text_enum import TextEnum

if TYPE_CHECKING:
    from ..node_state.state import NodeState

#: Returns the other programs that manage some rules. That reads all processes, so it is called only when needed.
ProgramSearch = Callable[[], Sequence[OtherProgram]]

SERVICE_MODULE = "kube_nat_chains"
#: What a user can do about a running kube-proxy.
KEEP_PROXY = "To keep it, leave out this module with node_kube_nat: false: see docs/guide/first-write.md"
PROXY_CHOICE = (f"{KEEP_PROXY}. To replace it, hand over to the role follow with the options that kube-proxy has: see "
                "docs/follow.md")


class OwnerKind(TextEnum):
    """Who can write a set of rules. The first one that is present is the owner."""

    #: A running kube-proxy or Felix. For a write, also another proxy that an interface or a table shows.
    PROGRAM = "program"
    #: The node has the follower, which repeats each module that reads the cluster. It may be stopped.
    FOLLOWER = "follower"
    #: The modules, and healing if they have a last-applied configuration.
    COLLECTION = "collection"


class Owner(NamedTuple):
    """The owner of a module's rules."""

    kind: OwnerKind
    find_programs: ProgramSearch

    @property
    def programs(self) -> Sequence[OtherProgram]:
        """The other programs. With ``takeover``, they are present although they are not the owner."""
        return self.find_programs()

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


def processes_of(module: str, node: NodeState) -> ProgramSearch:
    """Return the search for the processes that write the rules of a module."""
    return tuple if module in OWN_LISTS else partial(running_owners, node, module == SERVICE_MODULE)


def owner_of(find_programs: ProgramSearch, takeover: bool, state_dir: StateDir | None = None) -> Owner:
    """Return who writes some rules.

    ``find_programs``: :func:`processes_of`, or ``Dataplane.other_programs``, which also knows other proxies.
    ``takeover``: the user has said that these programs do not write. Without ``state_dir``, the follower counts as the
    collection.
    """
    programs = () if takeover else find_programs()
    if programs:
        return Owner(OwnerKind.PROGRAM, lambda: programs)
    is_followed = state_dir is not None and is_followed_node(state_dir)
    return Owner(OwnerKind.FOLLOWER if is_followed else OwnerKind.COLLECTION, find_programs)


def is_followed_node(state_dir: StateDir) -> bool:
    """Return whether the role ``follow`` is installed."""
    return state_dir.exists(FOLLOW, "configuration.json")

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options that all modules share, and what each module provides for its run."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple, Union

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import AUTO, CurrentRules
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.conntrack import FlowSelector
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import BACKENDS, Iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, DesiredState, Tables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.apply import PlannedChange
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.differences import summarize_differences
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.other_programs import OtherProgram
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.table_tool import KnownTables
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import DEFAULT_PATH
from ansible_collections.metal.nodenet.plugins.module_utils.trace.effects import EFFECTS
from ansible_collections.metal.nodenet.plugins.module_utils.trace.traffic import KnownAddresses

STATES = ("present", "absent", "rendered", "gathered")


def common_arguments() -> dict[str, dict[str, Any]]:
    """Return the part of the argument spec that all modules share; see :class:`RunOptions`."""
    return {
        "state": {"type": "str", "choices": list(STATES), "default": "present"},
        "families": {"type": "list", "elements": "str", "choices": list(FAMILIES)},
        "backend": {"type": "str", "choices": [AUTO, *BACKENDS], "default": AUTO},
        "lock_timeout": {"type": "int", "default": 10},
        "takeover": {"type": "bool", "default": False},
        "verify": {"type": "bool", "default": True},
        "diff_limit": {"type": "int", "default": 5000},
        "state_dir": {"type": "path", "default": DEFAULT_PATH},
        "remember": {"type": "bool", "default": False},
        "guard": {"type": "str"},
        "expect_plan": {"type": "str"},
        "refuse": {"type": "list", "elements": "str", "choices": list(EFFECTS), "default": []},
        "saves": {"type": "path"},
    }


#: Returns the current rules of the node.
ReadRules = Callable[[], Sequence[CurrentRules]]


class EarlierRuns(NamedTuple):
    """What earlier runs of a module have left on the node. A run inherits options from it, and from the rules."""

    #: The parameters of the last-applied configuration, without those that are not inherited.
    params: Mapping[str, Any] = {}
    #: The options that are not inherited, neither from these parameters nor from the rules.
    explicit: frozenset[str] = frozenset()


@dataclass(frozen=True)
class RunOptions:
    """The options that all modules share. The documentation fragment ``netfilter`` describes them."""

    state: str
    check_mode: bool
    families: Sequence[str] | None
    backend: str
    lock_timeout: int
    takeover: bool
    verify: bool
    diff_limit: int
    state_dir: str
    remember: bool
    guard: str | None
    expect_plan: str | None
    refuse: Sequence[str]
    saves: str | None

    @classmethod
    def from_params(cls, params: Mapping[str, Any], check_mode: bool) -> RunOptions:
        """Take the shared options from a module's parameters. Raises ``NetfilterError`` for invalid values."""
        check_numbers(params["lock_timeout"], params["diff_limit"])
        if params["saves"] and not (check_mode and params["state"] == "present"):
            raise NetfilterError("saves: saved rules can only be compared. Use check mode and state: present")
        values = {name: params[name] for name in common_arguments()}
        if params["saves"]:
            # A file has the rules of one backend.
            values["backend"] = AUTO
        return cls(check_mode=check_mode, **values)

    @property
    def is_audit(self) -> bool:
        """True if this run only compares. Other runs in check mode predict what a run that writes will do."""
        return self.check_mode and self.state == "present" and not (self.takeover or self.remember or self.saves)


def check_numbers(lock_timeout: int, diff_limit: int) -> None:
    """Raise ``NetfilterError`` if a number is out of range."""
    if lock_timeout < 1:
        raise NetfilterError(f"lock_timeout: {lock_timeout} seconds is too short. Use at least 1 second.")
    if diff_limit < 0:
        raise NetfilterError(f"diff_limit: {diff_limit} is negative. Use a number of lines, or 0 for no limit.")


class StateProvider(NamedTuple):
    """One module's rules: what they should be, and how they relate to other software and existing connections."""

    #: Return the desired state of a family. It depends on the iptables version; None for ``state: rendered``.
    desired: Callable[[str, Iptables | None], DesiredState]
    #: Return the absent state of a family, given its current tables.
    absent: Callable[[str, Tables], DesiredState]
    #: Find other software on this node that manages the same rules. The run refuses to write beside it.
    other_programs: Callable[[], Sequence[OtherProgram]]
    #: Warnings for the user. Calls of ``desired`` and ``absent`` may add some.
    warnings: Sequence[str]
    #: Select the flows that become stale when the current tables change to the desired state.
    stale_flows: Callable[[Tables, DesiredState], list[FlowSelector]] = lambda _current, _desired: []
    #: Return readable titles for removed chains (name to rules) whose names are hashes.
    titles: Callable[[Mapping[str, Sequence[str]]], dict[str, str]] = lambda _removals: {}
    #: The networks of pods, if they are known.
    pods: Sequence[str] = ()
    #: Return the service that the comment of a rule names; empty if it names none.
    service_of: Callable[[str], str] = lambda _rule: ""
    #: The addresses of the node, for rules that were saved on another machine.
    node_addresses: Sequence[str] = ()
    #: Summarise the differences by name.
    differences: Callable[[Sequence[PlannedChange]], dict[str, Any]] = partial(
        summarize_differences, titles=lambda _removals: {})
    #: Tables with rules for the same purpose. They are removed when the desired state is complete.
    replaces: TableProvider | None = None


class TableProvider(NamedTuple):
    """One module's table in nftables: what it should be, and how it relates to other software and connections."""

    table: str
    #: Return the desired state for a family, given the current one. It may differ between nodes with the same input.
    desired: Callable[[str, NftTable | None], NftTable]
    #: Return whether a chain may exist without rules although it is not in the desired state.
    may_stay: Callable[[str], bool]
    #: Return what a chain's name, an element's text or a rule belongs to; empty if that is unknown.
    owner_of: Callable[[str], str]
    #: Find other software on this node that manages the same table. The run refuses to write beside it.
    other_programs: Callable[[], Sequence[OtherProgram]]
    #: Warnings for the user. Calls of ``desired`` may add some.
    warnings: Sequence[str]
    #: Select the flows of a family that become stale when the current table changes to the desired one.
    stale_flows: Callable[[str, NftTable | None, NftTable | None], list[FlowSelector]] = (
        lambda _family, _current, _desired: [])
    #: iptables rules for the same purpose. They are removed when the desired state is complete.
    replaces: StateProvider | None = None
    #: Return what tables of a family tell about addresses.
    addresses: Callable[[str, Sequence[NftTable]], KnownAddresses] = lambda _family, _tables: KnownAddresses()


Provider = Union[StateProvider, TableProvider]


class Detection(NamedTuple):
    """A module's parameters, with values for options that the user did not set."""

    params: dict[str, Any]
    #: Value and source of each detected option. None if the run needs none.
    options: Mapping[str, Mapping[str, Any]] | None = None
    warnings: Sequence[str] = ()
    #: Why there is nothing to compare on this node; empty if there is.
    not_compared: str = ""
    #: The objects in the cluster file, if they were read.
    objects: Sequence[Any] | None = None
    #: Read the module's tables in nftables. The run calls it in the background while it reads the cluster.
    read_tables: Callable[[], KnownTables] | None = None
    #: The options that later runs must not inherit from this one, because a task or an object has set them. When
    #: that setting is removed, its value must disappear, too.
    explicit: Collection[str] = ()
    #: The options that a running program has told. They are inherited, even if they were explicit earlier.
    adopted: Collection[str] = ()


class ModuleDefinition(NamedTuple):
    """What a run of one module needs besides its parameters."""

    name: str
    #: The tables in which the module has chains.
    tables: tuple[str, ...]
    #: Return the states for the parameters. The second argument has the objects in the cluster file, if they were read.
    build: Callable[[dict[str, Any], Sequence[Any] | None], Provider]
    #: Return the absent state of a family. It tells which chains and sets the module owns.
    absent_state: Callable[[str], DesiredState]
    #: Return what the result depends on besides the parameters and the rules. None if results are not cached.
    facts: Callable[[dict[str, Any]], object] | None = None
    #: Detect the options that the user did not set, from the node's rules and the last-applied parameters.
    detect: Callable[[dict[str, Any], ReadRules, EarlierRuns], Detection] = lambda params, _rules, _last: Detection(
        params)
    #: Return False if these parameters only concern nftables, so that the node needs no iptables.
    needs_iptables: Callable[[Mapping[str, Any]], bool] = lambda _params: True

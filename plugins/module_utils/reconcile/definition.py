# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What each module provides for its run."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic, NamedTuple, TypeVar

from ..finding import Message
from ..netfilter.model import DesiredState
from ..netfilter.nftables.part import DesiredPart
from ..node_state.parts.host import earlier_runs_fact
from ..node_state.state import NodeState
from .context import RunContext
from .dataplane import Dataplane, DataplanePlan
from .newer import NewerVersion
from .states import ModuleOptions

#: The class with the options of one module.
Params_co = TypeVar("Params_co", bound=ModuleOptions, covariant=True)
#: Returns the options of the last run whose objects can still be read; none if there is no such run.
LastParams = Callable[[], Mapping[str, Any]]
#: Raises ``NetfilterError`` if a run must not carry out these plans.
PlanCheck = Callable[[Sequence[DataplanePlan]], None]


class EarlierRuns(NamedTuple):
    """What earlier runs of a module have left on the node. A run inherits options from it, and from the rules."""

    #: The parameters and the kept values of the last-applied configuration, without those that are not inherited.
    params: Mapping[str, Any] = {}
    #: The options that are not inherited, neither from these parameters nor from the rules.
    explicit: frozenset[str] = frozenset()
    #: The record of the entries, and all parameters of the last-applied configuration. Only modules with the option
    #: ``exclusive`` get them.
    record: Mapping[str, Any] = {}
    stored: Mapping[str, Any] = {}
    #: ``Detection.origins`` of the last run since the node has started.
    origins: Mapping[str, Any] = {}
    #: True if it is certain that nftables has not changed since a run with the last-applied configuration.
    has_applied_tables: bool = False

    @property
    def last_settings(self) -> Mapping[str, Any]:
        """The options that the entries had in the last run, also the detected ones. Empty if they are unknown."""
        recorded = self.record.get("params")
        return recorded if isinstance(recorded, dict) else self.stored

    def to_fact(self) -> tuple[Any, ...]:
        """Return what :func:`earlier_runs_on` reads."""
        return self.params, sorted(self.explicit), self.origins


@dataclass(frozen=True)
class Detection(Generic[Params_co]):
    """A module's parameters, with values for options that the user did not set."""

    params: Params_co
    #: The result ``detected``: value and source of each detected option. None if the run needs none.
    detected: Mapping[str, Mapping[str, Any]] | None = None
    warnings: Sequence[Message] = ()
    #: Why there is nothing to compare on this node; empty if there is.
    not_compared: Message = ""
    #: The objects in the cluster file, if they were read.
    objects: Sequence[Any] | None = None
    #: The module's table in nftables, if the run will need it. It is read while the cluster is read.
    table: str = ""
    #: The options that later runs must not inherit from this one, because a task or an object has set them. When
    #: that setting is removed, its value must disappear, too.
    explicit: Collection[str] = ()
    #: Why the run must not write: it would need the value of an option that is unknown. An audit still compares.
    unknown: str = ""
    #: The options of the run with their origins, as JSON. Later runs get them as ``EarlierRuns.origins``.
    origins: Mapping[str, Any] = field(default_factory=dict)
    #: Set if the node's rules are those of a version that may write more than we know.
    newer: NewerVersion | None = None
    #: Return the record of the entries that the node has after the run. None if the module has no entries.
    record: Callable[[], Mapping[str, Any]] | None = None
    #: Return the names of the entries before the run, and of those that it keeps or names.
    entry_names: Callable[[], tuple[Collection[str], Collection[str]]] | None = None
    #: True if a task for single entries changes one. That is a write for the guard, even if no rule changes.
    changes_entries: bool = False
    #: The options of the run that differ from those of the task, because it also writes the entries of other tasks.
    run_options: Mapping[str, Any] = field(default_factory=dict)
    #: False if the cluster has Nodes, and none of them is this host.
    is_node: bool = True


@dataclass(frozen=True)
class ModuleDefinition(Generic[Params_co]):
    """What a run of one module needs besides its parameters."""

    name: str
    options: type[Params_co]
    #: The tables in which the module has chains.
    tables: tuple[str, ...]
    #: Return the states for the parameters. The second argument has the objects in the cluster file, if they were read.
    build: Callable[[Params_co, Sequence[Any] | None, RunContext], Dataplane]
    #: Return the absent state of a family. It tells which chains and sets the module owns.
    absent_state: Callable[[str], DesiredState]
    #: Detect the options that the user did not set. The last argument has the objects, if the caller has read them.
    detect: Callable[[Params_co, RunContext, EarlierRuns, Sequence[Any] | None], Detection[Params_co]]
    #: Yield the kinds without which an audit has no verdict. The second argument has the kinds that were read.
    needed_kinds: Callable[[Detection[Params_co], set[str], RunContext], Iterable[str]] = lambda *_arguments: ()
    #: Return the absent state of a family in a shared nftables table. None if the module shares no table.
    absent_part: Callable[[str], DesiredPart] | None = None
    #: Without ``allow_empty``, the module refuses to write if a kind has no objects, even if the kind was read.
    refuses_empty: bool = False
    #: Its rules belong to Services and their endpoints, which change all the time.
    has_services: bool = False
    #: Return what the result depends on besides the parameters and the rules. None if results are not cached.
    facts: Callable[[Params_co, NodeState], object] | None = None
    #: Return the changes of a run's plans apart from endpoints. None if the module's rules have no endpoints.
    review: Callable[[Detection[Params_co], RunContext, Sequence[DataplanePlan]], dict[str, Any]] | None = None
    #: Return, as JSON, what the desired state of a plan has beyond parameters and objects: values that a run takes from
    #: the node's rules or from a running program. They are stored, because a flush or a reboot loses these sources.
    kept: Callable[[Params_co, DataplanePlan], dict[str, Any]] = lambda _params, _plan: {}
    #: Return old and new value of the options that the node itself shows to change, given parameters and plans.
    observed_changes: Callable[[Params_co, NodeState, Sequence[DataplanePlan]],
                               dict[str, tuple[Any, Any]]] = lambda _params, _node, _plans: {}
    #: Return the check that stops a task whose input is incomplete or misspelled; None if it needs none. The second
    #: argument has the objects in the cluster file. Audits, previews and the node agent make no such check.
    input_check: Callable[[Params_co, Sequence[Any] | None, RunContext, LastParams], PlanCheck | None] | None = None


class Task(NamedTuple):
    """What a run starts with, before its options are detected."""

    module: ModuleDefinition[Any]
    options: ModuleOptions
    earlier: EarlierRuns


def earlier_runs_on(module: str, node: NodeState) -> EarlierRuns:
    """Return what an audit or a preview has noted in the node state about the earlier runs of a module."""
    # An archive of an older release has no origins.
    inherited, explicit, *origins = node.facts.get(earlier_runs_fact(module), ({}, ()))
    return EarlierRuns(inherited, frozenset(explicit), origins=origins[0] if origins else {})

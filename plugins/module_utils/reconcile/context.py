# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What one run works with: the node state, and the parts of it that the run's options select."""

from __future__ import annotations

import copy
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from ..announcements.giving_way import GivingWay
from ..finding import Message
from ..netfilter.backend_names import AUTO
from ..netfilter.errors import BackendError, NetfilterError
from ..netfilter.kernel.backend import CurrentRules, IptablesTools, other_backend_warnings
from ..netfilter.kernel.conntrack import FlowSelector
from ..netfilter.kernel.nft import has_rules
from ..netfilter.model import IPV4
from ..netfilter.nftables.model import NFT_FAMILIES
from ..node_state.from_kernel import KernelState
from ..node_state.state import NodeState
from .newer import NewerVersion
from .states import RunOptions
from .timings import PhaseTimer

if TYPE_CHECKING:
    from .dataplane import Dataplane, DataplanePlan, RunPlan
    from .definition import Task
    from .result import RunResult

#: Table and name of a chain in which kube-proxy always has rules.
_PROXY_CHAIN = ("nat", "KUBE-SERVICES")


class WriteNeeded(Exception):
    """A run has stopped before its first change, because ``RunContext.may_write`` is false."""


class RunContext:
    """One run of one module. Methods raise ``NetfilterError`` if the node cannot be read."""

    def __init__(self, options: RunOptions, tables: Sequence[str], node: NodeState | None = None,
                 allow_both: bool = False, applied_backends: Mapping[str, str] | None = None) -> None:
        """``tables``: the iptables tables of the module. ``node``: by default, the state that the options name.

        ``allow_both``: the backend that the options do not name may have chains of Kubernetes or Calico, too.
        ``applied_backends``: for the node agent, the backend of each family in the last-applied configuration. Nobody
        is there to resolve a conflict, so it keeps writing to that backend, whatever the other one has.
        """
        options.check_run()
        if options.saves and not allow_both:
            # A file has the rules of one backend.
            options = replace(options, backend=AUTO)
        self.allow_both = allow_both or options.state != "present"
        self.options, self.tables, self.applied_backends = options, tables, applied_backends
        self.node = node or _node_state(options)
        self.timer = PhaseTimer()
        #: Whether check mode computes the effects of a plan on traffic, which takes longer than the plan itself.
        self.with_traffic = True
        #: False lets a real run raise ``WriteNeeded`` instead of changing the node.
        self.may_write = True
        #: Writes the runtime files of a run that may not write, once it is known to change no option either.
        self.after_look: Callable[[], None] = lambda: None
        #: Whether the plan has repairs that affect no packet. To an audit they are no drift, so it only warns.
        self.with_repairs = True
        #: True in an audit, which need not have the input that the write had.
        self.only_compares = False
        #: True if a review plans the last run again. That plan has what was inside the cluster then.
        self.repeats_last_run = False
        #: Whether stale flows are also read before rules are written. Without that, the new rules are in force earlier,
        #: but a node whose flows cannot be read fails only afterwards.
        self.counts_flows_first = True
        #: Selectors whose flows the previous run has deleted. Nobody may have changed the rules since.
        self.cleaned_flows: Sequence[FlowSelector] = ()
        #: Selects the flows to which all plans together give another source. A module's ``build`` sets it.
        self.source_flows: Callable[[Sequence[DataplanePlan]], list[FlowSelector]] = lambda _plans: []
        #: The module whose translations are noted for the case of a flush; usually empty. Its ``build`` sets it.
        self.translating_module = ""
        #: Raises ``NetfilterError`` if a plan with changes must not be written. It is also called in check mode.
        self.check_harm: Callable[[RunPlan, RunContext], None] = lambda _plan, _context: None
        #: The module's part in the collection's own table, beside its main dataplane. A module's ``build`` can set it.
        self.companion: Dataplane | None = None
        self.companion_plans: Sequence[DataplanePlan] = ()
        #: All plans of the run, for ``check_harm``.
        self.plans: Sequence[DataplanePlan] = ()
        #: What a user can do if Felix manages the rules. A module's ``build`` can set it.
        self.advice_beside_owner = ""
        #: Whether the node does not begin to announce an address for which another machine answers. A task asks that
        #: before its write, and the follower has just seen the pod arrive.
        self.giving_way = GivingWay.NEVER if applied_backends is None else GivingWay.BEFORE_PLAN
        #: The addresses that an audit expects for some selectors of pods.
        self.checked_pods: Mapping[str, Sequence[str]] = {}
        #: True in a preview, in which the objects say where the pods are.
        self.has_proposed_pods = False
        #: Returns the result of a run that has succeeded. A module's ``build`` can set it.
        self.finish: Callable[[RunResult], RunResult] = lambda result: result
        #: The networks that have pods according to the input. A module's ``build`` can set them.
        self.pod_networks: Sequence[str] = ()
        #: All warnings of the run, also after it has failed. Those of detection and dataplane are added at its end.
        self.warnings: list[Message] = []
        #: See ``Detection.newer``.
        self.newer: NewerVersion | None = None
        #: Set by ``detect_options``, so that a check can repeat the run with other input.
        self.task: Task | None = None
        #: A module's ``detect`` describes here a name in the task that matches nothing, and that costs a working rule.
        self.misspelled_name = ""
        #: True in a role, whose verdict knows what the run does on all hosts.
        self.has_verdict = False
        #: The entries that a role has written, and that a user's task removes without naming them.
        self.taken_from_role: Collection[str] = ()
        #: If a role asks for it, ``detect`` puts here what the node tells new nodes about kube-proxy's options.
        self.offer: dict[str, Any] = {}
        #: The fields of the result about the harms of the plan.
        self.reviewed: dict[str, Any] = {}
        self._rules: list[CurrentRules] | None = None

    def with_options(self, changes: Mapping[str, Any]) -> RunContext:
        """Return a context of the same run with other options. It shares node state, timer and warnings."""
        if not changes:
            return self
        context = copy.copy(self)
        context.options, context._rules = replace(self.options, **changes), None
        return context

    def warn_instead_of_refusing(self) -> Callable[[str], None] | None:
        """Return ``warn`` for ``Nft.run``. The node agent restores rules in any case: nobody is there to help."""
        return None if self.applied_backends is None else self.warnings.append

    def families(self, absent: bool = False) -> list[str]:
        """Return the address families. Rules of a family that has been disabled can still be removed and gathered."""
        return list(dict.fromkeys(self.options.families_on(self.node, absent or self.options.state != "present")))

    def tools(self) -> list[IptablesTools]:
        """Return the iptables tools of each family. Only those of IPv6 may be missing."""
        found = self._tools(self.families(), needed=True)
        for family, by_backend, _default in found:
            # The saved file of a backend without rules is empty.
            if self.options.backend not in (AUTO, *by_backend) and not self.options.saves:
                raise BackendError(f"{family}: this node does not have the iptables backend {self.options.backend}, "
                                   f"only {', '.join(by_backend)}")
        return found

    def rules(self) -> list[CurrentRules]:
        """Return the iptables rules of each family, in the backend that the run uses."""
        if self._rules is None:
            self._rules = [one for tools in self.tools() for one in self._select_rules(tools)]
        return self._rules

    def _select_rules(self, tools: IptablesTools) -> list[CurrentRules]:
        applied = (self.applied_backends or {}).get(tools.family, "")
        is_fixed = applied in tools.by_backend
        backend = applied if is_fixed else self.options.backend
        backend = backend if backend in tools.by_backend else AUTO
        rules = self.node.rules(tools.family, backend, self.tables, self.allow_both or is_fixed)
        if not self.allow_both:
            self.warnings += other_backend_warnings(rules[0].tool, self.node.dumps(tools.family, backend))
        return rules

    def rules_to_remove(self) -> list[CurrentRules]:
        """Return the rules of both backends for a run in another dataplane. The node needs no iptables for that."""
        return [one for tools in self._tools(self.families(absent=True), needed=False)
                for one in self.node.rules(tools.family, AUTO, (), allow_both=True)]

    def read_ahead(self, table: str = "") -> None:
        """Start to read the iptables rules, or an nftables table, in the background. That takes long on a large node.

        An error is raised when the part is used.
        """
        families = self.families()

        def read(group: Sequence[str]) -> None:
            with suppress(NetfilterError), self.timer.phase("read"):
                for family in group:
                    self.node.table(family, table) if table else self.node.dumps(family, self.options.backend)

        if self.node.is_live:
            # The thread must not add a key while the result is printed.
            self.timer.timings.setdefault("read", 0.0)
            # nft is slower than iptables-save, so its families do not wait for each other.
            for group in [[family] for family in families] if table else [families]:
                threading.Thread(target=read, args=(group,)).start()

    def _tools(self, families: Sequence[str], needed: bool) -> list[IptablesTools]:
        found = []
        for family in families:
            try:
                found.append(self.node.tools(family))
            except BackendError as error:
                if not needed and error.missing and not (
                        self.node.is_live and has_rules(NFT_FAMILIES[family], *_PROXY_CHAIN)):
                    continue
                if self.options.families or family == IPV4 or not error.missing:
                    raise
                # kube-proxy does the same: without ip6tables, it serves IPv4 only.
                self.warnings.append(f"{error}. IPv6 is skipped on this node.")
        return found


def _node_state(options: RunOptions) -> NodeState:
    if options.state == "rendered":
        return NodeState()
    if options.saves:
        # A run on a node loads no reader of saved files.
        from ..node_state.from_files import SavedState

        return SavedState(options.saves)
    return KernelState(options.lock_timeout, options.is_audit)

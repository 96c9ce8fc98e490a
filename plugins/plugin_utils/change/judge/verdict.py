# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says once for all hosts whether a change has a loss, has none, or may have one, and what is refused.

The detectors find the harms of all hosts, and the gate rules on each (``module_utils/harms``). One refused harm stops
all hosts. A floating IP that another host takes over is no harm, and neither is an entry that had no effect before.

Plans, previews, ``apply``, the roles and JUnit only read the result. It uses no text of a report.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from ....module_utils.expectations.results import NodePaths
from ....module_utils.harms.accepted_names import accept_option, without_codes
from ....module_utils.harms.gate import decide
from ....module_utils.harms.harm import Harm, Risk, Ruling
from ...common.expected.missing_names import MissingName, missing_names, with_missing_names
from ...common.expected.outcomes import ExpectationResult, judge_expectations
from . import detectors
from .announcements import address_conflicts
from .attribution import causes_by_host
from .entry_effects import MissingEffect, missing_effects
from .evidence import HostEvidence
from .floating_ips import FleetFloatingIP, fleet_floating_ips
from .missing_services import Witness
from .remarks import Remarks
from .ways import escaped_ways, without_busy_entries


@dataclass(frozen=True)
class Verdict:
    """The harms of a change on all hosts."""

    harms: Sequence[Harm] = ()
    floating_ips: Sequence[FleetFloatingIP] = ()
    #: The floating IPs that leave a host without a loss, because another one delivers their connections.
    taken_over: frozenset[str] = frozenset()
    has_failed_hosts: bool = False
    #: These three are those of the gate's ``Decision``.
    exact_names: Sequence[str] = ()
    unused: Mapping[str, list[str]] = field(default_factory=dict)
    used_names: Mapping[str, Sequence[str]] = field(default_factory=dict)
    expectations: Sequence[ExpectationResult] = ()
    #: The pools, floating IPs and blocked ranges that are without effect or unknown. Only a lost effect is a harm.
    missing_effects: Sequence[MissingEffect] = ()
    #: The missing Services of each host that are shown to be deleted.
    deleted: Mapping[str, Collection[str]] = field(default_factory=dict)

    @property
    def risk(self) -> Risk:
        """The answer for the whole change, whatever is accepted."""
        risks = {harm.risk for harm in self.harms}
        if Risk.LOSS in risks:
            return Risk.LOSS
        return Risk.UNKNOWN if Risk.UNKNOWN in risks or self.has_failed_hosts else Risk.NO_LOSS

    @property
    def refused(self) -> list[Harm]:
        """The harms that stop a run."""
        return [harm for harm in self.harms if harm.ruling == Ruling.REFUSED]

    def accept_option(self, is_pinned: bool = False) -> str:
        """Return the arguments that accept what is refused and can be accepted; empty if there is no such harm.

        A pin limits each name to the losses of its plan, so the names need no codes.
        """
        names = self.accepting_names(is_bare=is_pinned)
        return accept_option(names) if names else ""

    def accepting_names(self, is_bare: bool) -> list[str]:
        """Return the names in these arguments. ``is_bare``: without the codes, where a subject is enough."""
        if not any(harm.subject and harm.is_shown for harm in self.refused):
            return []
        return without_codes(self.exact_names, {harm.subject for harm in self.harms} if is_bare else set())

    def harms_of(self, subjects: Iterable[str], hosts: Collection[str]) -> list[Harm]:
        """Return the harms of some subjects that concern some of the hosts."""
        return [harm for subject in subjects for harm in self._by_subject.get(subject, ())
                if not set(harm.hosts).isdisjoint(hosts)]

    @cached_property
    def _by_subject(self) -> dict[str, list[Harm]]:
        by_subject = defaultdict(list)
        for harm in self.harms:
            by_subject[harm.subject].append(harm)
        return by_subject


def judge(hosts: Mapping[str, HostEvidence], failed: Collection[str] = (), remarks: Remarks | None = None,
          taken_over: Collection[str] = (), other_paths: Mapping[str, NodePaths] | None = None,
          witnesses: Callable[[], Collection[Witness]] = tuple, has_all_pods: bool = False) -> Verdict:
    """Return the verdict. ``failed``: the hosts without evidence. ``remarks``: those of a preview.

    ``taken_over`` and ``other_paths``: those of an earlier verdict about all hosts, if these are only some of them.
    ``witnesses``: returns those of all hosts that the command has read. ``has_all_pods``: see ``missing_names``.
    """
    floating_ips = fleet_floating_ips(hosts, failed)
    moved = frozenset([*taken_over, *(floating.address for floating in floating_ips if floating.is_taken_over)])
    expectations, unnamed = _expectations(hosts, other_paths or {}, moved, has_all_pods)
    causes = causes_by_host(hosts, witnesses, is_preview=remarks is not None)
    harms = [*(harm._replace(hosts=(host,)) for host, evidence in hosts.items()
               for harm in detectors.of_host(evidence, moved, causes[host])),
             *detectors.of_expectations(expectations), *address_conflicts(hosts),
             *(harm for floating in floating_ips for harm in detectors.of_floating_ip(floating, causes)),
             *_of_remarks(remarks or {}, hosts)]
    harms = [*without_busy_entries(detectors.without_remapped(harms, floating_ips), hosts), *escaped_ways(hosts)]
    missing = missing_effects(hosts, floating_ips)
    harms += [*detectors.of_lost_effects(missing, harms, causes), *detectors.of_pooled_addresses(hosts),
              *detectors.of_missing_names(unnamed, expectations)]
    decision = decide(harms, {host: evidence.gated for host, evidence in hosts.items()})
    return Verdict(decision.harms, floating_ips, moved, bool(failed), decision.exact_names, decision.unused,
                   decision.used_names, expectations, missing, {host: causes[host].deleted for host in hosts})


def _of_remarks(remarks: Remarks, hosts: Collection[str]) -> list[Harm]:
    return [harm for remark, its_hosts in remarks.items()
            for harm in detectors.of_remark(remark, tuple(host for host in its_hosts or hosts if host in hosts))]


def _expectations(hosts: Mapping[str, HostEvidence], other_paths: Mapping[str, NodePaths], moved: Collection[str],
                  has_all_pods: bool) -> tuple[list[ExpectationResult], list[MissingName]]:
    paths = {**other_paths, **{host: evidence.paths for host, evidence in hosts.items() if evidence.paths}}
    missing = [name._replace(hosts=own) for name in missing_names(paths, has_all_pods and paths.keys() >= hosts.keys())
               if (own := tuple(host for host in name.hosts if host in hosts))]
    results = [result for result in judge_expectations(paths, moved) if result.host in hosts]
    return with_missing_names(results, missing), missing

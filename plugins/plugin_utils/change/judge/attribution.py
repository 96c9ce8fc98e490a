# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the losses of one host their causes.

The node's search finds the step in which a connection is lost: drift, the cluster or the edit; see
``review/patches.py``. A loss belongs to the edit unless something shows another cause, so less evidence never lets
more through. A run without edits needs no search.

An export can be partial. So a Service that it lacks is the cluster's change only if ``missing_services.py`` shows that
it is deleted, and a floating IP only if its pod is shown to be gone. Pools are edits also in an export.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from functools import cached_property
from ipaddress import ip_network
from itertools import product

from ....module_utils.felix.effects.records import EffectKind
from ....module_utils.harms.cause import Cause, worst
from ....module_utils.harms.connections import Change
from ....module_utils.reconcile.outlook_fields import (
    BLOCKED_RANGES,
    DRIFT,
    EGRESS_ENTRIES,
    FLOATING_IPS,
    INSIDE,
    OBJECTS,
    OPTION,
    POOLS,
    STATE,
    PatchCause,
)
from ....module_utils.trace.compare.kinds import Failure, FrontendChange, PodPlace
from ....module_utils.trace.compare.traffic import NO_ENDPOINTS
from ....module_utils.trace.model.describe import LOCALHOST
from ...common.variables.settings import KUBE_PROXY
from .entry_effects import EffectCause, MissingEffect
from .evidence import HostEvidence
from .missing_services import MissingServices, Witness, deletion_key

_FLOATING_IP, _MODE = "floating_ip", "mode"


class HostCauses:
    """The causes on one host."""

    def __init__(self, evidence: HostEvidence, deleted: Collection[str], is_preview: bool) -> None:
        """``deleted``: the missing Services that are shown to be deleted. In a preview, the manifests show that."""
        self._edits, self._outlook, self.deleted = evidence.edits, evidence.outlook, deleted
        self._is_preview = is_preview

    def of_change(self, change: Change) -> Cause | None:
        """Return the cause of lost connections. If they have several, a refused one counts."""
        if change.failure == Failure.DISPLACED:
            return Cause.CLAIM
        edits = self._edits
        if self.only_removes:
            return self._of_removal(change)
        if change.failure == Failure.OTHER_SOURCE and not edits.removing:
            # Neither an export nor a repair takes an entry from its list.
            return Cause.EDIT
        patches = [edits.of_all_rows] if edits.of_all_rows else edits.rows.get(change.key)
        if _is_only_on_localhost(change) and (edits.lacks_localnet or _MODE in edits.options):
            return Cause.IN_USE if change.key in (edits.used or ()) else None
        return worst([self._of_patch(change, patch) for patch in patches]) if patches else self._without_search(change)

    def of_floating_ip(self, address: str, is_before_edit: bool = False) -> Cause:
        """Return why a floating IP leaves its pod on this host. ``is_before_edit``: the search has shown that."""
        if self.only_removes:
            return Cause.REMOVAL
        outlook, edits = self._outlook, self._edits
        pod = outlook.before.get(FLOATING_IPS, {}).get(address) if outlook else None
        if not (outlook and pod):
            return Cause.EDIT
        if address in outlook.released or outlook.pods.get(pod) == PodPlace.ABSENT:
            return Cause.CLUSTER
        # An input that has the Pod at this address is not partial.
        is_shown = self._is_preview or (_FLOATING_IP in edits.with_same_lists and pod in edits.exported_pods)
        return Cause.CLUSTER if is_shown and (is_before_edit or not edits.options) else Cause.EDIT

    def of_lost_effect(self, finding: MissingEffect) -> Cause:
        """Return why an entry that stays loses its effect."""
        if finding.cause == EffectCause.MAPPING_LACKS:
            return self.of_floating_ip(finding.effect.entry)
        if self.only_removes:
            return Cause.REMOVAL
        # A pod can restart at an address that an earlier entry has.
        is_of_pods = finding.effect.kind == EffectKind.EGRESS and finding.cause == EffectCause.OWN_RULES
        return Cause.CLUSTER if is_of_pods and self._has_same_entries else Cause.EDIT

    def blocked_pools(self) -> Iterator[tuple[str, str]]:
        """Yield each range of a node's first rules that would block its future pods, with their pool."""
        outlook, edits = self._outlook, self._edits
        if not outlook or any(outlook.before.values()) or "service_loop_block" not in edits.with_edited_lists:
            return
        pools = [pool for pool, is_masqueraded in outlook.after.get(POOLS, {}).items()
                 if is_masqueraded and pool not in edits.balancer_pools]
        for blocked, pool in product(outlook.after.get(BLOCKED_RANGES, ()), pools):
            if ip_network(blocked, strict=False).overlaps(ip_network(pool, strict=False)):
                yield blocked, pool

    def of_gap(self) -> Cause | None:
        """Return the worst cause that a loss could have which the comparison has not found."""
        edits = self._edits
        if self.only_removes:
            return Cause.REMOVAL
        if edits.changing and (self._has_edits or {*edits.with_edited_lists}.intersection(edits.changing)):
            return Cause.EDIT
        if KUBE_PROXY not in edits.changing or self._has_all_services:
            return None
        is_complete = edits.knows_old_services and all(name in self.deleted for name in edits.missing)
        return None if is_complete else Cause.MISSING_SERVICE

    @property
    def only_removes(self) -> bool:
        """Whether each module that changes rules has ``state: absent``."""
        return bool(self._edits.changing) and self._edits.changing == self._edits.removing

    @property
    def _has_all_services(self) -> bool:
        return self._is_preview or self._edits.is_followed

    @cached_property
    def _has_edits(self) -> bool:
        """Whether anything changes besides Services, Nodes and floating IPs."""
        if self._edits.options:
            return True
        if self._outlook is None:
            return any(module != KUBE_PROXY for module in self._edits.changing)
        return any(True for kind in (POOLS, BLOCKED_RANGES, EGRESS_ENTRIES) for _change in self._outlook.changes(kind))

    @property
    def _has_same_entries(self) -> bool:
        """Whether the run is shown to edit no option, and no list besides that of Services."""
        return not self._has_edits and {*self._edits.changing} <= {KUBE_PROXY, *self._edits.with_same_lists}

    def _of_removal(self, change: Change) -> Cause:
        is_refused = self._edits.is_removal and change.service and self._edits.is_used(change.key)
        return Cause.IN_USE if is_refused else Cause.REMOVAL

    def _of_patch(self, change: Change, patch: PatchCause) -> Cause:
        if patch.kind in (STATE, OPTION):
            return Cause.REMOVAL if patch.kind == STATE else Cause.EDIT
        if patch.module == KUBE_PROXY and change.service:
            return self._of_service(change, patch.kind == OBJECTS)
        if patch.kind == DRIFT:
            return Cause.REPAIR
        if patch.kind == INSIDE:
            return Cause.CLUSTER
        if patch.module == _FLOATING_IP:
            return self.of_floating_ip(change.floating_ip, patch.kind == OBJECTS)
        return Cause.EDIT

    def _without_search(self, change: Change) -> Cause:
        if not change.service:
            return self.of_floating_ip(change.floating_ip)
        # No option takes the endpoints from a Service, or the Service from the input.
        is_certain = change.service_name in self._edits.missing or change.reason == NO_ENDPOINTS
        return self._of_service(change) if is_certain or not (self._has_edits or change.entries) else Cause.EDIT

    def _of_service(self, change: Change, is_before_edit: bool = False) -> Cause:
        edits, name = self._edits, change.service_name
        if self._has_all_services or name in self.deleted:
            return Cause.CLUSTER
        if (KUBE_PROXY in edits.with_edited_lists and not is_before_edit) or change.key in edits.unexplained:
            return Cause.EDIT
        may_be_missing = not edits.has_compared_services and change.frontend == FrontendChange.REMOVED
        return Cause.MISSING_SERVICE if name in edits.missing or may_be_missing else Cause.CLUSTER


def causes_by_host(hosts: Mapping[str, HostEvidence], witnesses: Callable[[], Collection[Witness]],
                   is_preview: bool) -> dict[str, HostCauses]:
    """Return the causes on all hosts. ``witnesses`` is called only if a Service is missing."""
    services = MissingServices(witnesses() if any(evidence.edits.missing for evidence in hosts.values()) else ())
    causes = {}
    for host, evidence in hosts.items():
        planned = evidence.shown.keys if evidence.shown else ()
        deleted = {name for name in evidence.edits.missing if deletion_key(name) in planned}
        causes[host] = HostCauses(evidence, deleted | services.deleted(evidence.edits), is_preview)
    return causes


def _is_only_on_localhost(change: Change) -> bool:
    return bool(change.service) and {*change.addresses, *change.node_addresses} == {LOCALHOST}

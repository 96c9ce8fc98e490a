# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares what happens to the source of a pod's request with what its IPPool asks for."""

from __future__ import annotations

from collections.abc import Sequence

from ...trace.model.packets import Branch, Step
from ...trace.model.ranges import only_interface
from ..cause import Cause, Status
from ..family_view import FamilyView
from ..masquerading import (
    KEPT_TEXT,
    MASQUERADE_MISSING,
    POD_ADDRESS_KEPT,
    POD_MASQUERADED,
    POD_OUTSIDE_POOLS,
    exempting_step,
    masquerading_step,
)
from .cni import PodPool, pool_with

_CALICO_CHAIN = "cali-nat-outgoing"


def calico_source_cause(view: FamilyView, pools: Sequence[PodPool], branch: Branch, outcome: Status) -> Cause | None:
    """Return the result of ``Cni.source_cause``."""
    source = branch.with_original_source().packets.source[0]
    pool = pool_with(pools, source)
    if branch.new_source:
        step = masquerading_step(branch)
        if not pool or not step or not _is_calicos(step):
            return None
        return Cause(POD_MASQUERADED, "requests that leave the cluster are masqueraded, as natOutgoing of IPPool "
                     f"{pool.name} asks,", step, "by", Status.WORKS)
    # The IPPools may be left over from an earlier CNI, or Calico's rules were not saved.
    is_calicos_pod = (only_interface(branch.packets.in_interface) or "").startswith("cali")
    if not has_calico_chains(view) and not (is_calicos_pod and view.state.all_tables()):
        return None
    if pool:
        return _in_pool(view, pools, branch, pool, outcome)
    if outcome == Status.UNKNOWN and any(other.nat_outgoing for other in pools):
        return _outside_pools(view, view.rules.address_text(source))
    return None


def has_calico_chains(view: FamilyView) -> bool:
    """Return whether Felix has written rules on the node."""
    return any(chain in model.chains for model in view.rules.models.values()
               for chain in ("cali-FORWARD", "filter-cali-FORWARD"))


def _in_pool(view: FamilyView, pools: Sequence[PodPool], branch: Branch, pool: PodPool, outcome: Status) -> Cause:
    title = f"IPPool {pool.name} ({pool.network})"
    if not pool.nat_outgoing:
        return Cause(POD_ADDRESS_KEPT, f"{KEPT_TEXT}, because {title} has no natOutgoing", outcome=outcome)
    if other := pool_with(pools, branch.packets.destination[0]):
        return Cause(POD_ADDRESS_KEPT, f"{KEPT_TEXT}, because the destination is in IPPool {other.name}",
                     outcome=outcome)
    text = f"{KEPT_TEXT}, although {title} has natOutgoing"
    step = next((step for step in reversed(branch.all_steps()) if _is_calicos(step) and step.mismatch), None)
    if step is None:
        tables = [table for table, model in view.rules.models.items() if "filter-cali-FORWARD" in model.chains]
        exempting = exempting_step(branch, tables)
        return Cause(MASQUERADE_MISSING, f"{text}. They do not reach a rule in Calico's chain "
                     f"{'nat-' if tables else ''}{_CALICO_CHAIN}", exempting, "because of",
                     fix="Delete or restrict the rule" if exempting else "")
    name = next((word.lstrip("@") for word in step.mismatch.split() if word.endswith("masq-ipam-pools")), "")
    if name:
        return Cause(MASQUERADE_MISSING, f"{text}. The set {name} lacks its network", step)
    if "-pools" in step.mismatch:
        return Cause(MASQUERADE_MISSING, f"{text}. A set of Calico has the destination", step)
    # Felix can leave the decision to eBPF, and exclude interfaces and hosts.
    return Cause(POD_ADDRESS_KEPT, f"pods of {title} are masqueraded only if they match `{step.mismatch}`", step, "in",
                 Status.UNKNOWN)


def _outside_pools(view: FamilyView, address: str) -> Cause:
    names = [f"{pod.title} " for pod in view.workloads.pods
             if address in pod.addresses and not pod.is_host_network]
    return Cause(POD_OUTSIDE_POOLS, f"the pod {names[0] if names else ''}with the address {address} is in no IPPool, "
                 "so it is not masqueraded")


def _is_calicos(step: Step) -> bool:
    return step.chain.endswith(_CALICO_CHAIN)

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which ipsets a run creates again, because the ipset in calico/node cannot read their revision.

A set does not tell who has created it. One that may belong to Felix stays as it is: its own ipset can read it.
"""

from __future__ import annotations

from functools import partial

from ..netfilter.kernel.set_revisions import unportable_revision
from ..node_state.from_kernel import KernelState
from ..node_state.state import NodeState
from ..reconcile.iptables.change import FamilyState
from ..reconcile.owner import Owner, ProgramSearch, owner_of, running_owners
from ..reconcile.set_repair import SetOrigin
from . import names
from .detect.rules_on_node import in_nftables
from .options import CalicoOptions
from .versions import panics_on_unreadable_sets


def sets_to_repair(options: CalicoOptions, node: NodeState, with_repairs: bool, warnings: list[str],
                   state: FamilyState) -> dict[str, int]:
    """Return the revision of each set to create again. Raises ``NetfilterError``."""
    # Saved files, archives and the assumed state of a preview have no revisions.
    if not isinstance(node, KernelState):
        return {}
    revisions = {desired.name: revision for desired in state.desired.sets
                 if desired.name in state.sets and (revision := unportable_revision(desired.name))}
    if not revisions:
        return {}
    may_repair, advice = _decision(options, owner_of(_felix_on(node), options.takeover),
                                   state.current.dump.has_chain(names.FELIX_CHAINS))
    if may_repair and not with_repairs:
        may_repair, advice = False, "The next run that writes the set replaces it. Do that before Felix starts"
    if advice:
        warnings += [f"set {name} has revision {revision}, which ipset 7.11 in calico/node cannot read. {advice}"
                     for name, revision in revisions.items()]
    return revisions if may_repair else {}


def set_origin(node: NodeState, _family: str) -> SetOrigin:
    """Return who has created the sets in the table of nftables. A Felix that cannot list them writes no chains."""
    return SetOrigin("Felix", _felix_on(node), not in_nftables(node).of_felix)


def _felix_on(node: NodeState) -> ProgramSearch:
    return partial(running_owners, node, has_services=False)


def _decision(options: CalicoOptions, owner: Owner, has_felix_chains: bool) -> tuple[bool, str]:
    """Return whether sets may be replaced, and what to tell the user; empty if nothing is wrong."""
    # A running Felix may have created the set, whoever owns the rules.
    if owner.programs:
        # A Felix that cannot list its sets writes no chains.
        return False, "" if has_felix_chains else "If Felix keeps restarting, stop it and run this task again"
    if options.takeover or not has_felix_chains:
        return True, "It is replaced with a set of an older revision"
    if panics_on_unreadable_sets(options.calico_version):
        return False, "Unless Felix has created it, set takeover: true to replace it before Felix starts"
    return False, ""

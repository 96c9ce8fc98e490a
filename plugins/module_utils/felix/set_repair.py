# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which ipsets a run creates again, because the ipset in calico/node cannot read their revision.

A set does not tell who has created it. One that may belong to Felix stays as it is: its own ipset can read it.
"""

from __future__ import annotations

from ..netfilter.kernel.programs import FELIX_PROGRAMS
from ..netfilter.kernel.set_revisions import unportable_revision
from ..node_state.from_kernel import KernelState
from ..node_state.state import NodeState
from ..reconcile.iptables.change import FamilyState
from . import names
from .options import CalicoOptions
from .versions import panics_on_unreadable_sets


def sets_to_repair(options: CalicoOptions, node: NodeState, warnings: list[str], state: FamilyState) -> dict[str, int]:
    """Return the revision of each set to create again. Raises ``NetfilterError``."""
    # Saved files, archives and the assumed state of a preview have no revisions.
    if not isinstance(node, KernelState):
        return {}
    revisions = {desired.name: revision for desired in state.desired.sets
                 if desired.name in state.sets and (revision := unportable_revision(desired.name))}
    if not revisions:
        return {}
    has_felix_chains = state.current.dump.has_chain(names.FELIX_CHAINS)
    is_running = bool(node.programs(FELIX_PROGRAMS))
    problems = [f"set {name} has revision {revision}, which ipset 7.11 in calico/node cannot read"
                for name, revision in revisions.items()]
    if not is_running and (options.takeover or not has_felix_chains):
        warnings += [f"{problem}. It is replaced with a set of an older revision" for problem in problems]
        return revisions
    if is_running and not has_felix_chains:
        warnings += [f"{problem}. If Felix keeps restarting, stop it and run this task again" for problem in problems]
    elif not is_running and panics_on_unreadable_sets(options.calico_version):
        warnings += [f"{problem}. Unless Felix has created it, set takeover: true to replace it before Felix starts"
                     for problem in problems]
    return {}

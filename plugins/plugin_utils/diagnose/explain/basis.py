# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the problem of a predicted path is a cause. That needs evidence at the place of the loss."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils.diagnosis.cause import NOT_DIAGNOSED, UNCERTAIN, Cause, Status
from ....module_utils.diagnosis.check import CHECK_FAILED
from ....module_utils.diagnosis.checks.address_conflicts import ADDRESS_CONFLICT
from ....module_utils.diagnosis.checks.host_ports import OLD_HOST_PORT
from ....module_utils.diagnosis.checks.listeners import NOT_LISTENING
from ....module_utils.diagnosis.checks.load_balancers import NOT_ANNOUNCED
from ....module_utils.diagnosis.checks.pod_links import HAIRPIN_OFF
from ....module_utils.diagnosis.masquerading import MASQUERADE_MISSING, POD_OUTSIDE_POOLS
from ....module_utils.diagnosis.proxy_rules import OTHER_PROXY
from ....module_utils.finding import ERROR
from ....module_utils.trace.model.rules import DROP, REJECT
from ..across.mtu import MTU_TOO_LARGE
from ..connect.observed import Loss, ObservedPath, Place
from .paths import Basis, Path, Problem

_ON_NODE = (Place.IN_NODE, Place.IN_POD)
#: The risks that are faults by themselves, with the places at which they lose packets. Other risks, such as pods that
#: are not masqueraded, are also found in healthy clusters, so a loss nearby does not confirm them.
_CONFIRMING_PLACES = {
    ADDRESS_CONFLICT: _ON_NODE, OLD_HOST_PORT: _ON_NODE, HAIRPIN_OFF: (Place.IN_NODE,), NOT_LISTENING: (Place.IN_POD,),
    NOT_ANNOUNCED: (Place.UNSEEN,), MASQUERADE_MISSING: (Place.BEYOND,), POD_OUTSIDE_POOLS: (Place.BEYOND,)}


def with_basis(paths: Sequence[Path], observed: Sequence[ObservedPath]) -> list[Path]:
    """Return the paths, each with the basis of its problem. ``observed``: the real connections to the frontend."""
    all_fail = all(path.status == Status.FAILS for path in paths)
    judged = []
    for path in paths:
        if path.problem:
            tests = [test for test in observed if len(paths) == 1 or not test.request or test.target == path.target]
            path = path._replace(basis=_basis(path, path.problem, all_fail, tests))
        judged.append(path)
    return judged


def outlasts_handshake(path: Path) -> bool:
    """Return whether a path has a problem that a few small packets cannot refute."""
    if path.problem is None:
        return False
    # A condition, such as a rate limit or a size, can be true for other packets.
    is_conditional = bool(path.assumptions) and path.status == Status.FAILS
    return is_conditional or any(visit.stops_later for visit in path.visits) or path.problem.cause.code in (
        CHECK_FAILED, MTU_TOO_LARGE)


def lacks_input(cause: Cause) -> bool:
    """Return whether a cause only says that something could not be read or evaluated."""
    return cause.code in (NOT_DIAGNOSED, OTHER_PROXY) or cause.code.severity == ERROR


def _basis(path: Path, problem: Problem, all_fail: bool, tests: Sequence[ObservedPath]) -> Basis:
    cause = problem.cause
    if lacks_input(cause):
        return Basis.MISSING
    if cause.outcome != Status.FAILS:
        return Basis.SHOWN if any(_confirms(test.loss, problem) for test in tests if test.loss) else Basis.RISK
    if path.assumptions and not all_fail and (_is_drop(problem) or cause.code == UNCERTAIN):
        # Nobody should open a firewall for a rule that may not match.
        return Basis.RISK
    if tests and not outlasts_handshake(path) and all(_has_passed(test, problem) for test in tests):
        return Basis.REFUTED
    return Basis.SHOWN


def _is_drop(problem: Problem) -> bool:
    return bool(problem.cause.step and problem.cause.step.effect in (DROP, REJECT))


def _confirms(loss: Loss, problem: Problem) -> bool:
    is_there = loss.place == Place.UNSEEN or loss.node == problem.node
    return is_there and loss.place in _CONFIRMING_PLACES.get(problem.cause.code, ()) and not loss.certain_cause


def _has_passed(test: ObservedPath, problem: Problem) -> bool:
    """Return whether a real connection has got past the place at which the model stops it."""
    if test.loss is None:
        # Nothing shows that a reply has reached a client outside.
        return bool(test.node and test.reply and test.target != test.attempt.connection.target)
    # Other causes, such as a wrong route, lose a packet after it has left their node.
    if not _is_drop(problem) or (problem.node in test.loss.nodes and test.loss.place != Place.BEYOND):
        return False
    return any(step.node == problem.node for step in (test.reply if problem.cause.in_reply else test.request))

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the problem of a predicted path is a cause. That needs evidence at the place of the loss."""

from __future__ import annotations

from collections.abc import Sequence

from .....module_utils.diagnosis.cause import NOT_DIAGNOSED, UNCERTAIN, Cause, Status
from .....module_utils.diagnosis.check import CHECK_FAILED
from .....module_utils.diagnosis.checks.address_conflicts import ADDRESS_CONFLICT
from .....module_utils.diagnosis.checks.host_ports import OLD_HOST_PORT
from .....module_utils.diagnosis.checks.listeners import NOT_LISTENING
from .....module_utils.diagnosis.checks.load_balancers import NOT_ANNOUNCED
from .....module_utils.diagnosis.checks.pod_links import HAIRPIN_OFF
from .....module_utils.diagnosis.checks.pod_routes import POD_ROUTE, ROUTING_RULE
from .....module_utils.diagnosis.masquerading import MASQUERADE_MISSING, POD_OUTSIDE_POOLS
from .....module_utils.diagnosis.pod_network.facts import POD_NETWORK_RISK
from .....module_utils.diagnosis.proxy_rules import OTHER_PROXY
from .....module_utils.finding import ERROR
from .....module_utils.reconcile.drift import NOT_DELIVERED
from .....module_utils.trace.model.rules import DROP, REJECT, SNAT
from ...across.mtu import MTU_TOO_LARGE
from ...connect.observed import Loss, ObservedPath, Place
from .paths import Basis, Path, Problem

_ON_NODE = (Place.IN_NODE, Place.IN_POD)
#: The risks that healthy nodes do not have, with the places on their node at which they lose packets. Others, such as
#: pods that are not masqueraded, are common, so a loss nearby does not confirm them.
_CONFIRMING_PLACES = {
    **dict.fromkeys((ADDRESS_CONFLICT, OLD_HOST_PORT, POD_NETWORK_RISK, POD_ROUTE, NOT_DELIVERED), _ON_NODE),
    HAIRPIN_OFF: (Place.IN_NODE,), NOT_LISTENING: (Place.IN_POD,), NOT_ANNOUNCED: (Place.UNSEEN,),
    MASQUERADE_MISSING: (Place.BEYOND,), POD_OUTSIDE_POOLS: (Place.BEYOND,)}
#: These are confirmed by a packet that was seen to leave their node for a host that cannot deliver it.
_OF_ROUTES = (POD_ROUTE, ROUTING_RULE, POD_NETWORK_RISK)


def with_basis(paths: Sequence[Path], observed: Sequence[ObservedPath]) -> list[Path]:
    """Return the paths, each with the basis of its problem. ``observed``: the real connections to the frontend."""
    all_fail = all(path.status == Status.FAILS for path in paths)
    return [_judged(path, all_fail, [test for test in observed if len(paths) == 1 or _may_take(test, path)])
            for path in paths]


def _may_take(test: ObservedPath, path: Path) -> bool:
    """Return whether a connection has the target of a path, or was lost before it was seen with any endpoint."""
    return test.target == path.target or (bool(test.loss) and test.target == test.attempt.connection.target)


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


def _judged(path: Path, all_fail: bool, tests: Sequence[ObservedPath]) -> Path:
    problem = path.problem
    if problem is None:
        return path
    cause = problem.cause
    if lacks_input(cause):
        return path._replace(basis=Basis.MISSING)
    is_conditional = bool(path.assumptions) and not all_fail and (_is_drop(problem) or cause.code == UNCERTAIN)
    if cause.outcome != Status.FAILS or is_conditional:
        return _as_risk(path, problem, tests)
    if cause.in_reply and tests and all(map(_has_lost_request, tests)):
        return path._replace(basis=Basis.UNREACHED)
    is_refuted = tests and not outlasts_handshake(path) and all(_has_passed(test, problem) for test in tests)
    return path._replace(basis=Basis.REFUTED if is_refuted else Basis.SHOWN)


def _has_lost_request(test: ObservedPath) -> bool:
    """Return whether a request was seen to be lost before anything could reply."""
    loss = test.loss
    if loss is None or loss.in_reply or loss.place not in (Place.IN_NODE, Place.BETWEEN):
        return False
    # A program on the node can have got it.
    return loss.place == Place.BETWEEN or not (loss.cause.in_reply if loss.cause else loss.is_at_destination)


def _as_risk(path: Path, problem: Problem, tests: Sequence[ObservedPath]) -> Path:
    if not any(_confirms(test, problem, bool(path.endpoint)) for test in tests):
        return path._replace(basis=Basis.RISK)
    if _is_drop(problem):
        # Nobody should open a firewall for a rule whose condition is not known.
        problem = Problem(problem.node, problem.cause._replace(fix="Check what the named rule does"))
    return path._replace(problem=problem, basis=Basis.SHOWN)


def _is_drop(problem: Problem) -> bool:
    return bool(problem.cause.step and problem.cause.step.effect in (DROP, REJECT))


def _confirms(test: ObservedPath, problem: Problem, has_endpoint: bool) -> bool:
    """Return whether a connection was lost where and how a risk would lose it, without another cause."""
    loss, (node, cause) = test.loss, problem
    if loss is None or loss.certain_cause:
        return False
    if cause.step and cause.step.effect == SNAT and cause.in_reply:
        # The reply to the new source was seen, and has not come back to the node.
        return loss.in_reply and all(step.node != node for step in test.reply)
    if loss.node != node and loss.place != Place.UNSEEN:
        return False
    if _is_drop(problem):
        return loss.place in _ON_NODE and loss.in_reply == cause.in_reply
    if cause.code in _OF_ROUTES and _is_stray(loss, has_endpoint):
        return True
    return loss.place in _CONFIRMING_PLACES.get(cause.code, ())


def _is_stray(loss: Loss, has_endpoint: bool) -> bool:
    # A request for a Service that leaves its pod past the node is never translated.
    return loss.is_stray or (loss.place == Place.BEYOND and bool(loss.pod) and not has_endpoint)


def _has_passed(test: ObservedPath, problem: Problem) -> bool:
    """Return whether a real connection has got past the place at which the model stops it."""
    if test.loss is None:
        # A reply for a client outside has passed the rules and routes of the nodes, but can still be lost.
        is_on_node = _is_drop(problem) or problem.cause.setting
        return bool((test.node or is_on_node) and test.reply and test.target != test.attempt.connection.target)
    # Other causes, such as a wrong route, lose a packet after it has left their node.
    if not _is_drop(problem) or (problem.node in test.loss.nodes and test.loss.place != Place.BEYOND):
        return False
    return any(step.node == problem.node for step in (test.reply if problem.cause.in_reply else test.request))

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps in which the senders of a batch open their connections."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleConnectionFailure, AnsibleError

from .....module_utils.agent.commit_confirm.own_trials import OwnTrials
from .....module_utils.agent.last_applied import MODULE_ORDER
from .....module_utils.cluster.lenient import value_at
from .....module_utils.expectations.expectation import OUTSIDE
from .....module_utils.expectations.layout import valid_networks
from .....module_utils.expectations.results import as_json, from_json
from .....module_utils.expectations.trials.decision import failing_services, without_ended_pods
from .....module_utils.expectations.trials.records import (
    EntryTargets,
    ExpectedTrial,
    TrialPhase,
    TrialSet,
)
from .....module_utils.expectations.trials.sending import first_trials, later_trials
from .....module_utils.reconcile.outlook_fields import FLOATING_IPS, POOLS
from .....module_utils.sender.source import Source
from ....common.cluster.saved_pods import noted_cluster_pods
from ....common.command_state import STATE
from ....common.node.exported_pods import pool_networks_in
from ....common.report.results import UNREACHABLE, error_of
from ....common.runtime.private_names import remove_sent_files
from ....common.runtime.python import run_on_node
from ....common.variables.settings import KUBE_PROXY
from ...journal.entries import current_entries, enter
from ...journal.permission import JournalBatch
from ...journal.records import RollbackTried, SendersChosen
from ...look.host_settings import HostSettings
from ...look.host_steps import plain, with_cached_cluster
from ...look.modules import NodeModules
from ...records.host_changes import HostChanges
from ...records.store import ReviewStore
from ..decision import judged_changes
from .batch import SenderKind, SenderTrials, all_senders, read_sender, senders_of_batch, senders_of_last_batch
from .built_in import selected_entries
from .independent import with_independent_trials
from .results import effect_of_rollback, unreached_targets, why_not_confirmed, why_not_writable, with_earlier_results
from .traced import entries_with_new_source, unchanged_entries
from .witnesses import order_of_controller, orders_of_witnesses


def prepare_trials(modules: NodeModules, record: HostChanges, seconds: float) -> str:
    """Make a host whose rules will change a sender. Return the error of its node, if there is one.

    ``seconds``: the time limit of each phase.
    """
    window = modules.settings.window
    sent = _sent_again(record)
    notes, paths, outlook = ReviewStore.read().verdict_notes, record.joint.paths, record.joint.outlook
    detect_local = sent.get(KUBE_PROXY, {}).get("detect_local")
    held = outlook.after.get(FLOATING_IPS, {}) if outlook else {}
    found = from_json(modules.record.built_in) if modules.record.built_in else TrialSet(0)
    own = [entry.expectation for entry in modules.settings.expectations.own if entry.is_selected]
    order = TrialSet(seconds, selected_entries(found.entries, own, notes), node=found.node,
                     pools=sorted({*_pools(record), *found.pools}),
                     pod_networks=[*valid_networks(value_at(detect_local, "cidrs")), *found.pod_networks],
                     is_optional=not window.demands_trials, hopeless=unreached_targets(senders_of_last_batch()),
                     accepted=notes.accepted_breaks, moving=list(notes.moves), released=notes.released,
                     arriving=[address for address in notes.moves if address in held], unmet=notes.unmet,
                     login_ports=login_ports(modules), unchanged=unchanged_entries(paths),
                     with_new_source=entries_with_new_source(paths))
    sender = SenderTrials(SenderKind.WRITER, str(modules.host), order,
                          request=plain(modules.expectation_request(sent) or {}),
                          is_only_probe=window.relies_on_trials,
                          floating_ips=[*outlook.before.get(FLOATING_IPS, ()), *held] if outlook else None)
    # The other senders get their targets from this one. Without any, the node finds them when it tries them.
    if sender.request and (modules.settings.expectations.hosts or any(entry.source == OUTSIDE for entry in own)):
        sender = _with_targets(modules, sender)
    sender.save()
    return sender.error


def _with_targets(modules: NodeModules, sender: SenderTrials) -> SenderTrials:
    try:
        result = _on_node(modules, order=as_json(sender.order), expectations=sender.request)
    except AnsibleError as error:
        return sender._replace(error=plain(error.message))
    return sender._replace(order=TrialSet(*from_json(plain(result["order"]))), has_targets=True)


def _sent_again(record: HostChanges) -> dict[str, dict[str, Any]]:
    return {name: with_cached_cluster(options) for name, options in record.sent.items()}


def _planned_write(modules: NodeModules, record: HostChanges) -> dict[str, Any] | None:
    """Return the argument with which a node finds the pods whose connections change; None if it need not.

    New objects of Services concern all pods alike, and to plan their rules once more would slow the daily run.
    """
    sent = _sent_again(record)
    changing = [module.name for module in record.modules if module.plan_sha256 and module.name in sent
                and (module.name != KUBE_PROXY or module.option_changes or module.has_same_objects)]
    if not changing:
        return None
    return {"runs": plain([[name, sent[name]] for name in MODULE_ORDER if name in sent]), "changing": plain(changing),
            "sysctls": modules.export.sysctls()}


def login_ports(modules: NodeModules) -> list[int]:
    """Return the ports on which Ansible reaches the hosts of the play."""
    own, expectations = modules.settings.server, modules.settings.expectations
    if not expectations.entries:
        return []
    return sorted({*([own["port"]] if own else []), *(other.port for other in expectations.hosts if other.port)})


def _pools(record: HostChanges) -> list[str]:
    """Return the pools of the old and the new rules."""
    outlook = record.joint.outlook
    written = [*outlook.before.get(POOLS, ()), *outlook.after.get(POOLS, ())] if outlook else []
    return sorted({*written, *pool_networks_in(record.sent.get("calico_masq", {}).get("pools"))})


def choose_senders(settings: HostSettings, remaining: Collection[str]) -> None:
    """Give the controller and a few other hosts their orders.

    ``settings``: those of a host of the batch. ``remaining``: the hosts that are still in the play.
    """
    writers = senders_of_batch()
    orders, request = [writer.order for writer in writers], writers[0].request
    hosts = {*(writer.host for writer in writers), *STATE.without_node.all()}
    others = [other for other in settings.expectations.hosts
              if other.host in remaining and other.host not in hosts]
    senders = [SenderTrials(SenderKind.WITNESS, host, order, request=request)
               for host, order in orders_of_witnesses(orders, others).items()]
    controller = controller_for(orders, settings.server is None)
    for sender in (*senders, controller):
        sender.save()
    enter(SendersChosen([sender.host for sender in (*senders, controller)
                         if sender.order.entries and not sender.error]))


def trials_for_guard(host: str, run_id: str) -> dict[str, Any] | None:
    """Return the ``OwnTrials`` of a host of the batch; None if its write can break none."""
    sender = read_sender(host)
    if not _can_break(sender):
        return None
    return OwnTrials(run_id, sender.name, sender.pod_names, sender.order, sender.independent).as_data()


def _can_break(sender: SenderTrials) -> bool:
    return any(trial.has_worked or trial.target.is_at_new_node for trial in sender.order.trials)


def _guard_of(sender: SenderTrials, phase: str, state_dir: str) -> dict[str, Any]:
    """Return the arguments with which a phase shares its results with the guard of its node, if it does."""
    if (sender.kind, phase) != (SenderKind.WRITER, TrialPhase.AFTER) or not _can_break(sender):
        return {}
    batch = JournalBatch(current_entries())
    turn = batch.members[sender.host].turn
    if not turn.is_guarded:
        return {}
    return {"run_id": batch.begun.run_id, "state_dir": state_dir, "has_probes": turn.has_probes,
            "is_only_writer": sum(member.is_write_sent for member in batch.members.values()) == 1}


def controller_for(orders: Sequence[TrialSet], is_on_node: bool) -> SenderTrials:
    """Return the controller with its part of the orders of some nodes. ``is_on_node``: Ansible runs on one of them."""
    error = "it runs on the node itself" if is_on_node else ""
    return SenderTrials(SenderKind.CONTROLLER, "", order_of_controller(orders), error=error)


def try_connections(modules: NodeModules, host: str, phase: str) -> str:
    """Run one phase of a sender, if it is needed. Return the sender's error, if there is one."""
    sender = read_sender(host)
    if phase == TrialPhase.AGAIN and not any(trial.is_broken for trial in sender.order.trials):
        return ""
    if phase == TrialPhase.AFTER and sender.kind != SenderKind.WRITER and (sender.error or _is_lost()):
        return ""
    is_first_of_writer = (sender.kind, phase) == (SenderKind.WRITER, TrialPhase.BEFORE)
    write = _planned_write(modules, judged_changes(modules)) if is_first_of_writer else None
    if phase == TrialPhase.AFTER and sender.order.arriving:
        sender = with_earlier_results(sender, all_senders())
    sender = run_phase(modules, sender, phase, write)
    sender.save()
    if phase == TrialPhase.AGAIN:
        note_effect()
    return sender.error


def note_effect() -> None:
    """Enter whether the broken connections work again, as far as that is known."""
    with ReviewStore.locked():
        if text := effect_of_rollback(senders_of_batch()):
            enter(RollbackTried(text))


def _is_lost() -> bool:
    """Return whether the batch is certain to be undone. Further trials would only prolong the outage."""
    return any(trial.is_broken and not trial.target.service
               for sender in senders_of_batch() for trial in sender.order.trials)


def run_phase(modules: NodeModules | None, sender: SenderTrials, phase: str,
              write: Mapping[str, Any] | None = None) -> SenderTrials:
    """Return a sender with the results of a phase, or with the error of its node. The controller needs no modules."""
    is_first = phase == TrialPhase.BEFORE
    if modules is None or sender.kind == SenderKind.CONTROLLER:
        order = first_trials(sender.order, _controller) if is_first else later_trials(sender.order, phase, _no_pods)
    elif not _has_something_to_send(sender, is_first):
        order = sender.order
    else:
        request = sender.request if is_first and sender.kind == SenderKind.WRITER and not sender.has_targets else None
        try:
            result = _on_node(modules, order=as_json(sender.order), phase=plain(phase), expectations=request or None,
                              write=write, **_guard_of(sender, phase, modules.settings.state_dir))
            order = TrialSet(*from_json(plain(result["order"])))
        except AnsibleError as error:
            return sender._replace(error=plain(error.message))
    if sha256 := value_at(sender.request, "options", "cluster_sha256"):
        names = noted_cluster_pods(sha256).client_names()
        sender = sender._replace(pod_names={trial.source: names[trial.source] for trial in order.trials
                                            if trial.source in names})
    return sender._replace(order=order, phases=[*sender.phases, TrialPhase(phase)])


def _has_something_to_send(sender: SenderTrials, is_first: bool) -> bool:
    if is_first:
        return bool(sender.order.entries or (sender.request and not sender.has_targets))
    return any(trial.has_client for trial in sender.order.trials)


def _controller(_entry: EntryTargets, _family: str) -> list[list[Source]]:
    return [[Source("")]]


def _no_pods(trials: Sequence[ExpectedTrial], _cleanup: object) -> list[list[Source]]:
    return [[] for _trial in trials]


def _on_node(modules: NodeModules, **arguments: Any) -> dict[str, Any]:
    """Return the result of ``commands/trials.py``. Raises ``AnsibleError``."""
    try:
        result = run_on_node(modules.action, "metal.nodenet.trials", arguments, modules.steps.task_vars)
    except AnsibleConnectionFailure as error:
        raise AnsibleError(f"{UNREACHABLE}: {error.message}") from None
    finally:
        remove_sent_files(modules.action)
    if result.get("failed"):
        raise AnsibleError(error_of(result))
    return result


def problem_before_write() -> str:
    """Return why no host of the batch may write; empty if all may. Each learns which trials it may judge alone."""
    senders = senders_of_batch()
    for writer in with_independent_trials([sender for sender in senders if sender.kind == SenderKind.WRITER]):
        writer.save()
    return why_not_writable(senders)


def problem_after_write(modules: NodeModules) -> str:
    """Return why no host of the batch may be confirmed; empty if all may."""
    senders = senders_of_batch()
    if services := failing_services(sender.order for sender in senders):
        endpoints = None
        # If the follower cannot say what the cluster has now, each failure counts.
        with suppress(AnsibleError):
            endpoints = plain(_on_node(modules, services=services, state_dir=modules.settings.state_dir)["endpoints"])
        for sender in senders:
            sender._replace(order=without_ended_pods(sender.order, endpoints)).save()
    return why_not_confirmed(senders_of_batch())

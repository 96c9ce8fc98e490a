# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps in which the senders of a batch open their connections."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any

import ansible.constants as C
from ansible.errors import AnsibleConnectionFailure, AnsibleError

from .....module_utils.agent.commit_confirm.own_trials import OwnTrials
from .....module_utils.cluster.file import ClusterFileError
from .....module_utils.cluster.lenient import value_at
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
from .....module_utils.felix.address_names import FLOATING_IPS, POOLS
from .....module_utils.sender.pods import Source
from ....common.cluster.host_nodes import node_candidates
from ....common.cluster.saved_pods import noted_pod_directory
from ....common.files import once_per_run, write_private
from ....common.node.rule_request import reduced_cluster
from ....common.report.results import UNREACHABLE, error_of
from ....common.runtime.private_names import play_id, remove_sent_files, task_of
from ....common.runtime.python import run_on_node
from ....common.runtime.templating import evaluate
from ....common.variables.expect_variables import requested_entry
from ....common.variables.host_variables import variables_by_host
from ....common.variables.settings import KUBE_PROXY, Variables
from ...journal.entries import current_entries, enter
from ...journal.permission import JournalBatch
from ...journal.records import RollbackTried
from ...look.connection import server_of
from ...look.exported_pods import pool_networks_in
from ...look.host_steps import with_cached_cluster
from ...look.modules import NodeModules
from ...look.node_plan import plain
from ...look.play_entries import entries_of_host
from ...pin.window import Window
from ...records.host_changes import HostChanges
from ...records.store import ReviewStore
from .batch import SenderKind, SenderTrials, all_senders, path_of, read_sender, senders_of_batch
from .independent import with_independent_trials
from .results import effect_of_rollback, why_not_confirmed, why_not_writable, with_earlier_results
from .traced import entries_with_new_source, unchanged_entries
from .witnesses import OtherHost, arriving_entries, order_of_controller, orders_of_witnesses


def try_before(modules: NodeModules, window: Window, record: HostChanges, seconds: float) -> str:
    """Find and run the trials of a host whose rules will change. Return the error of its node, if there is one.

    ``seconds``: the time limit of each phase.
    """
    sent = {name: with_cached_cluster(options) for name, options in record.sent.items()}
    notes, paths, outlook = ReviewStore.read().verdict_notes, record.joint.paths, record.joint.outlook
    detect_local = sent.get(KUBE_PROXY, {}).get("detect_local")
    held = outlook.after.get(FLOATING_IPS, {}) if outlook else {}
    order = TrialSet(seconds, pools=_pools(record), pod_networks=valid_networks(value_at(detect_local, "cidrs")),
                     accepted=notes.accepted_breaks, moving=list(notes.moves), released=notes.released,
                     arriving=[address for address in notes.moves if address in held], unmet=notes.unmet,
                     login_ports=login_ports(modules), unchanged=unchanged_entries(paths),
                     with_new_source=entries_with_new_source(paths))
    sender = SenderTrials(SenderKind.WRITER, str(modules.host), order,
                          request=plain(modules.expectation_request(sent) or {}),
                          is_only_probe=window.is_strict and not (window.probes or window.probe_tasks),
                          floating_ips=[*outlook.before.get(FLOATING_IPS, ()), *held] if outlook else None)
    sender = run_phase(modules.action, modules.variables, sender, TrialPhase.BEFORE)
    sender.save()
    return sender.error


def login_ports(modules: NodeModules) -> list[int]:
    """Return the ports on which Ansible reaches the hosts of the play."""
    if not modules.traces_paths:
        return []
    own = server_of(modules.action, modules.variables)
    others = _hosts_of_play(modules.action, modules.variables)
    return sorted({*([own["port"]] if own else []), *(other.port for other in others if other.port)})


def _pools(record: HostChanges) -> list[str]:
    """Return the pools of the old and the new rules."""
    outlook = record.joint.outlook
    written = [*outlook.before.get(POOLS, ()), *outlook.after.get(POOLS, ())] if outlook else []
    return sorted({*written, *pool_networks_in(record.sent.get("calico_masq", {}).get("pools"))})


def choose_senders(action: Any, variables: Variables) -> list[str]:
    """Give the controller and a few other hosts their orders. Return the hosts, with "" for the controller.

    The hosts of the batch learn which trials they may judge alone.
    """
    writers = senders_of_batch()
    if not writers:
        return []
    orders, request = [writer.order for writer in writers], writers[0].request
    hosts = {writer.host for writer in writers}
    others = _other_hosts(action, variables, hosts) if arriving_entries(orders) else []
    senders = [SenderTrials(SenderKind.WITNESS, host, order, request=request)
               for host, order in orders_of_witnesses(orders, others).items()]
    controller = controller_for(action, variables, orders)
    for sender in (*with_independent_trials(writers), *senders, controller):
        sender.save()
    return [sender.host for sender in (controller, *senders) if sender.order.entries and not sender.error]


def trials_for_guard(host: str, run_id: str) -> dict[str, Any] | None:
    """Return the ``OwnTrials`` of a host of the batch; None if its write can break none."""
    sender = read_sender(host)
    if not _can_break(sender):
        return None
    return OwnTrials(run_id, sender.name, sender.pod_names, sender.order, sender.independent).as_data()


def _can_break(sender: SenderTrials) -> bool:
    return any(trial.has_worked or trial.target.is_at_new_node for trial in sender.order.trials)


def _guard_of(sender: SenderTrials, phase: str, variables: Variables) -> dict[str, Any]:
    """Return the arguments with which a phase shares its results with the guard of its node, if it does."""
    if (sender.kind, phase) != (SenderKind.WRITER, TrialPhase.AFTER) or not _can_break(sender):
        return {}
    batch = JournalBatch(current_entries())
    return {"run_id": batch.begun.run_id, "state_dir": variables.read("node_state_dir"),
            "has_probes": bool(batch.members[sender.host].turn.probes)}


def controller_for(action: Any, variables: Variables, orders: Sequence[TrialSet]) -> SenderTrials:
    """Return the controller with its part of the orders of some nodes."""
    error = "it runs on the node itself" if server_of(action, variables) is None else ""
    return SenderTrials(SenderKind.CONTROLLER, "", order_of_controller(orders), error=error)


def _other_hosts(action: Any, variables: Variables, writers: Collection[str]) -> list[OtherHost]:
    remaining = {*variables.get("ansible_play_hosts")} - {*writers}
    return [other for other in _hosts_of_play(action, variables) if other.host in remaining]


def _hosts_of_play(action: Any, variables: Variables) -> list[OtherHost]:
    """To evaluate the variables of all hosts is slow, so only the first batch of a play does it."""
    if len(variables.raw["ansible_play_hosts_all"]) < 2:
        return []
    return once_per_run(C.DEFAULT_LOCAL_TMP, f"witnesses {play_id(task_of(action).get_play())}", (),
                        lambda _path: [OtherHost(*plain(host)) for host in _read_hosts(action, variables)])


def _read_hosts(action: Any, variables: Variables) -> Iterator[OtherHost]:
    groups = variables.raw.get("groups", {})
    for host, of_host in variables_by_host(variables):
        # The tasks of that host report its invalid variables.
        with suppress(AnsibleError, ValueError, TypeError, ClusterFileError):
            names = _node_names(action, of_host)
            entries = [entry.text for entry in entries_of_host(of_host)
                       if requested_entry(entry, names, groups).is_selected]
            yield OtherHost(host, names, entries, int(evaluate(of_host.templar, of_host.raw.get("ansible_port")) or 0))


def _node_names(action: Any, of_host: Variables) -> list[str]:
    host, given = str(of_host.raw["inventory_hostname"]), evaluate(of_host.templar, of_host.raw.get("node_name"))
    names = [host, str(given or host.partition(".")[0])]
    files = (of_host.raw.get("fleet_snapshot") or {}).get("path") or evaluate(of_host.templar,
                                                                              of_host.raw.get("node_cluster"))
    with suppress(AnsibleError, ClusterFileError):
        if files:
            names += node_candidates(reduced_cluster(action, of_host.raw, files).path, given, of_host)
    return names


def try_connections(action: Any, variables: Variables, host: str, phase: str) -> str:
    """Run one phase of a sender, if it is needed. Return the sender's error, if there is one."""
    sender = read_sender(host)
    if phase == TrialPhase.AGAIN and not any(trial.is_broken for trial in sender.order.trials):
        return ""
    if phase == TrialPhase.AFTER and sender.kind != SenderKind.WRITER and (sender.error or _is_lost()):
        return ""
    if phase == TrialPhase.AFTER and sender.order.arriving:
        sender = with_earlier_results(sender, all_senders())
    sender = run_phase(action, variables, sender, phase)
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
    senders = senders_of_batch()
    is_certain = any(trial.is_broken and not trial.target.service
                     for sender in senders for trial in sender.order.trials)
    return is_certain or not all(member.is_checked for member in JournalBatch(current_entries()).members.values())


def run_phase(action: Any, variables: Variables, sender: SenderTrials, phase: str) -> SenderTrials:
    """Return a sender with the results of a phase, or with the error of its node."""
    is_first = phase == TrialPhase.BEFORE
    if sender.kind == SenderKind.CONTROLLER:
        order = first_trials(sender.order, _controller) if is_first else later_trials(sender.order, phase, _no_pods)
    elif not (sender.request if is_first else any(trial.has_client for trial in sender.order.trials)):
        # The node has nothing to send.
        order = sender.order
    else:
        request = sender.request if is_first and sender.kind == SenderKind.WRITER else None
        try:
            result = _on_node(action, variables, order=as_json(sender.order), phase=plain(phase),
                              expectations=request or None, **_guard_of(sender, phase, variables))
            order = TrialSet(*from_json(plain(result["order"])))
        except AnsibleError as error:
            return sender._replace(error=plain(error.message))
    if sha256 := value_at(sender.request, "options", "cluster_sha256"):
        names = noted_pod_directory(sha256).client_names()
        sender = sender._replace(pod_names={trial.source: names[trial.source] for trial in order.trials
                                            if trial.source in names})
    return sender._replace(order=order, phases=[*sender.phases, TrialPhase(phase)])


def _controller(_entry: EntryTargets, _family: str) -> list[list[Source]]:
    return [[Source("")]]


def _no_pods(trials: Sequence[ExpectedTrial], _cleanup: object) -> list[list[Source]]:
    return [[] for _trial in trials]


def _on_node(action: Any, variables: Variables, **arguments: Any) -> dict[str, Any]:
    """Return the result of ``commands/trials.py``. Raises ``AnsibleError``."""
    try:
        result = run_on_node(action, "metal.nodenet.trials", arguments, variables.raw)
    except AnsibleConnectionFailure as error:
        raise AnsibleError(f"{UNREACHABLE}: {error.message}") from None
    finally:
        remove_sent_files(action)
    if result.get("failed"):
        raise AnsibleError(error_of(result))
    return result


def problem_before_write() -> str:
    """Return why no host of the batch may write; empty if all may."""
    return _once_for_batch("write", lambda: why_not_writable(senders_of_batch()))


def problem_after_write(action: Any, variables: Variables) -> str:
    """Return why no host of the batch may be confirmed; empty if all may."""
    def decide() -> str:
        senders = senders_of_batch()
        if services := failing_services(sender.order for sender in senders):
            endpoints = None
            # If the follower cannot say what the cluster has now, each failure counts.
            with suppress(AnsibleError):
                endpoints = plain(_on_node(action, variables, services=services,
                                           state_dir=variables.read("node_state_dir"))["endpoints"])
            for sender in senders:
                sender._replace(order=without_ended_pods(sender.order, endpoints)).save()
        return why_not_confirmed(senders_of_batch())

    return _once_for_batch("confirm", decide)


def _once_for_batch(purpose: str, decide: Callable[[], str]) -> str:
    if not path_of("").exists():
        return "no other hosts were chosen to try the connections, see the error above"
    with ReviewStore.locked():
        path = path_of("").with_name(purpose)
        if not path.exists():
            write_private(str(path), decide().encode())
        return path.read_text(encoding="utf-8")

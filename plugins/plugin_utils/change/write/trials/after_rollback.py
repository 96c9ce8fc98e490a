# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tries the expected connections once after the playbook rollback has restored all nodes. Nothing here fails a task."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence

from ansible.errors import AnsibleConnectionFailure, AnsibleError

from .....module_utils.cluster.lenient import value_at
from .....module_utils.expectations.layout import valid_networks
from .....module_utils.expectations.trials.decision import failure_text, title_of
from .....module_utils.expectations.trials.records import TrialPhase, TrialSet
from ....common.node.exported_pods import pool_networks_in
from ....common.node.rule_request import RuleRequests
from ....common.report.host_ranges import compact_hosts
from ....common.report.results import UNREACHABLE
from ....common.report.values import first_of
from ....common.runtime.private_names import remove_sent_files
from ....common.step import INPUT_ERRORS
from ....common.variables.settings import KUBE_PROXY
from ...look.host_steps import plain
from ...look.modules import NodeModules
from ...report.entries import counted_as
from ..running_batch import LEAST_SECONDS
from .batch import SenderKind, SenderTrials, take_senders
from .steps import controller_for, login_ports, run_phase

_ADVICE = ("Restore the old variables, export the cluster again, then review and write that. If a connection still "
           "fails, metal.nodenet.explain finds the cause.")


def try_on_node(host: str, read_modules: Callable[[], NodeModules]) -> None:
    """Open the connections of a host. ``read_modules``: reads its variables."""
    sender = SenderTrials(SenderKind.WRITER, host, TrialSet(2 * LEAST_SECONDS))
    try:
        modules = read_modules()
        try:
            sender = run_phase(modules, _with_request(sender, modules), TrialPhase.BEFORE)
        finally:
            remove_sent_files(modules.action)
    except AnsibleConnectionFailure as error:
        sender = sender._replace(error=f"{UNREACHABLE}: {plain(error.message)}")
    except (AnsibleError, *INPUT_ERRORS) as error:
        sender = sender._replace(error=plain(str(getattr(error, "message", error))))
    sender.save()


def _with_request(sender: SenderTrials, modules: NodeModules) -> SenderTrials:
    """Send the cluster file, and return the sender with what its node needs to find targets and clients."""
    settings = modules.settings
    if not settings.expectations.own:
        return sender
    requests = RuleRequests(modules.action)
    options = {name: modules.options(name) for name in settings.modules}
    sent = {name: requests.request(of_module, settings.clusters.get(name)).arguments
            for name, of_module in options.items() if of_module.values.keys() & {"cluster", "services"}}
    if not sent:
        # The write has read another source than node_cluster. The node has stored those objects.
        sent = {KUBE_PROXY: {"state": "gathered", "state_dir": settings.state_dir}}
    values = {name: of_module.values for name, of_module in options.items()}
    order = sender.order._replace(
        pools=sorted(pool_networks_in(value_at(values, "calico_masq", "pools"))), login_ports=login_ports(modules),
        pod_networks=valid_networks(value_at(values, KUBE_PROXY, "detect_local", "cidrs")))
    return sender._replace(order=order, request=plain(modules.expectation_request(sent) or {}))


def finish_trials(without_rules: Collection[str], is_on_node: bool) -> list[str]:
    """Open the connections of the controller, and return the lines about all connections.

    ``without_rules``: the hosts that the rollback has left without rules. The result names that cause.
    ``is_on_node``: see ``controller_for``.
    """
    senders = take_senders()
    if not senders:
        return []
    controller = controller_for([sender.order for sender in senders], is_on_node)
    if controller.order.entries:
        senders.append(controller if controller.error else run_phase(None, controller, TrialPhase.BEFORE))
    return list(describe_trials(senders, without_rules))


def describe_trials(senders: Sequence[SenderTrials], without_rules: Collection[str]) -> Iterator[str]:
    """Yield the count of the expectations, those that fail or were not tried, and what to do."""
    failures: dict[str, list[str]] = defaultdict(list)
    gaps: dict[str, list[str]] = defaultdict(list)
    working = set()
    for sender in senders:
        for entry in sender.order.entries:
            gaps[entry.expectation.text] += entry.gaps
        for trial in sender.order.trials:
            if trial.fails(trial.before):
                failures[trial.entry].append(f"{title_of(sender, trial)} {failure_text(trial.before)}")
            elif trial.has_worked:
                working.add(trial.entry)
            else:
                gaps[trial.entry].append(trial.before.gap)
    working.difference_update(failures)
    untried = [text for text in gaps if text not in working and text not in failures]
    if gaps:
        yield (f"After the rollback, {counted_as(len(gaps), 'expectation', 'expectations')}: {len(working)} working, "
               f"{len(failures)} failing, {len(untried)} not tried")
    yield from (f"  fails: {text}: {first_of(of_entry, '; ')}" for text, of_entry in failures.items())
    yield from (f"  not tried: {text}: {next(filter(None, gaps[text]), 'no host of this rollback has a client for it')}"
                for text in untried)
    yield from _errors(senders)
    if _has_failure([sender for sender in senders if sender.host not in without_rules]):
        yield _ADVICE


def _has_failure(senders: Sequence[SenderTrials]) -> bool:
    return any(trial.fails(trial.before) for sender in senders for trial in sender.order.trials)


def _errors(senders: Sequence[SenderTrials]) -> Iterator[str]:
    names_by_error = defaultdict(list)
    for sender in senders:
        if sender.error:
            names_by_error[sender.error].append(sender.name)
    for error, names in names_by_error.items():
        yield f"Whether the connections of {compact_hosts(names)} work after the rollback is unknown: {error}"

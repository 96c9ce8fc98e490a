# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks that give new nodes the options of the others, between the look and the verdict.

An *offer* has the options of kube-proxy that a node has found in its own rules or configuration. A new node has none,
so it *asks*. Its options are *provisional* if it has got its rules while the others could not be read.

The look of a new node waits until all hosts of its batch have made their offers. Those of other batches, and those
beyond ``--limit``, have no look, so some are read here. ``kube_proxy/detect/other_nodes.py`` decides on the new node.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.reconcile.result import OFFER
from ...common.cluster.host_nodes import InventoryHost, NodeIndex, node_index
from ...common.command_state import STATE
from ...common.report.results import UNREACHABLE, error_of
from ...common.run_store import once_per_run
from ...common.runtime.delegation import as_delegate
from ...common.runtime.private_names import task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.runtime.time_limit import NodeTimeout, set_timeout
from ...common.selection.host_pattern import hosts_beyond_limit
from ...common.terminal import show_warning
from ...common.variables.settings import KUBE_PROXY, Variables
from ..look.host_record import HostRecord
from ..look.host_settings import HostSettings
from ..look.host_steps import HostSteps
from ..look.offers import NodeOffer, note_offer, noted_offer, noted_offers
from ..records.store import ReviewStore
from ..report.containers import CONTAINER_GROUP
from .play_nodes import ask_other_host, hosts_to_ask
from .protections import free_strategy

#: So many nodes that have had rules are enough. To find them, a run reads at most so many hosts, one after the other.
_ENOUGH, _MOST_HOSTS = 3, 20


def waits_for_others(settings: HostSettings, variables: Variables) -> bool:
    """Return whether the last look has found a new node that can have others beside it."""
    is_new = KUBE_PROXY in settings.modules and noted_offer(settings.host).get("asks")
    return bool(is_new) and len(variables.raw["groups"]["all"]) > 1


def choose_hosts(action: Any, variables: Variables, review: str) -> dict[str, Any]:
    """Return the result of the task: the hosts to read. With the ConfigMap, a new node needs none."""
    is_in_step = not free_strategy(task_of(action).get_play())
    if is_in_step:
        with ReviewStore.locked() as store:
            store.looks_of(review).has_waiting = False
    batch = set(variables.raw["ansible_play_batch"]) if is_in_step else {variables.raw["inventory_hostname"]}
    asking = [HostRecord.read(host).settings for host, offer in noted_offers().items()
              if host in batch and offer["asks"] and not offer["is_configured"]]
    chosen = dict.fromkeys(hosts_to_ask(batch))
    for path in dict.fromkeys(_export_path(settings) for settings in asking if settings):
        hosts = [host for host in _Cluster(action, variables, path).missing_hosts() if host not in STATE.wanted_offers]
        # An inventory often lists the new hosts together.
        for host in hosts[::len(hosts) // _MOST_HOSTS + 1]:
            STATE.wanted_offers.add(host)
            chosen[host] = None
    return {"hosts": [host for host in chosen if not _is_down(host, variables)]}


def read_offer(action: Any, variables: Variables, host: str) -> dict[str, Any]:
    """Note the offer of the host to which the task is delegated. The new nodes report one that cannot be read."""
    own = variables.of_values({**variables.raw["ansible_delegated_vars"][host], "inventory_hostname": host})
    own = own.with_defaults()
    set_timeout(action, str(variables.raw["inventory_hostname"]), NodeTimeout.of(own, 0, has_guard=False))
    with as_delegate(action, variables):
        ask_other_host(HostSteps(action, variables.raw), host)
    offers = [offer for name, offer in noted_offers().items() if name in STATE.wanted_offers and not offer["asks"]]
    if len(offers) >= _ENOUGH or host not in STATE.wanted_offers:
        return shown_as_skipped()
    options = {"state_dir": own.read("kube_nat_state_dir") or own.read("node_state_dir"),
               "mode": own.read("kube_nat_mode"), "backend": own.read("kube_nat_backend") or own.read("node_backend"),
               "node_name": own.read("kube_nat_node_name") or own.read("node_name")}
    with as_delegate(action, variables):
        result = HostSteps(action, variables.raw).command(
            OFFER, {OFFER: {name: str(value) for name, value in options.items() if value}})
    if error := error_of(result):
        show_warning(f"{host}: the options of kube-proxy cannot be read: {error}")
    note_offer(host, result.get(OFFER))
    return {}


def other_nodes(action: Any, variables: Variables, settings: HostSettings, review: str) -> dict[str, Any] | None:
    """Return that option for a new node; None if it would change nothing."""
    path, is_in_step = _export_path(settings), not free_strategy(task_of(action).get_play())
    turn = variables.raw["ansible_play_batch"][0] if is_in_step else settings.host
    option = once_per_run(f"other nodes {review} {turn} {path}", (),
                          lambda _path: _Cluster(action, variables, path).as_option())
    has_values = any(offer["values"] for offer in option["offers"].values())
    return option if has_values or option["unread"] or noted_offer(settings.host)["is_provisional"] else None


class _Cluster:
    """The hosts that are Nodes of one export. If it has no Nodes, all hosts of the play are."""

    def __init__(self, action: Any, variables: Variables, export_path: str) -> None:
        self._task, self._variables = task_of(action), variables
        self._index = node_index(export_path) if export_path else NodeIndex(())
        self._noted = noted_offers()
        nodes = {host: self._nodes_named([host, *offer["names"]]) for host, offer in self._noted.items()}
        self._offers = {host: offer for host, offer in self._noted.items()
                        if not offer["asks"] and (nodes[host] or not self._index.names)}
        self._missing_nodes = self._index.names.difference(*nodes.values())

    def missing_hosts(self) -> list[str]:
        """Return the hosts without an offer that can have one. Only a run without any needs those outside it."""
        if self._index.names and not self._missing_nodes:
            return []
        hosts = list(map(str, self._variables.raw["ansible_play_hosts_all"]))
        if not self._offers and CONTAINER_GROUP not in self._variables.raw["groups"]:
            outside = sorted(set(map(str, self._variables.raw["groups"]["all"])).difference(hosts))
            hosts += list(filter(self._is_missing_node, outside)) or sorted(
                hosts_beyond_limit(self._variables, self._task))
        return [host for host in hosts if host not in self._noted]

    def as_option(self) -> dict[str, Any]:
        """Return the option ``other_nodes``."""
        unread = [] if self._offers else [host for host in self.missing_hosts() if host in STATE.wanted_offers]
        return {"offers": _some_of_each_kind(self._offers), "unread": unread}

    def _is_missing_node(self, host: str) -> bool:
        names = [host]
        # The files of a host outside the run can need another vault password.
        with suppress(AnsibleError):
            of_host = self._variables.raw["hostvars"][host]
            names += [str(of_host[name]) for name in ("ansible_host", "node_name") if name in of_host]
        return not self._missing_nodes.isdisjoint(self._nodes_named(names))

    def _nodes_named(self, names: Iterable[str]) -> Sequence[str]:
        return next(filter(None, (self._index.candidates(InventoryHost(name)) for name in names)), [])


def _some_of_each_kind(offers: Mapping[str, NodeOffer]) -> dict[str, NodeOffer]:
    """Return enough offers for a decision and its message, however large the cluster is."""
    alike: dict[str, list[str]] = {}
    for host, offer in offers.items():
        alike.setdefault(json.dumps(offer["values"], sort_keys=True), []).append(host)
    return {host: {**offers[host], "names": []} for hosts in alike.values() for host in hosts[:_ENOUGH]}


def _export_path(settings: HostSettings) -> str:
    return settings.export.path if settings.export else ""


def _is_down(host: str, variables: Variables) -> bool:
    """Return whether this command has already waited for a host in vain."""
    error = HostRecord.read(host).error
    has_left = host in variables.raw["ansible_play_hosts_all"] and host not in variables.raw["ansible_play_hosts"]
    return host in STATE.timed_out or error.startswith(UNREACHABLE) or (has_left and not error)

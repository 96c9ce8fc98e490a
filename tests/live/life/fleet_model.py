# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What each node must have after the steps so far, by the manual. It uses no code of the collection."""

from __future__ import annotations

import copy
from dataclasses import dataclass, field
from typing import NamedTuple

from live.life.settings import Settings
from live.life.traffic_model import MODULES, Objects, Rules, predict
from support.networks.window_network import ALL_NODES

PROXY = MODULES["kube_nat_chains"]


def _fields(modules):
    return {name for module in modules for name in MODULES[module]}


def _differing(old, new):
    modules = {module for module, fields in MODULES.items() if old.taking(new, fields) != old}
    # A node that gets Calico's rules also gets the chains for floating IPs, even if it has none.
    return modules if old.action or not new.action else modules | {"floating_ip"}


def _like_options(objects):
    """Return the fields of the Services whose edits look like the effect of an option."""
    return [service[key] for service in objects.services.values()
            for key in ("local", "internal_local", "affinity", "external_ips")]


class Effect(NamedTuple):
    """The modules of a node whose options or rules a write changes, and those of them whose rules it changes."""

    changed: set
    written: set


class Undo(NamedTuple):
    """The state of a node before a run with a guard."""

    run: int
    rules: Rules
    stored: Rules
    #: Those whose settings the run has changed, those of them whose rules it has written, and those of a later
    #: run without a guard.
    modules: set
    written: set
    later: set
    has_followed_objects: bool
    #: Whether the run has stored the first options for the follower while kube-proxy ran.
    is_handover: bool
    #: Whether it has stored the first options after kube-proxy had ended, and after such an edit since then.
    has_edit_in_gap: bool
    #: The modules that have got other options.
    edited: set


@dataclass
class NodeModel:
    is_member: bool = True
    is_up: bool = True
    #: In the kernel, and what a restore makes of the disk.
    rules: Rules = Rules()
    stored: Rules = Rules()
    #: ``running``, ``stopped``, or empty if it is not installed.
    follower: str = ""
    is_locked_out: bool = False
    #: Whether the follower has started while it was locked out.
    is_loading: bool = False
    #: Whether the objects in ``stored`` are the follower's, and not those of an export.
    has_followed_objects: bool = False
    has_kube_proxy: bool = False
    #: Whether kube-proxy starts again after each boot, and no step stops it.
    keeps_kube_proxy: bool = False
    is_flushed: bool = False
    #: Whether kube-proxy or a killed follower has written objects that are not saved.
    has_unsaved_objects: bool = False
    #: After the rollback of a handover: the objects that the rules may have in place of those before it.
    other_objects: Objects | None = None
    #: Whether its agent is that of the previous release.
    is_old: bool = False
    #: The runs that have armed a guard here.
    runs: set = field(default_factory=set)
    edit_runs: set = field(default_factory=set)
    undo: Undo | None = None
    #: The edits before that run which are not undone.
    edits: list = field(default_factory=list)
    #: The runs that cannot be undone here, because a later one has taken their place.
    displaced: set = field(default_factory=set)

    @property
    def shares_objects(self):
        return self.is_up and self.follower == "running" and not self.is_locked_out

    @property
    def keeps_objects(self):
        """Whether its follower has written, so that no export counts, even if it is stopped or locked out."""
        return self.is_up and self.has_followed_objects and self.stored.objects is not None

    @property
    def is_followed(self):
        return self.shares_objects and self.stored.objects is not None and not self.has_kube_proxy

    @property
    def undos(self):
        return [*self.edits, *filter(None, [self.undo])]

    def undo_of(self, run):
        return next((undo for undo in self.undos if undo.run == run), None)

    def follow_last_change(self):
        """docs/runbook.md, "What a rollback leaves": only the undo of an edit outlasts the next change."""
        if self.undo and self.undo.edited:
            self.edits.append(self.undo)
        elif self.undo:
            self.displaced.add(self.undo.run)
        self.undo = None

    def keep_handover(self, old, new):
        """Store the options of the rules before a handover. They did not show the limit for external IPs."""
        self.stored = self.stored.taking(new, PROXY).taking(old, ("mode", "node_ports"))
        self.has_followed_objects = True
        if self.is_followed:
            self.other_objects = None

    def restore(self):
        self.rules = self.stored.taking(self.rules, PROXY) if self.has_kube_proxy else self.stored
        self.is_flushed = False


@dataclass
class FleetModel:
    settings: Settings = field(default_factory=Settings)
    nodes: dict = field(default_factory=lambda: {host: NodeModel() for host in ALL_NODES})
    pod: int = 1
    export: Objects | None = None
    #: The key of ``NULLABLE`` whose variable is null.
    null: str = ""
    runs: int = 0
    #: The number of each run that has armed a guard, by its id.
    run_ids: dict = field(default_factory=dict)
    #: The number of the run of the last command that may write; 0 if it has none. None if the log has no such command.
    last_command: int | None = None

    @property
    def objects(self):
        return Objects(copy.deepcopy(self.settings.services), self.pod)

    @property
    def members(self):
        return [host for host, node in self.nodes.items() if node.is_member]

    def rules(self, hosts=ALL_NODES):
        """Return the rules of those hosts that are up."""
        return {host: self.nodes[host].rules for host in hosts if self.nodes[host].is_up}

    @property
    def proxied(self):
        return [host for host, node in self.nodes.items() if node.has_kube_proxy]

    @property
    def off(self):
        return [host for host, node in self.nodes.items() if not node.is_up]

    def connections(self):
        return predict(self.rules(), self.off)

    def follow(self):
        """Let the followers and kube-proxies catch up with the cluster."""
        for node in self.nodes.values():
            if node.has_kube_proxy:
                node.rules, node.has_unsaved_objects = node.rules._replace(objects=self.objects), bool(node.follower)
            elif node.is_followed:
                node.has_unsaved_objects = False
                node.stored, node.has_followed_objects = node.stored._replace(objects=self.objects), True
                node.restore()

    def desired(self, hosts):
        """Return the rules that a write gives to those hosts that are up."""
        desired = {}
        for host in self.rules(hosts):
            node = self.nodes[host]
            # docs/follow.md, "Changes on a followed node": an export never replaces the follower's objects.
            last = node.stored.objects if node.keeps_objects else self.export
            desired[host] = Rules.of(self.settings, host, self.objects if node.shares_objects else last)
            if self.null:
                desired[host] = desired[host].taking(node.stored, self._null_fields())
        return desired

    def lacks_input(self, host):
        """Return whether a null or an incomplete export would take something away from a node."""
        node = self.nodes[host]
        had_dns = any(rules.objects and rules.objects.has_dns for rules in (node.rules, node.stored))
        loses_dns = had_dns and not self.desired([host])[host].objects.has_dns
        return loses_dns or any(getattr(node.stored, name) for name in self._null_fields())

    def _null_fields(self):
        return {"": [], "floating": MODULES["floating_ip"]}.get(self.null, [self.null])

    def effect(self, host, rules, writes_services):
        """Return what a write does to a node. ``writes_services``: whether it changes the rules of Services."""
        node = self.nodes[host]
        written = _differing(node.rules.taking(rules, PROXY), rules)
        if writes_services:
            written.add("kube_nat_chains")
        return Effect(written | self.edited(host, rules), written)

    def edited(self, host, rules):
        """Return the modules to which a write gives other options."""
        return _differing(self.nodes[host].stored._replace(objects=rules.objects), rules)

    def write(self, host, rules, effect, has_guard):
        node = self.nodes[host]
        # docs/runbook.md, "Roll back or remove": newer objects alone neither displace a run nor stop its rollback.
        edited = self.edited(host, rules)
        if effect.changed and has_guard:
            node.follow_last_change()
            node.edit_runs.update([self.runs] if edited else [])
            is_handover = node.has_kube_proxy and node.shares_objects and not node.stored.objects
            is_in_gap = not node.has_kube_proxy and not node.stored.objects and node.rules.objects is not None
            has_edit_in_gap = is_in_gap and _like_options(node.rules.objects) != _like_options(rules.objects)
            node.undo = Undo(self.runs, node.rules, node.stored, effect.changed | _differing(node.stored, rules),
                             effect.written, set(), node.has_followed_objects, is_handover, has_edit_in_gap, edited)
        else:
            for undo in node.undos:
                undo.later.update(edited if undo.edited else effect.changed)
        if "kube_nat_chains" in _differing(node.rules, rules) | _differing(node.stored, rules):
            node.has_followed_objects = node.shares_objects or node.keeps_objects
        node.stored, node.is_old = rules, False
        node.restore()

    def arm(self, run_ids):
        """Begin a run that changes hosts under a guard. ``run_ids``: its id on each of them."""
        self.runs += 1
        self.last_command = self.runs
        for host, run_id in run_ids.items():
            self.run_ids[run_id] = self.runs
            self.nodes[host].runs.add(self.runs)

    def pinned_state(self, host, may_move):
        """Return what a plan pins of a node besides its connections. ``may_move``: not the pod of its rules."""
        node = self.nodes[host]
        is_followed = node.shares_objects or node.keeps_objects
        pod = None if may_move or is_followed else node.rules.objects and node.rules.objects.pod
        return pod, node.stored._replace(objects=None), is_followed, node.has_kube_proxy, self.null

    def undone_by_rollback(self):
        """Return the nodes that have the newest run. docs/runbook.md has the cases without any."""
        nodes = [self.nodes[host] for host in self.members]
        if not all(node.is_up for node in nodes):
            return []
        newest = max(max(node.runs, default=0) for node in nodes) if self.last_command is None else self.last_command
        return [node for node in nodes if node.undo and node.undo.run == newest
                and (node.undo.edited or not self.has_edits(newest, nodes))]

    @staticmethod
    def has_edits(run, nodes):
        """The undo of such a run leaves the nodes alone on which it has only followed the cluster."""
        return any(run in node.edit_runs for node in nodes)

    def roll_back(self, node, undo, is_named):
        """docs/runbook.md, "What a rollback leaves": only with the id, it also undoes later unguarded changes."""
        modules = undo.edited or undo.modules
        if node.undo is undo:
            node.undo = None
        elif node.undo and not node.undo.edited and node.undo.modules & modules:
            node.follow_last_change()
        node.edits = [edit for edit in node.edits if edit is not undo]
        modules = modules if is_named else modules - undo.later
        fields = _fields(modules)
        # docs/runbook.md, "What a rollback leaves": only rules of the run, and none of a running kube-proxy.
        written = _fields(modules & undo.written) - set(PROXY if node.has_kube_proxy else ())
        # docs/follow.md, "Changes on a followed node": a rollback restores the old options with the present endpoints.
        if (node.has_followed_objects or undo.edited) and undo.stored.objects:
            stored = undo.stored._replace(objects=node.stored.objects)
            undo = undo._replace(rules=undo.rules.taking(stored, PROXY), stored=stored)
        elif "objects" in fields:
            if node.has_followed_objects and undo.rules.objects:
                node.other_objects = node.stored.objects
            node.has_followed_objects = undo.has_followed_objects
        # docs/runbook.md, "What a rollback leaves": a module that names pods writes its old options again.
        rewritten = _fields(undo.edited if undo.stored.action else ()) - set(PROXY)
        undo, written = undo._replace(rules=undo.rules.taking(undo.stored, rewritten)), written | rewritten
        if undo.stored.named:
            undo = undo._replace(rules=undo.rules.taking(undo.stored, _fields(["floating_ip", "egress_nat"])))
        node.stored = node.stored.taking(undo.stored, fields)
        node.rules = node.rules.taking(undo.rules, written)
        node.is_flushed = any(getattr(node.stored, name) and not getattr(node.rules, name)
                              for name in ("mode", "action", "interface"))

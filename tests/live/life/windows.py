# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a life that are parts of a change window: review, write and rollback, each with its checks."""

from __future__ import annotations

import json
import re
import shutil
from typing import Any, NamedTuple

from live.life import ingress
from live.life.controller import FIRST_HOST, PLAN
from live.life.fleet_model import PROXY
from live.life.promises import demand
from live.life.traffic_model import ATTEMPTS, first_node, is_about, is_in, kept_out, on_any_node, predict
from live.life.world import NO_OPTIONS, hosts_of, some
from support.harness.waiting import wait_until
from support.networks.window_network import FAR

#: What can happen while the guard of a node is armed.
FAULTS = ("probe_fails", "guard_expires", "controller_dies", "controller_dies_and_node_reboots")
_SHORT_GUARD = 30
_INGRESS_NAME = re.compile(r"([\da-f.:/]+:)?([\d-]+/(tcp|udp)_?)+")
_STRICT = ("-e", '{"node_refuse": [], "nodenet_strict": true}')


class Change(NamedTuple):
    """What a run is asked to do."""

    #: The rules of its hosts that are up.
    old: dict
    new: dict
    #: The connections that only the old rules pass, if all pods answer.
    losses: set
    #: The hosts that get their objects from the follower, and the export for the others.
    followed: set
    export: str
    #: ``FleetModel.pinned_state`` of each host, and whether the run is the guarded play.
    states: dict
    two_plays: bool
    #: The host and the name of each ingress entry that must be refused.
    ingress_harms: set
    #: The names in the ingress lists that it edits. Whether the others are refused depends on all ways in.
    edited_entries: set

    @property
    def moves(self):
        """The old host, the new host and the new pod of each floating IP that leaves a host for another."""
        return {address: (old, new, pod) for new in self.new for address, pod in self.new[new].floating.items()
                for old in self.old if address in self.old[old].floating.keys() - self.new[old].floating.keys()}

    @property
    def has_unchecked_move(self):
        """docs/losses.md, "Several plays and batches": a play knows only what earlier ones have written."""
        return self.two_plays and any(old == FIRST_HOST or (new == FIRST_HOST and address in self.old[new].floating)
                                      for address, (old, new, _pod) in self.moves.items())

    @property
    def may_have_losses(self):
        """docs/losses.md, "What is a loss": to block a range without Services is a loss, even if it is unused."""
        # A loss for other clients can be one that the entries hide from those of the test.
        unfiltered = ({host: rules._replace(ingress=()) for host, rules in side.items()}
                      for side in (self.old, self.new))
        return bool(self.ingress_harms or self.edited_entries or _losses(*unfiltered)) or any(
            is_in(address, self.new[host].ranges - self.old[host].ranges)
            for host in self.new for address in FAR.values())

    def alters_connections(self, host: str) -> bool:
        """Return whether a host gets other connections, apart from the rolling update."""
        return predict({host: _without_pod(self.old[host])}) != predict({host: _without_pod(self.new[host])})

    def is_part_of(self, other):
        """Return whether its hosts get the same change in both, apart from the rolling update."""
        return all(host in theirs and _without_pod(rules) == _without_pod(theirs[host])
                   for ours, theirs in ((self.old, other.old), (self.new, other.new)) for host, rules in ours.items()
                   ) and self.losses <= other.losses and self.ingress_harms <= other.ingress_harms


def _losses(old, new):
    """A node without rules can lose only what its pods reach. To keep a client out is the purpose of an entry."""
    return {attempt for attempt in predict(old).keys() - predict(new).keys() - kept_out(new).keys()
            if attempt.host != "neighbour" or old[first_node(attempt)].objects}


def _without_pod(rules):
    return rules._replace(objects=rules.objects and rules.objects._replace(pod=0))


class Review(NamedTuple):
    """What a reviewer has read."""

    change: Change
    #: The subjects of its losses, and the names in the option that it has printed.
    subjects: list
    printed: str
    #: The names for a run without the pin.
    exact: str
    #: Whether it has no gate, and leaves refusals to ``nodenet_strict``.
    is_strict: bool
    way: str

    def shows(self, attempts):
        """Return those connections of which it has said that they will fail."""
        working = predict(self.change.new)
        # docs/losses.md, "Accept a loss": an exact name stays valid in batches, with --limit and while pods move.
        failing = {on_any_node(attempt) for attempt in ATTEMPTS
                   if attempt not in working and first_node(attempt) in (None, *self.change.new)}
        return {attempt for attempt in attempts if on_any_node(attempt) in failing and is_about(attempt, self.subjects)}


def is_undone(run):
    """docs/runbook.md, "What a rollback leaves": it fails afterwards if a Service leads to a pod that has ended."""
    return not run.code or "Services have dead endpoints" in run.flat


class Windows:
    """The methods ``review``, ``write`` and ``rollback`` are steps."""

    def __init__(self, world, events):
        self._world, self._events, self._model, self._controller = world, events, world.model, world.controller
        self.last_review = None
        #: ``written``, ``refused`` or ``failed``, for the last write.
        self.outcome = ""

    def _change(self, way, limit, export, two_plays):
        """Return the hosts of a run, its options, and what it is asked to do."""
        model = self._model
        hosts = [host for host in model.members if host in limit] or model.members
        self._world.export(export)
        old, new = model.rules(hosts), model.desired(hosts)
        may_move = self._controller.variables["nodenet_current_endpoints"]
        # docs/losses.md, "What a review cannot see": a verdict is only about the hosts that it has read.
        change = Change(old, new, _losses(old, new),
                        {host for host in old if model.nodes[host].shares_objects or model.nodes[host].keeps_objects},
                        (self._controller.folder / "cluster.json").read_text(),
                        # docs/losses.md: a plan pins the entries of node_expect.
                        {host: (model.pinned_state(host, may_move), way == "guarded") for host in old}, two_plays,
                        self._ingress_harms(new),
                        {entry.name for host, rules in new.items() if rules.ingress != model.nodes[host].stored.ingress
                         for entry in (*rules.ingress, *model.nodes[host].stored.ingress)})
        return hosts, [f"--limit={','.join(hosts)}"] if hosts != model.members else [], change

    def _ingress_harms(self, new):
        """Return ``Change.ingress_harms``, and let the nodes track the connections that it needs."""
        model = self._model
        harms = {(host, name) for host, rules in new.items()
                 for name in ingress.refused(host, model.nodes[host].stored.ingress, rules.ingress)}
        if all(rules.ingress == model.nodes[host].stored.ingress for host, rules in new.items()):
            return harms
        closed = kept_out({host: rules._replace(ingress=new.get(host, rules).ingress)
                           for host, rules in model.rules().items()})
        # A client that has got in only during a flush is no loss.
        newly = closed.keys() - kept_out({host: rules._replace(ingress=model.nodes[host].stored.ingress)
                                          for host, rules in model.rules().items()}).keys()
        in_use = self._world.check_connections().keys() & newly if model.settings.in_use else set()
        self._world.track_only(in_use)
        return harms | {closed[attempt] for attempt in in_use}

    def _may_fail(self, change):
        """Return whether a run has faulty input that its nodes need not notice."""
        has_old_follower = any(self._model.nodes[host].is_old for host in change.followed)
        # docs/follow.md, "Changes on a followed node": rules that are newer than all known objects stop a run.
        lacks_objects = any(node.has_unsaved_objects and not node.shares_objects
                            for node in map(self._model.nodes.get, change.old))
        return bool(self._model.null) or lacks_objects or (has_old_follower and not self._model.export.has_dns)

    def _must_fail(self, hosts):
        """Return whether a run must fail for another reason than a loss."""
        return any(not self._model.nodes[host].is_up or self._model.lacks_input(host) for host in hosts)

    def review(self, way, limit=(), export="new", two_plays=False, strict=False):
        hosts, options, change = self._change(way, limit, export, two_plays)
        playbook, name = ["metal.nodenet.plan"], "plan.json"
        if way != "plan":
            playbook, name = [*_playbook(way, two_plays=two_plays), "--check", "--diff"], "review.json"
        older, self.last_review = self._controller.report(name), None
        run = self._world.run(*playbook, *options, *(_STRICT if strict else ()))
        report = self._controller.report(name)
        demand(report is None or report != older or not run.code, 1, f"the review has failed, and left an older {name}")
        if self._must_fail(hosts):
            demand(run.code and (not report or report["verdict"]["result"] != "no loss"), 1,
                   "the review says no loss, although a host is down or its input is incomplete")
            return
        if run.code and self._may_fail(change):
            return
        demand(report, 2, "the review has failed without a report")
        self._world.addresses.check_review(hosts, self._world.addresses.check(), run, report)
        subjects = sorted({harm["subject"] for harm in report["verdict"]["harms"]} - {""})
        printed = re.findall(r"accept it with: -e nodenet_accept=([\w./:@+,-]+)", run.flat)
        exact = ",".join(report["verdict"].get("accept", ()))
        review = Review(change, subjects, printed[0] if printed else "", exact, strict, way)
        # docs/follow.md, "Upgrade the collection": an older follower shares no objects with a plan.
        if any(self._model.nodes[host].is_old for host in change.followed):
            return
        named = {subject for subject in subjects if _INGRESS_NAME.fullmatch(subject)}
        harmful = {name for _host, name in change.ingress_harms}
        demand(harmful <= named <= harmful | change.edited_entries, 14,
               f"the review names {sorted(named)} instead of {sorted(harmful)}")
        demand(run.code or strict or not harmful, 14, f"the review passes with {sorted(harmful)}")
        hidden = change.losses - review.shows(change.losses)
        demand(not hidden, 1, f"the review names {subjects}, but not {some(hidden)}")
        demand(run.code or strict or not change.losses, 1, f"the review passes with {some(change.losses)}")
        demand(change.may_have_losses or change.has_unchecked_move or not run.code, 2,
               f"the review fails, and names {subjects}")
        demand(printed or not run.code, 1, "the refusal has no option that accepts it by names")
        shutil.copy(self._controller.folder / "reports" / name, self._controller.folder / PLAN)
        self.last_review = review

    def write(self, way, limit=(), export="new", pin=False, accept="", serial=False, fault="", victim="", again=True,
              two_plays=False, pod_goes=False, unguarded=False):
        """``way``: ``apply``, ``role``, or ``guarded`` for one play of the role with ``node_probe_expectations``.

        ``accept``: ``printed`` or ``names`` for what the last review has shown, ``all``, or ``no_gate``.
        ``pin``: true, or ``play``. ``pod_goes``: the new pods of floating IPs that move are gone during the run.
        ``unguarded``: with ``nodenet_commit_confirm: false``.
        """
        world, model, review = self._world, self._model, self.last_review
        before = world.check_connections()
        hosts, options, change = self._change(way, limit, export, two_plays)
        pin = bool(review and accept != "no_gate") and pin
        if review and review.is_strict and (pin or accept == "printed"):
            accept = "names"
        gone = {address: move for address, move in change.moves.items() if pod_goes and not fault}
        serial = serial or fault in FAULTS[1:]
        command = [*_playbook(way, serial, two_plays, pin), *options, *_gate_options(review, pin, accept)]
        if unguarded:
            command += ["-e", "nodenet_commit_confirm=false"]
        # With the same path in the inventory, apply is pinned, too.
        by_host = {host: {"nodenet_plan": PLAN} for host in hosts if pin == "play"}
        lacking = [host for host in change.old if model.lacks_input(host)]
        # docs/variables.md, "Empty, null and undefined": each node judges a null alone, so others may have written.
        has_obstacle = self._must_fail(hosts) or self._may_fail(change) or any(
            model.nodes[host].has_kube_proxy for host in hosts)
        may_be_refused = gone or self._may_be_refused(change, pin, accept)
        old_fleet = model.rules()
        earlier_guards = {host: world.machines[host].last_guard() for host in change.old}
        effects = self._watch_effects(change)

        with world.without_pods({pod for _old, _new, pod in gone.values()}):
            run, probed = self._run(command, change, fault, victim, by_host)
        has_fault = bool(fault) and victim in probed
        self.outcome = "written" if not run.code else "failed" if has_fault or has_obstacle else "refused"
        if has_fault and fault != "probe_fails":
            guarded, rolled_back = probed, [victim]
        else:
            guarded, rolled_back = self._ended_guards(earlier_guards)
        demand(victim in rolled_back or not has_fault, 3, f"{victim} is not rolled back after {fault}")
        demand(self.outcome == "failed" or not rolled_back, 2, f"{rolled_back} are rolled back without a fault")
        if unguarded:
            demand(not guarded, 3, f"the guard is switched off, but {guarded} had one")
        elif not run.code:
            exposed = [host for host in change.old if host not in guarded and change.alters_connections(host)]
            demand(not exposed, 3, f"the run succeeds without a guard on {exposed}")
        written = self._note_write(run, hosts, guarded, rolled_back, effects())
        for host in rolled_back:
            if not model.nodes[host].stored.objects and world.has_options(host):
                model.nodes[host].keep_handover(change.old[host], change.new[host])
        demand(run.code or not has_fault, 3, f"the run succeeds after {fault}")
        demand(not set(written) & set(lacking), 4 if model.null else 1, f"{lacking} got a null or an incomplete export")
        if self.outcome == "refused":
            demand(may_be_refused, 2, "the run has failed without a reason")
            _check_refusal(run, change, written)
        if pin:
            self._check_pin(change, written)
        self._check_ingress(change, old_fleet, written, pin, accept)
        broken = before.keys() - world.check_connections(3 if run.code else 0).keys()
        # No rule is to blame for a pod whose node is off.
        broken &= _losses(old_fleet, model.rules())
        broken |= {attempt for attempt in before if gone.get(attempt.destination, [""])[0] in written}
        if run.code:
            # docs/troubleshooting.md, "Events": a reboot restores the last-applied configuration.
            if has_fault and fault.endswith("reboots"):
                broken = {attempt for attempt in broken if first_node(attempt) != victim}
            # Its "Apply": confirmed nodes keep the new state, so a failure can stop a move halfway.
            named = ", ".join(re.findall(r"Floating IP (.*?): removed from", run.flat)).split(", ")
            broken -= {attempt for attempt in broken - change.losses if attempt.destination in named}
        unaccepted = broken - self._accepted(broken, pin, accept)
        demand(not unaccepted, 1, f"broken: {some(unaccepted)}")
        if again and not run.code and not has_obstacle:
            second = world.run(*command, by_host=by_host)
            demand(not second.code and not second.changed(), 7, "the same command has failed or changed a node")

    def _watch_effects(self, change):
        """Return a function that tells, after a write, what it has done to each host if it has written there.

        The model does not know which options and which fields of a Service end up in rules. If nothing else differs,
        it compares the kernel's rules before and after the write.
        """
        def effects():
            seen = {host: listing != machines[host].service_rules() for host, listing in listings.items()}
            return {host: effect[seen.get(host, known[host])] for host, effect in possible.items()}

        model, machines = self._model, self._world.machines
        known = {host: _writes_services(model.nodes[host], rules) for host, rules in change.new.items()}
        listings = {host: machines[host].service_rules() for host in known if known[host] is None}
        possible = {host: {writes: model.effect(host, rules, writes) for writes in (False, True)}
                    for host, rules in change.new.items()}
        return effects

    def _check_offer(self, run, guarded):
        """Check the undo in the result of a write. ``guarded``: the hosts that it has changed under a guard."""
        if not run.code and set(self._model.proxied) & run.count("ok").keys():
            self._world.counts["write passed beside kube-proxy"] += 1
        if not run.code and not self._controller.commit:
            offers = [line for line in self._controller.report("result.json")["advice"]
                      if "metal.nodenet.rollback" in line]
            demand(bool(offers) == bool(guarded), 10, f"the run has changed {guarded}, and offers {offers}")
            covered = {host for line in offers if line.startswith("To undo this run:")
                       for host in hosts_of(line, guarded)}
            demand(covered >= set(guarded), 10, f"the run has changed {guarded}, but its undo is for {sorted(covered)}")

    def _run(self, command, change, fault, victim, by_host):
        """Run a write with its fault. Return the run, and the hosts on which it has come to the probe."""
        def probe(host):
            probed.append(host)
            has_short_guard = host in short_guard
            if self._model.nodes[host].is_followed and not has_short_guard:
                self._world.check_under_guard(host, change.new[host])
            if host != victim or not fault:
                return 0
            if fault.startswith("controller_dies"):
                self._controller.kill()
            if has_short_guard:
                wait_until(lambda: self._world.watch_endpoints() or not self._world.machines[host].status()["guard"],
                           "the guard has expired", longest_pause=3)
            return int(fault == "probe_fails")

        probed, short_guard = [], {}
        if fault in ("guard_expires", "controller_dies"):
            short_guard[victim] = {"nodenet_commit_confirm_timeout": _SHORT_GUARD, "nodenet_node_timeout": 240}
        expired = {host: self._world.machines[host].expired_run() for host in short_guard}
        by_host = {host: {**by_host.get(host, {}), **short_guard.get(host, {})} for host in self._model.members}
        run = self._world.run(*command, by_host=by_host, probe=probe)
        # On a busy machine, the short guard can expire before the probe starts.
        probed += [host for host in short_guard
                   if host not in probed and self._world.machines[host].expired_run() not in (None, expired[host])]
        if fault.endswith("reboots") and victim in probed:
            self._events.reboot(victim)
        return run, probed

    def _ended_guards(self, earlier: dict[str, dict[str, Any]]) -> tuple[list[str], list[str]]:
        """Return the hosts that have had a guard since ``earlier``, and those of them that were rolled back.

        docs/runbook.md, "Batches": a failure undoes its whole batch. The role chooses the batches,
        so the nodes tell which of them have confirmed. The check of the connections then shows whether that is true.
        """
        machines = self._world.machines
        armed = [host for host in earlier if machines[host].has_armed_guard()]
        demand(not armed, 3, f"the run has left an armed guard on {armed}")
        ended = {host: last["outcome"] for host in earlier if (last := machines[host].last_guard()) != earlier[host]}
        return list(ended), [host for host, outcome in ended.items() if outcome != "confirmed"]

    def _note_write(self, run, hosts, guarded, rolled_back, effects):
        """Tell the model what a run has done by its exit code, its guards and its recap. Return the changed hosts."""
        model, desired = self._model, self._model.desired(hosts)
        with_undo = [host for host in guarded if host in rolled_back or effects[host].changed]
        edited = [host for host in with_undo if host not in rolled_back and model.edited(host, desired[host])]
        self._check_offer(run, edited or with_undo)
        if with_undo:
            model.arm({host: self._world.machines[host].last_guard()["run_id"] for host in with_undo})
        changed = [host for host in desired if (host in guarded or run.changed(host)) and host not in rolled_back]
        for node in map(model.nodes.get, rolled_back):
            if node.shares_objects and not node.stored.objects:
                node.other_objects = node.rules.objects and model.objects
        for host in changed:
            model.write(host, desired[host], effects[host], has_guard=host in guarded)
        if run.code:
            return changed
        for host, rules in desired.items():
            model.nodes[host].stored = rules
            model.nodes[host].restore()
        return list(desired)

    def _may_be_refused(self, change, pin, accept):
        review = self.last_review
        is_reviewed = review and change.is_part_of(review.change)
        if pin:
            # docs/losses.md, "What a plan pins"
            may_move = self._controller.variables["nodenet_current_endpoints"]
            all_follow = review.change.followed == review.change.old.keys()
            has_same_input = change.export == review.change.export or may_move or all_follow
            if not (is_reviewed and change.states.items() <= review.change.states.items() and has_same_input):
                return True
        if change.has_unchecked_move and not (accept and is_reviewed and review.change.two_plays):
            return pin or accept not in ("all", "no_gate")
        if any(self._model.nodes[host].is_old for host in change.followed):
            return accept not in ("all", "no_gate")
        return change.may_have_losses and accept not in ("all", "no_gate") and not (accept and is_reviewed)

    def _accepted(self, broken, pin, accept):
        """Return those of the broken connections that the operator has agreed to lose."""
        review = self.last_review
        if accept in ("all", "no_gate") and not pin:
            return broken
        if not accept or not review:
            return set()
        if accept == "names" and not pin:
            # docs/losses.md, "Accept a loss": a name without codes accepts every loss of its subject.
            return {attempt for attempt in broken if is_about(attempt, review.subjects)}
        return review.shows(broken)

    def _check_ingress(self, change, old_fleet, written, pin, accept):
        """Check that each harm of an ingress entry was accepted on the hosts that have got it."""
        harms = {name for host, name in change.ingress_harms if host in written}
        if accept in ("all", "no_gate") and not pin:
            accepted = harms
        else:
            accepted = set(self.last_review.subjects if accept and self.last_review else ())
        demand(harms <= accepted, 14, f"{written} have got {sorted(harms - accepted)}")
        if any(rules.ingress != old_fleet[host].ingress for host, rules in change.new.items()):
            kind = "with a harm" if change.ingress_harms else "without a harm"
            self._world.counts[f"ingress edit {kind} was {self.outcome}"] += 1

    def _check_pin(self, change, written):
        """Check that a pinned run has given each host the connections of the review, apart from what may move."""
        for host in written:
            rules, reviewed = change.new[host], self.last_review.change.new.get(host)
            demand(reviewed, 1, f"the pinned run has changed {host}, which was not reviewed")
            if host in change.followed:
                reviewed = reviewed._replace(objects=rules.objects)
            elif self._controller.variables["nodenet_current_endpoints"]:
                services = {name: {**service, "endpoint": rules.objects.services[name]["endpoint"]}
                            for name, service in reviewed.objects.services.items()}
                objects = reviewed.objects._replace(services=services, pod=rules.objects.pod)
                reviewed = reviewed._replace(objects=objects)
            connections = predict({host: rules})
            others = {attempt for attempt, _arrival in connections.items() ^ predict({host: reviewed}).items()}
            demand(not others or rules == change.old[host], 1, f"the run differs from its plan in {some(others)}")

    def rollback(self):
        model = self._model
        nodes = model.undone_by_rollback()
        run = self._world.run("metal.nodenet.rollback")
        # docs/runbook.md, "Roll back or remove": a rollback stops rather than undo later changes without a guard.
        demand(is_undone(run) or not nodes or any(node.undo.later & node.undo.modules for node in nodes), 3,
               "the rollback has failed")
        for host, node in model.nodes.items():
            if is_undone(run) and any(node is undone for undone in nodes):
                self.note_rollback(host, node.undo, run, is_named=False)
        self._world.check_connections(3)

    def note_rollback(self, host, undo, run, is_named):
        """docs/follow.md, "Roll back a handover": the follower keeps options, or the rollback warns."""
        node = self._model.nodes[host]
        stored = node.stored
        self._model.roll_back(node, undo, is_named)
        if node.has_kube_proxy:
            self._world.counts["node rolled back beside kube-proxy"] += 1
        if not node.follower or node.stored.objects or not stored.objects:
            return
        if not node.has_kube_proxy and undo.rules.objects and (undo.is_handover or self._world.has_options(host)):
            node.keep_handover(undo.rules, stored)
        else:
            demand(NO_OPTIONS in run.flat, 8, f"the rollback does not warn about {host}")


def _writes_services(node, new):
    """Return whether a write changes the rules of Services on a node. None if only the kernel can tell."""
    old = node.rules
    if node.has_kube_proxy or old.taking(new, PROXY) == old:
        return False
    # The rules of a follower also change by themselves.
    return True if node.is_followed or not old.objects or old.objects.pod != new.objects.pod else None


def _check_refusal(run, change, written):
    demand(not written or (change.two_plays and written == [FIRST_HOST]), 3,
           f"the run was refused after it had changed {written}")
    if any(change.old[host] != change.new[host] for host in written):
        demand("already written" in run.flat and "No node was changed" not in run.flat, 3,
               f"the refusal does not say that {written} has changed")


def _playbook(way, serial=False, two_plays=False, pin=False):
    prefix = "pinned-" if pin == "play" else ""
    if way == "role":
        return [prefix + ("two.yml" if two_plays else "serial.yml" if serial else "site.yml")]
    playbook = f"{prefix}guarded.yml" if way == "guarded" else "metal.nodenet.apply"
    return [playbook, *(["-e", "nodenet_serial=1"] if serial else [])]


def _gate_options(review, pin, accept):
    if accept == "no_gate":
        return ["-e", '{"node_refuse": []}']
    options = ["-e", f"nodenet_plan={PLAN}"] if pin is True else []
    if pin and review.is_strict:
        return [*options, *_STRICT]
    names = {"all": "*", "printed": review and (review.printed if pin else review.exact)}
    if names.get(accept):
        options += ["-e", f"nodenet_accept={names[accept]}"]
    elif accept == "names" and review:
        options += ["-e", json.dumps({"nodenet_accept": review.subjects})]
    return options

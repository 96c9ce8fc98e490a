# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A step as a line of text, and the random choice of the next one."""

from __future__ import annotations

import json
import shlex
from contextlib import suppress
from typing import NamedTuple

from live.life.address_events import MOVE_FAULTS, PODS
from live.life.events import PRECONDITIONS, is_possible
from live.life.ingress import edited_entries, first_entries
from live.life.settings import NULLABLE
from live.life.windows import FAULTS
from support.networks.window_network import ALL_NODES, pods_on


class LifeStep(NamedTuple):
    """Such as ``write way=apply pin=true``. With ``pods=before`` or ``pods=during``, a rolling update goes on."""

    name: str
    arguments: dict

    def __str__(self):
        return shlex.join([self.name, *(
            f"{key}={value if isinstance(value, str) else json.dumps(value, separators=(',', ':'))}"
            for key, value in self.arguments.items())])

    def kinds(self):
        """Yield what the statistics count."""
        yield self.name
        for key, value in self.arguments.items():
            if key == "pods":
                yield f"pods move {value} a step"
            elif self.name != "edit" and value and key not in ("host", "victim", "number"):
                yield f"{self.name} {key}={value}" if isinstance(value, str) else f"{self.name} {key}"


def parse(text):
    """Return the steps in the lines of a text. ``#`` begins a comment."""
    steps = []
    for name, *words in filter(None, (shlex.split(line, comments=True) for line in text.splitlines())):
        arguments = dict(word.split("=", 1) for word in words)
        for key, value in arguments.items():
            with suppress(ValueError):
                arguments[key] = json.loads(value)
        steps.append(LifeStep(name, arguments))
    return steps


def first_step(chance):
    absent, proxied = chance.choice([[], [], ["node3"]]), chance.choice([[], [], [], ["node2"]])
    kept = chance.choice([[], ["node1"], ["node1"], ["node1", "node3"]])
    return LifeStep("begin", {
        "mode": chance.choice(["iptables", "nftables"]), "dataplane": chance.choice(["iptables", "nftables"]),
        "current_endpoints": chance.random() < 0.4, "upgrade": chance.random() < 0.25, "absent": absent,
        "followed": [host for host in ALL_NODES if host not in absent and chance.random() < 0.4],
        "proxied": proxied, "kept": [host for host in kept if host not in absent],
        "way": chance.choice(["role", "apply", "guarded"]), "addresses": chance.choice(["all", "some"]),
        "localnet": chance.random() < 0.6, "ingress": first_entries(chance)})


def next_step(chance, model, windows, last):
    """Return any step that is possible. Those that operators take after the last one are more likely."""
    weights = _weights(model, windows, last)
    hosts = {name: [host for host in ALL_NODES if is_possible(model, name, host)] for name in PRECONDITIONS}
    names = [name for name in weights if hosts.get(name, True)]
    [name] = chance.choices(names, [weights[name] for name in names])
    arguments = {}
    if name in hosts:
        arguments = {"host": chance.choice(hosts[name])}
        if name == "reschedule":
            arguments.update(pod=chance.choice(["mail", *PODS]), reuse=chance.random() < 0.5)
    elif name == "move_address":
        arguments = {"fault": chance.choice(["", *MOVE_FAULTS]), "victim": chance.choice(["old", "new"])}
    elif name == "edit":
        arguments = _edit(chance, model, windows)
    elif name == "null":
        arguments = {"variable": chance.choice(["allowed", *NULLABLE])}
    elif name in ("review", "write"):
        arguments = _run(chance, model, windows, name)
    if pods := chance.choice(["", "before", "during" if name in ("review", "write", "rollback") else "before"]):
        arguments["pods"] = pods
    return LifeStep(name, arguments)


def printed_step(chance, number):
    """Return the step that runs a printed command."""
    pods = chance.choice(["", "before", "before", "during"])
    return LifeStep("printed", {"number": number, **({"pods": pods} if pods else {})})


def _weights(model, windows, last):
    weights = {**dict.fromkeys(PRECONDITIONS, 2), "leave": 1, "join": 8, "up": 16, "let_in": 4, "lock_out": 4,
               "stop_kube_proxy": 12, "heal": 6, "edit": 24, "review": 4, "write": 12, "rollback": 3, "verify": 2,
               "repair": 8, "null": 3, "other_controller": 1,
               "reschedule": 12, "cut_off": 4, "flap": 4, "new_mac": 4, "intruder": 3, "strict_filter": 3,
               "move_address": 8}
    if last.name in ("begin", "start_kube_proxy"):
        weights.update(roll_back_handover=16)
    elif last.name in ("follow", "roll_back_handover"):
        weights.update(release_in_outage=24)
    if model.null:
        weights.update(null=0, verify=0, roll_back_handover=0, release_in_outage=0, repair=0, intruder=0,
                       strict_filter=0, move_address=0,
                       value_returns=4 if last.name == "null" else 40)
    if last.name in ("edit", "join", "null", "down", "stop_kube_proxy", "other_controller"):
        weights.update(edit=4, review=8 if windows.last_review else 40, write=30)
    elif last.name == "review":
        weights.update(write=70, edit=24, review=0, other_controller=14)
    elif last.name == "write":
        weights.update(rollback=6 if last.arguments.get("unguarded") and windows.outcome == "written" else 30)
    return weights


def _edit(chance, model, windows):
    """Return random edits, or the move of a pod: if possible, one of a Service whose loss was just reviewed."""
    if chance.random() < 0.4:
        return {"ingress": edited_entries(chance, model.settings.ingress or ()), "in_use": chance.random() < 0.5}
    subjects = " ".join(windows.last_review.subjects) if windows.last_review else ""
    reviewed = [name for name in model.settings.services if name in subjects]
    if chance.random() < (0.6 if reviewed else 0.15):
        name = chance.choice(reviewed or list(model.settings.services))
        return {f"{name}.endpoint": chance.choice([None, None, *pods_on(model.rules())])}
    return model.settings.random_edits(chance)


def _run(chance, model, windows, name):
    is_reviewed = name == "write" and windows.last_review
    ways = {"role": 1, "plan": 1, "guarded": 1} if name == "review" else {"role": 2, "apply": 3, "guarded": 2}
    if is_reviewed and windows.last_review.way == "guarded":
        ways["guarded"] = 12
    arguments = {"way": chance.choices(list(ways), list(ways.values()))[0],
                 "export": chance.choices(["new", "old", "incomplete"], [12, 10 if is_reviewed else 2, 1])[0]}
    usable = [host for host in model.rules() if not model.nodes[host].has_kube_proxy]
    if usable and usable != model.members and chance.random() < 0.5:
        arguments["limit"] = usable
    elif chance.random() < 0.25:
        arguments["limit"] = sorted(chance.sample(model.members, max(1, len(model.members) - chance.randint(1, 2))))
    if arguments["way"] == "role" and chance.random() < 0.4:
        arguments["two_plays"] = True
    if name == "review":
        return {**arguments, "strict": chance.random() < 0.3}
    arguments["pod_goes"] = chance.random() < 0.4
    arguments.update(serial=chance.random() < 0.25, accept=chance.choice(["", "", "all", "no_gate"]))
    if any(node.is_followed for node in model.nodes.values()) and chance.random() < 0.25:
        arguments.update(outage=True, export="old")
    if is_reviewed:
        arguments.update(pin=chance.choice([False, True, "play"]),
                         accept=chance.choice(["", "names", "all", *["printed"] * 4]))
    if arguments["way"] == "role":
        # A plan pins the guard, and a strict write demands one.
        arguments["unguarded"] = not arguments.get("pin") and chance.random() < 0.5
    elif chance.random() < 0.4:
        # The other faults need a victim that is alone in its batch.
        faults = FAULTS if arguments["way"] == "apply" else FAULTS[:1]
        arguments.update(fault=chance.choice(faults), victim=chance.choice(arguments.get("limit", model.members)))
    return {key: value for key, value in arguments.items() if value}

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the cluster and the results of modules with a plan."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Protocol

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.lenient import mapping_in
from ....module_utils.harms.shown_losses import ShownLosses
from ....module_utils.messages import first_names
from ....module_utils.reconcile.outlook_fields import FLOATING_IPS
from ....module_utils.reconcile.result import DESIRED_SHA256, OLDER_OBJECTS, OWN_SHA256, SHA256_BESIDE_PODS
from ....module_utils.stored.format import StateError
from ....module_utils.system.end_state import HostItem
from ...common.cluster.file import load_items
from ...common.plan_value import name_of_plan
from ...common.report.values import first_of
from ...common.variables.protections import PROTECTING, protects_less
from ...common.variables.settings import KUBE_PROXY, Options
from ...common.variables.variable_table import Pin
from ..journal.written import written_so_far
from ..judge.node_traffic import node_traffic
from ..records.store import ReviewStore
from .end_state import END_STATES, ReadItems, other_end_state
from .module_changes import unreviewed
from .objects import fixed_part, other_objects, unreviewed_objects
from .pins import changed_entries, changed_options, has_entries, option_edits, pinned_part, weaker_settings
from .plan_file import PLAN_AGAIN, is_planned_input, read_pinned_plan, snapshot_path
from .stale import stale_cause
from .window_settings import PlaySettings, WindowSettings

_Results = Mapping[str, Mapping[str, Any]]


class CheckedModules(Protocol):
    """The modules of one host after their check. A comparison asks them why they differ from the plan."""

    #: The arguments that each module has got on the node.
    sent: dict[str, Mapping[str, Any]]

    def options(self, module: str) -> Options:
        """Return the options that the variables give a module."""

    def outlook(self, results: _Results) -> dict[str, Any] | None:
        """Return the entries of the node before and after the change."""


class EnforcedPlan:
    """A plan.json. Methods return what is not as planned; an empty text if everything is."""

    def __init__(self, name: str, current_endpoints: bool) -> None:
        """``name``: the path as the user wrote it. Raises ``StateError``."""
        path = os.path.realpath(os.path.expanduser(name))
        if path in ReviewStore.read().replaced_plans:
            raise StateError(f"nodenet_plan: this run has replaced {name} with a new review, because an earlier play "
                             "was not pinned. Read that review, and pass it with -e nodenet_plan")
        self._name, self._plan = name_of_plan(name), read_pinned_plan(path, name)
        self._plan["snapshot"]["path"] = snapshot_path(self._plan, path)
        self._review = self._plan.get("review") if current_endpoints else None
        if current_endpoints and not self._review:
            raise StateError(f"nodenet_current_endpoints: true needs a plan that was made with it, but {self._name} "
                             "was not. Make a new plan with this variable, or write without it")

    @property
    def has_snapshot(self) -> bool:
        """Whether all hosts of the plan had the same cluster."""
        return bool(self._plan["snapshot"].get("sha256"))

    @property
    def snapshot(self) -> str:
        """The path of the objects that the plan was made from."""
        return str(self._plan["snapshot"]["path"])

    @property
    def created(self) -> Any:
        """When the plan was made."""
        return self._plan.get("created")

    def has_host(self, host: str) -> bool:
        """Return whether the plan has a host, which may have no modules."""
        return host in self._plan["hosts"]

    def input_problem(self, snapshot: Mapping[str, Any]) -> str:
        """Compare the result of ``cluster_snapshot`` with the input of the plan."""
        path = snapshot.get("path", "")
        if self._review:
            current = fixed_part(load_items(path) if path else [], self._review["modules"])
            found = first_of(unreviewed_objects(self._review, current), "; ")
            return found and f"More than endpoints has changed since the plan: {found}. {PLAN_AGAIN.capitalize()}"
        if is_planned_input(self._plan, path):
            return ""
        objects = self._changed_objects(path)
        return (f"The input has changed since the plan{objects and ': '}{objects}. {self._name} was created at "
                f"{self._plan.get('created')} from {self._plan['snapshot'].get('sha256') or 'no snapshot'}, but the "
                f"input is now {snapshot.get('sha256') or 'no snapshot'}. {written_so_far()}. "
                f"{PLAN_AGAIN.capitalize()}. If endpoints keep changing, review and write with "
                "nodenet_current_endpoints, or write the planned input with nodenet_planned_input")

    def _changed_objects(self, path: str) -> str:
        """Return the objects that differ; empty if the snapshot of the plan is gone."""
        paths = [str(self._plan["snapshot"].get("path")), path]
        if all(map(os.path.isfile, paths)):
            with suppress(ClusterFileError, StateError, OSError):
                old, new = map(load_items, paths)
                fixed = unreviewed_objects(fixed_part(old, MODULE_ORDER), fixed_part(new, MODULE_ORDER))
                return first_of(fixed, "; ") or first_of(other_objects(old, new), "; ")
        return ""

    def weaker_settings(self, host: str, settings: WindowSettings, hosts: int) -> Iterator[str]:
        """Compare the settings of one host of a run with those that the plan has shown."""
        return weaker_settings(self._pinned("variables", host) or {}, settings, hosts)

    def about_play(self, host: str, play: PlaySettings) -> str:
        """Return what to add to a refusal, if the play of the review had variables that the running one lacks."""
        names = self._lacking_in(play, host)
        if not names:
            return ""
        return (f". The play of the review sets {first_names(names, 10)}. This run gets no variables of that play or "
                "its vars_files: move them to the inventory, or write with that play")

    def _lacking_in(self, play: PlaySettings, host: str) -> list[str]:
        return [name for name in (self._pinned("play", host) or {}).get("variables", ()) if name not in play.variables]

    def unpinned_protections(self, host: str, play: PlaySettings, batches: Sequence[int | str]) -> Iterator[str]:
        """Yield a warning for each other protection of the review's play that the running one lacks."""
        serial, pinned = (self._pinned("play", host) or {}).get("serial"), self._pinned("variables", host) or {}
        if names := sorted(PROTECTING.intersection(self._lacking_in(play, host)).difference(pinned)):
            yield (f"{', '.join(names)}: the play of the review sets this, but this run gets no variables of that "
                   "play. Set it in the inventory")
        if serial and not play.serial and protects_less(Pin.SMALLER_BATCHES, serial, batches, play.hosts):
            yield (f"the play of the review has serial: {json.dumps(serial)}, but this run has larger batches. Set "
                   "nodenet_serial in the inventory")

    def node_problem(self, host: str, results: _Results, modules: CheckedModules, is_only_use: bool) -> str:
        """Compare the results of the modules on a host, by module, with the plan.

        ``is_only_use``: no other role of the command can write the modules that are missing.
        """
        if not self.has_host(host):
            return f"this node is not in {self._name}, or could not be planned"
        problems = {name: list(self._differences(host, name, results[name], modules)) for name in results}
        entries: list[str] = []
        differing = [name for name in results if problems[name] and has_entries(name)]
        if any(results[name].get("plan_sha256") for name in differing):
            outlook, planned = modules.outlook(results) or {}, self._pinned("entries", host)
            entries = [text for name in differing if planned is not None and results[name].get("plan_sha256")
                       for text in changed_entries(name, planned.get(name), outlook)]
        return first_of([*self._switched_modules(host, results, is_only_use), *self._older_objects(host, results),
                         *entries, *(text for texts in problems.values() for text in texts)], "; ")

    def end_state_problem(self, host: str, use: int, items: Iterable[HostItem], read: ReadItems) -> str:
        """Compare the state in which a run leaves a host besides its rules with the plan. See ``other_end_state``."""
        pinned = self._pinned(END_STATES, host)
        return first_of(other_end_state(pinned, use, items, read), "; ") if pinned else ""

    def _older_objects(self, host: str, results: _Results) -> Iterator[str]:
        shown = self._pinned("older", host) or {}
        titles = {title for module, result in results.items() for title, state in result.get(OLDER_OBJECTS, {}).items()
                  if mapping_in(shown, module).get(title) != state}
        if titles:
            yield ("the plan did not show that these objects are older than those of the node's last run: "
                   f"{first_names(sorted(titles))}. Export the cluster again")

    def _pinned(self, part: str, host: str) -> dict[str, Any] | None:
        return pinned_part(self._plan["pins"], part, host)

    def _switched_modules(self, host: str, results: _Results, is_only_use: bool) -> Iterator[str]:
        hashes, parts = self._plan["hosts"][host], self._pinned("parts", host) or {}
        if not is_only_use and (own := [parts[name] for name in results if name in parts]):
            # Another role of the playbook writes the other modules.
            hashes = {name: planned for name, planned in hashes.items() if parts.get(name) in own}
        # A plan that plan_report has made of a user's own tasks pins only changes.
        is_pinned = bool(self._review) or self._pinned("options", host) is not None
        for name in {**hashes, **results}:
            has_changes = hashes.get(name) or results.get(name, {}).get("plan_sha256")
            if (name in hashes) != (name in results) and (is_pinned or has_changes):
                yield f"{name} was switched {'on' if name in results else 'off'} after the plan"

    def _differences(self, host: str, module: str, result: Mapping[str, Any], modules: CheckedModules) -> Iterator[str]:
        planned = self._plan["hosts"][host].get(module)
        if planned is None:
            return
        result = self._without_rules_of_others(host, module, result)
        current = result.get("plan_sha256", "")
        followed = (self._pinned("followed", host) or {}).get(module)
        if followed is not None:
            yield from self._differences_of_followed(host, module, result, modules, followed)
        elif self._differs_only_in_pods(host, module, result):
            yield from self._changed_options(host, module, modules)
        elif planned and not current and self._has_other_rules(host, module, result):
            yield from self._changed_options(host, module, modules) or [
                f"{module}: the input has changed since the plan, and no longer gives the planned rules"]
        elif self._review:
            yield from _unreviewed(self._review, host, module, planned, result)
        elif current != planned:
            # A node with nothing to change has the planned state, unless other options have dropped the change.
            causes = self._changed_options(host, module, modules)
            yield from causes
            if current and not causes:
                detected = dict(mapping_in(self._pinned("input", host) or {}, module).get("detected", ()))
                cause = stale_cause(self._has_same_input(host, module, result, modules), detected, result)
                yield f"{module}: {cause}"

    def _differs_only_in_pods(self, host: str, module: str, result: Mapping[str, Any]) -> bool:
        """Return whether a module makes the planned edit, wherever the pods are that its entries name."""
        planned = (self._pinned("beside_pods", host) or {}).get(module)
        return planned is not None and bool(planned == result.get(SHA256_BESIDE_PODS))

    def _has_same_input(self, host: str, module: str, result: Mapping[str, Any],
                        modules: CheckedModules) -> bool | None:
        """Return whether a module with the planned options also has the planned objects; None if that is unknown."""
        rules = mapping_in(self._pinned("calico", host) or {}, module).get("rules")
        if rules and result.get(DESIRED_SHA256):
            return bool(rules == result[DESIRED_SHA256])
        options = modules.options(module)
        if self._pinned("options", host) is None:
            return None
        if not options.values.get("cluster"):
            return True
        # A file on the node has no checksum.
        if not (current := modules.sent[module].get("cluster_sha256")):
            return None
        if self.has_snapshot and self.pins_objects(host) and options.variables.get("cluster") == "node_cluster":
            # ``input_problem`` has compared it.
            return True
        planned = mapping_in(self._pinned("input", host) or {}, module).get("cluster")
        return bool(planned == current) if planned else None

    def _changed_options(self, host: str, module: str, modules: CheckedModules) -> list[str]:
        options = (self._pinned("options", host) or {}).get(module)
        return [] if options is None else list(changed_options(module, options, modules.options(module)))

    def _calico_hashes(self, host: str) -> dict[str, Any]:
        """Return the hashes by module if the plan leaves the host's Services to another program; otherwise none."""
        if KUBE_PROXY in (self._plan["hosts"].get(host) or ()):
            return {}
        return self._pinned("calico", host) or {}

    def _has_other_rules(self, host: str, module: str, result: Mapping[str, Any]) -> bool:
        """Return whether the desired state is known to differ from the planned one."""
        planned = mapping_in(self._calico_hashes(host), module).get("rules")
        return bool(planned) and planned != result.get(DESIRED_SHA256)

    def _without_rules_of_others(self, host: str, module: str, result: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return a result with the planned hash, if only rules of an earlier role, kube-proxy or the CNI differ."""
        planned = (mapping_in(self._calico_hashes(host), module).get("changes")
                   or (self._pinned("own_changes", host) or {}).get(module))
        if OWN_SHA256 in result and result[OWN_SHA256] == planned:
            return {**result, "plan_sha256": self._plan["hosts"][host][module]}
        return result

    def _differences_of_followed(self, host: str, module: str, result: Mapping[str, Any], modules: CheckedModules,
                                 planned_edits: Sequence[str]) -> Iterator[str]:
        if not result.get("followed"):
            yield f"{module}: it was planned with the objects of nodenet-follow, which this run would replace"
            return
        causes = self._changed_options(host, module, modules)
        yield from causes or (f"{module}: the plan did not show the option {edit}" for edit in option_edits(result)
                              if edit not in planned_edits)

    def pins_objects(self, host: str) -> bool:
        """Return whether a host needs the planned objects. With the follower or without Services, its changes count."""
        if self._plan["hosts"].get(host) == {}:
            return False
        return KUBE_PROXY not in (self._pinned("followed", host) or {}) and not self._calico_hashes(host)

    def may_have_other_losses(self, host: str, results: _Results, sent: _Results) -> bool:
        """Return whether a host without Services makes the planned changes beside other objects or foreign rules.

        ``sent``: the arguments of each module.
        """
        if not self._calico_hashes(host):
            return False
        snapshot, hashes = self._plan["snapshot"].get("sha256"), self._plan["hosts"][host]
        if snapshot and any(arguments.get("cluster_sha256") not in (None, snapshot) for arguments in sent.values()):
            return True
        return any(result.get("plan_sha256") not in ("", hashes.get(name)) for name, result in results.items())

    def shown_losses(self, host: str) -> ShownLosses:
        """Return the losses that the plan has shown for a host."""
        return ShownLosses(frozenset(self._plan["losses"].get(host, ())))

    def loss_problem(self, host: str, results: _Results, outlook: Mapping[str, Any] | None) -> str:
        """Compare the losses that the modules would cause together with those that the plan has shown."""
        hashes = self._plan["hosts"][host]
        is_as_planned = all(result.get("plan_sha256") == hashes.get(name) for name, result in results.items())
        movable = (outlook or {}).get("before", {}).get(FLOATING_IPS, ())
        texts = first_of(self.shown_losses(host).unshown(node_traffic(results, outlook), is_as_planned, movable), "; ")
        return texts and f"{self._name} did not show these lost connections: {texts}"


def _unreviewed(review: Mapping[str, Any], host: str, module: str, planned: str,
                result: Mapping[str, Any]) -> list[str]:
    stored = review["hosts"].get(host, {}).get(module)
    texts = unreviewed(stored, review["changes"], planned, result) if stored else ["it was not reviewed"]
    return [f"{module}: {text}" for text in texts]

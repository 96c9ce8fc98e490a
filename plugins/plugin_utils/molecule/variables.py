# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the variables of the hosts of a user's inventory, and finds the misspelled and the invalid ones."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from functools import cache
from typing import Any, NotRequired, TypedDict

from ansible.errors import AnsibleError, AnsibleUndefinedVariable
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.module_utils.common.yaml import yaml_load

from ..common.files import COLLECTION
from ..common.runtime.templating import evaluate
from ..common.selection.destinations import read_destination
from ..common.variables.entry_lists import ENTRY_LISTS, EXPECT, SEPARATOR, is_part, join_entries, parts_of
from ..common.variables.expect_variables import read_expectations
from ..common.variables.unknown_variables import misspelled, without_used
from .settings import ScenarioError, Settings

_ROLES = COLLECTION / "roles"
#: Variables that find the Node of a host, order the hosts, or serve the review. They decide no rules.
DESCRIBING = ("group_names", "ansible_host", "kube_override_hostname", "nodenet_refuse")
#: The key for the templates that have no value yet, for example because they use facts.
UNDEFINED = "undefined variables"
#: The key for all else that the user's own playbook can tell hosts apart by.
TRAITS = "traits for the playbook"
#: The key for the modules and options of the host's own tasks, in their order.
TASKS = "own tasks"
#: Is set while they are unknown, and if one of them or the role finds pods without an export.
UNLISTED, WITHOUT_EXPORT = "own tasks are unknown", "finds pods without an export"
#: The key for the fields of the ``Destination`` that the real host has.
DESTINATION = "destination of the connection"


class InventoryHost(TypedDict):
    """What the inventory says about one host."""

    #: The values of ``DESCRIBING`` and of the variables of the roles.
    variables: dict[str, Any]
    #: Each unknown name, with the variable that was probably meant.
    misspelled: dict[str, str]
    #: Why its lists of entries cannot be joined.
    problem: NotRequired[str]
    #: Set if it has ``node_cluster`` or ``kube_nat_services``.
    names_services: NotRequired[bool]
    #: The hash of the playbook's files, if only a run shows what they write.
    needs_listing: NotRequired[str]


@cache
def _specs() -> dict[str, Any]:
    """Return the argument spec of each variable of the roles that apply runs. The export replaces ``*_cluster``."""
    specs = {}
    for role in ("node", "kube_nat", "calico_nat", "prerequisites", "persistence"):
        content = yaml_load((_ROLES / role / "meta/argument_specs.yml").read_text(encoding="utf-8"))
        specs.update(content["argument_specs"]["main"]["options"])
    return {name: spec for name, spec in specs.items() if not name.endswith("_cluster")}


def is_read(name: str) -> bool:
    """Return whether ``read_host`` returns the value of a variable."""
    return name in DESCRIBING or name in _specs() or is_part(name)


def read_host(host: str, raw: Mapping[str, Any], templar: Any) -> InventoryHost:
    """Evaluate the variables of a host with a templar that has them. Raises ``ScenarioError``."""
    variables: dict[str, Any] = {}
    for name in (*DESCRIBING, *_specs(), *sorted(filter(is_part, raw))):
        try:
            given = evaluate(templar, raw.get(name))
        except AnsibleUndefinedVariable as error:
            if name.partition(SEPARATOR)[0] == EXPECT:
                raise ScenarioError(f"{host}: {name}: {error}. The scenario needs this list without facts") from None
            variables.setdefault(UNDEFINED, {})[name] = str(raw[name])
            continue
        except AnsibleError as error:
            raise ScenarioError(f"{host}: {name}: {error}") from None
        if given is not None:
            variables[name] = given
    try:
        _join_parts(variables)
    except ValueError as error:
        return {"variables": {}, "misspelled": {}, "problem": str(error)}
    if destination := read_destination(raw, templar):
        variables[DESTINATION] = list(destination)
    read: InventoryHost = {"variables": variables, "misspelled": without_used(dict(misspelled(raw)), raw, ())}
    if raw.get("node_cluster") or "kube_nat_services" in variables:
        read["names_services"] = True
    return read


def _join_parts(variables: dict[str, Any]) -> None:
    """Move the entries of the variables with a suffix to the list without one. Raises ``ValueError``."""
    for name in ENTRY_LISTS:
        if parts := {part: variables.pop(part) for part in parts_of(name, variables)}:
            variables[name] = join_entries(name, {name: variables.get(name) or [], **parts}).entries


def variable_problems(host: InventoryHost, settings: Settings) -> Iterator[str]:
    """Yield a sentence for each variable with an unknown name, a wrong type, or a value that is not a choice."""
    def is_checked(name: str) -> bool:
        return not any(fnmatchcase(name, pattern) for pattern in settings.own_variables)

    try:
        read_expectations(host["variables"], host["variables"].get)
    except ValueError as error:
        yield str(error)
    for name, meant in host["misspelled"].items():
        if is_checked(name):
            yield (f"{name} is not a variable of metal.nodenet. Did you mean {meant}? If it has another purpose, add "
                   "it to the setting own_variables")
    for name, given in host["variables"].items():
        # The roles take an empty text for no value.
        if name in _specs() and given != "" and is_checked(name):
            yield from ArgumentSpecValidator({name: _specs()[name]}).validate({name: given}).error_messages

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``public_names.txt`` lists the names that the manual shows, so that none is added or lost by accident.

A line may go only if users gain from that, and together with an upgrade step in the changelog. To write the list again,
run ``cd tests && python -m upgrade.test_public_names``.
"""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path
from typing import Any

import yaml
from ansible_collections.metal.nodenet.plugins.doc_fragments.netfilter import ModuleDocFragment
from ansible_collections.metal.nodenet.plugins.module_utils.commands.cli import _parser
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.sources import layout_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_table import PLAYBOOK_VARIABLES
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.all_codes import audit_codes, readiness_codes
from support.harness.fleet import TOP

LIST = Path(__file__).with_name("public_names.txt")


def item_choices(entry):
    """A role names the choices of a list in its description, because Ansible would refuse null for ``choices``."""
    sentence = re.search(r"Each item is one of ([^.]+)", str(entry.get("description")))
    return re.findall(r"V\((\w+)\)", sentence[1]) if sentence else []


def is_internal(entry: dict[str, Any]) -> bool:
    description = entry.get("description") or ""
    return (description if isinstance(description, str) else description[0]).startswith("Internal.")


def options(prefix, entries):
    for name, entry in (entries or {}).items():
        # See OTHERS and NOT_FOR_TASKS in tests/tools/plugin_docs.py.
        if name == "other variables" or is_internal(entry):
            continue
        choices = entry.get("choices") or item_choices(entry)
        is_layout = name.endswith("layout") and " returns " not in prefix
        for alias in (name, *entry.get("aliases", ())):
            yield prefix + alias
            yield from (f"{prefix}{alias} accepts {choice}" for choice in choices or (
                map(layout_of, ["auto", *PROXY_VERSIONS]) if is_layout else ()))
            if entry.get("default") is not None:
                yield f"{prefix}{alias} defaults to {json.dumps(entry['default'])}"
        yield from (f"{prefix}{name} variable {one['name']}" for one in entry.get("vars", ()))
        yield from options(f"{prefix}{name}.", entry.get("suboptions") or entry.get("options") or entry.get("contains"))


def plugins_and_roles():
    dump = json.loads(subprocess.check_output(["ansible-doc", "--metadata-dump", "metal.nodenet"]))["all"]
    for kind, plugins in dump.items():
        for full_name, plugin in plugins.items():
            if full_name.startswith("metal.nodenet.") and not full_name.startswith("metal.nodenet._"):
                name = f"{kind} {full_name.removeprefix('metal.nodenet.')}"
                yield name
                yield from options(f"{name} ", plugin.get("doc", {}).get("options"))
                yield from options(f"{name} returns ", plugin.get("return"))
                for entry, spec in plugin.get("entry_points", {}).items():
                    yield f"{name}/{entry}"
                    yield from options(f"{name}/{entry} ", spec.get("options"))


def beyond_ansible_doc():
    """Yield the results of the rule modules that only the manual has in full."""
    returns = yaml.safe_load(ModuleDocFragment.RETURN)
    for module in ARGUMENTS:
        yield from options(f"module {module} returns ", {"traffic": returns["traffic"]})


def playbooks():
    """Yield the playbooks, their variables, and those that their comments describe and their tasks use."""
    files = [path for pattern in ("*.yml", "tasks/*", "vars/*") for path in (TOP / "playbooks").glob(pattern)]
    files += TOP.glob("roles/node/tasks/*")
    yield from (f"playbook {path.stem}" for path in files if path.parent.name == "playbooks")
    lines = [line for path in files for line in path.read_text().splitlines()]
    described, used = ({name for line in lines if line.lstrip().startswith("#") == comment
                        for name in re.findall(r"\bnodenet_\w+", line)} for comment in (True, False))
    yield from (f"playbook variable {name}" for name in described & used | PLAYBOOK_VARIABLES)


def commands(prefix, parser):
    yield prefix
    for action in parser._actions:
        if isinstance(action.choices, dict):
            for name, command in action.choices.items():
                yield from commands(f"{prefix} {name}", command)
        elif action.dest != "help":
            yield from (f"{prefix} {word}" for word in action.option_strings or [action.dest.upper()])


def public_names():
    return {*plugins_and_roles(), *beyond_ansible_doc(), *playbooks(), *commands("agent", _parser()),
            *(f"finding {code}" for code in audit_codes()), *(f"readiness {code}" for code in readiness_codes())}


def test_no_name_is_lost_and_each_new_one_is_listed():
    listed, current = set(LIST.read_text().splitlines()), public_names()
    assert sorted(listed - current) == [], "users rely on these: keep them, or add an upgrade step to the changelog"
    assert sorted(current - listed) == [], "add these to the list, as the docstring says"


if __name__ == "__main__":
    LIST.write_text("".join(f"{name}\n" for name in sorted(public_names())))

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write the documentation of the roles' variables.

    role_docs.py           write meta/argument_specs.yml and the defaults of kube_nat and calico_nat from the
                           documentation of their modules, then the tables in the README.md of all roles from their
                           argument_specs.yml. Run plugin_docs.py afterwards, which lists these variables
    role_docs.py --check   fail if a file is out of date, or if a default value is not the documented one
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import (
    NODE_VARIABLES,
    prefix_of,
    role_variables,
)
from plugin_docs import OTHERS, page_of_option

TOP = Path(__file__).resolve().parents[2]
NAMESPACE = "metal.nodenet."
BEGIN = "<!-- variables: written by tests/tools/role_docs.py -->"
END = "<!-- end of variables -->"
#: Roles whose variables are the options of modules.
MODULES = {"kube_nat": ["kube_nat_chains"],
           "calico_nat": ["calico_masq", "floating_ip", "service_loop_block", "calico_host_ips"]}
_OF_TASKS = "By default, a task"
_EMPTY: tuple[Any, ...] = ([], {})
_markup = re.compile(r"\b(?:RV|O|V|C|I|B|E|M)\(((?:[^()]|\([^()]*\))*)\)")


class _Dumper(yaml.SafeDumper):
    """Indents lists, as ansible-lint expects."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)

    def ignore_aliases(self, data: Any) -> bool:
        return True


def main(arguments: list[str]) -> int:
    """Write or check the files, and return the exit code."""
    check = arguments == ["--check"]
    if arguments and not check:
        print(__doc__, file=sys.stderr)
        return 2
    faults: list[str] = []
    for path, text in _files(faults):
        if text == path.read_text(encoding="utf-8"):
            continue
        if check:
            faults.append(f"{path.relative_to(TOP)} is out of date: run tests/tools/role_docs.py")
        else:
            path.write_text(text, encoding="utf-8")
    for fault in faults:
        print(fault, file=sys.stderr)
    return 1 if faults else 0


def _files(faults: list[str]) -> Iterator[tuple[Path, str]]:
    """Yield each file with its up-to-date text, and add other faults to the list."""
    for path in sorted(TOP.glob("roles/*/meta/argument_specs.yml")):
        role = path.parents[1]
        specs = yaml.safe_load(path.read_text(encoding="utf-8"))["argument_specs"]
        if role.name in MODULES:
            specs["main"]["options"] = _role_options(role, specs["main"]["options"])
            yield role / "defaults/main.yml", _defaults(specs["main"]["options"])
            specs["main"]["options"] = _accepting_null(specs["main"]["options"])
            yield path, "---\n" + yaml.dump({"argument_specs": specs}, Dumper=_Dumper, sort_keys=False, width=78)
        faults += _wrong_defaults(role, specs["main"].get("options") or {})
        links = {name: f"../../docs/modules/{page_of_option(module, option)}#{option}"
                 for name, module, option, _spec in _module_options(role)}
        yield role / "README.md", _with_tables(role / "README.md", specs, links)


# ---- options of modules as variables of a role ----


def _role_options(role: Path, documented: dict[str, Any]) -> dict[str, Any]:
    """Return the variables of a role: its own as they are documented, the others from the modules' documentation."""
    used = _used_variables(role)
    options = {name: option for name, option in documented.items() if name in used}
    options |= {name: spec for name, _module, _option, spec in _module_options(role)}
    return options | {OTHERS: documented[OTHERS]}


def _used_variables(role: Path) -> set[str]:
    modules = MODULES.get(role.name, ())
    return {*map(prefix_of, modules),
            *(name for module in modules for name in role_variables(module).values())}


def _module_options(role: Path) -> Iterator[tuple[str, str, str, dict[str, Any]]]:
    """Yield each variable that is an option of a module: its name, the first such module, the option and its spec."""
    used, seen = _used_variables(role), set()
    for module in MODULES.get(role.name, ()):
        def variable(option: str, prefix: str = f"{role.name}_{module.removeprefix('calico_')}_") -> str:
            return prefix + option if prefix + option in used else f"{role.name}_{option}"

        for name, option in _documentation()[NAMESPACE + module]["doc"]["options"].items():
            if variable(name) in used - seen:
                seen.add(variable(name))
                spec = _as_argument_spec(option, variable)
                if name in NODE_VARIABLES:
                    spec.pop("default", None)
                    # A role does not have the default of a module's own task.
                    spec["description"] = [*(line for line in spec["description"] if not line.startswith(_OF_TASKS)),
                                           f"The default is C({NODE_VARIABLES[name]})."]
                yield variable(name), module, name, spec


@cache
def _documentation() -> dict[str, Any]:
    """Return the documentation of all modules in MODULES, with their doc fragments."""
    names = [NAMESPACE + module for modules in MODULES.values() for module in modules]
    run = subprocess.run(["ansible-doc", "--json", "--type", "module", *names], stdout=subprocess.PIPE, text=True,
                         check=True)
    documentation: dict[str, Any] = json.loads(run.stdout)
    return documentation


def _as_argument_spec(option: dict[str, Any], variable: Callable[[str], str]) -> dict[str, Any]:
    spec: dict[str, Any] = {"description": [_with_variables(line, variable) for line in _lines(option["description"])]}
    spec |= {key: option[key] for key in ("type", "elements", "required", "choices", "default") if key in option}
    if "suboptions" in option:
        spec["options"] = {name: _as_argument_spec(inner, variable) for name, inner in option["suboptions"].items()}
    return spec


def _accepting_null(options: dict[str, Any]) -> dict[str, Any]:
    """Return the options without an empty default and the choices of a list, for which Ansible would refuse null."""
    accepting = {}
    for name, option in options.items():
        spec = accepting[name] = dict(option)
        if spec.get("default") in _EMPTY:
            del spec["default"]
        if spec.get("type") == "list" and "choices" in spec:
            choices = ", ".join(f"V({choice})" for choice in spec.pop("choices"))
            spec["description"] = [*spec["description"], f"Each item is one of {choices}."]
        if "options" in spec:
            spec["options"] = _accepting_null(spec["options"])
    return accepting


def _with_variables(text: str, variable: Callable[[str], str]) -> str:
    """Replace the names of module options by those of variables. A role has no return values to refer to."""
    text = re.sub(r"\bO\((\w+)", lambda found: f"O({variable(found[1])}", text)
    return re.sub(r"\bRV\((?:ignore:)?", "C(", text)


# ---- defaults and tables ----


def _defaults(options: dict[str, Any]) -> str:
    """Return the file with the defaults of a role whose variables are the options of modules."""
    defaults = {name: option["default"] for name, option in options.items() if "default" in option}
    return "---\n# Written by tests/tools/role_docs.py.\n" + yaml.dump(defaults, Dumper=_Dumper, sort_keys=False)


def _wrong_defaults(role: Path, options: dict[str, Any]) -> Iterator[str]:
    defaults = yaml.safe_load((role / "defaults/main.yml").read_text(encoding="utf-8")) or {}
    constants = {"{{ false }}": False, "{{ '' }}": ""}
    defaults = {name: constants.get(str(value), value) for name, value in defaults.items()}
    documented = {name: option["default"] for name, option in options.items() if "default" in option}
    # a default that refers to another variable is described in the text of the option. For empty ones, see
    # _accepting_null
    defaults = {name: value for name, value in defaults.items()
                if name not in options or name in documented or ("{{" not in str(value) and value not in _EMPTY)}
    for name in sorted(defaults.keys() | documented.keys()):
        if name not in documented or name not in defaults or defaults[name] != documented[name]:
            yield (f"{role.name}: {name}: the default is {defaults.get(name, 'not set')!r} in defaults/main.yml and "
                   f"{documented.get(name, 'not set')!r} in meta/argument_specs.yml")


def _with_tables(readme: Path, specs: dict[str, Any], links: dict[str, str]) -> str:
    """Return the text of a README.md with new tables. ``links``: where a module documents a variable."""
    head, begin, rest = readme.read_text(encoding="utf-8").partition(BEGIN)
    _old, end, tail = rest.partition(END)
    if not begin or not end:
        raise SystemExit(f"{readme.relative_to(TOP)}: the lines {BEGIN} and {END} are missing")
    parts = []
    for entry, spec in specs.items():
        title = "" if entry == "main" else f"### With `tasks_from: {entry}`\n\n{_plain(spec['short_description'])}.\n\n"
        options = {name: option for name, option in (spec.get("options") or {}).items() if name != OTHERS}
        in_main = {} if entry == "main" else specs["main"].get("options") or {}
        shared = [name for name, option in options.items() if in_main.get(name) == option]
        own = {name: option for name, option in options.items() if name not in shared}
        blocks = [_table(own, links)] if own or not shared else []
        if shared:
            names = ", ".join(f"`{name}`" for name in shared)
            blocks.append(f"These variables of the first table apply: {names}.\n")
        parts.append(title + "\n".join(blocks))
    return f"{head}{BEGIN}\n\n" + "\n".join(parts) + f"\n{END}{tail}"


def _table(options: dict[str, Any], links: dict[str, str]) -> str:
    if not options:
        return "No variables.\n"
    rows = ["| variable | type | default | meaning |", "|---|---|---|---|"]
    for name, option in options.items():
        if name in links:
            rows.append(f"| [`{name}`]({links[name]}) | {_type(option)} | {_default(option)} | {_summary(option)} |")
        else:
            rows += [f"| `{path}` | {_type(inner)} | {_default(inner)} | {_meaning(inner)} |"
                     for path, inner in _flat({name: option}, "")]
    return "\n".join(rows) + "\n"


def _flat(options: dict[str, Any], prefix: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each option, followed by its suboptions."""
    for name, option in options.items():
        yield prefix + name, option
        inner = f"{prefix}{name}[]." if option.get("type") == "list" else f"{prefix}{name}."
        yield from _flat(option.get("options") or {}, inner)


def _type(option: dict[str, Any]) -> str:
    kind = option.get("type", "str")
    return f"{kind} of {option['elements']}" if "elements" in option else str(kind)


def _default(option: dict[str, Any]) -> str:
    if option.get("required"):
        return "**required**"
    return f"`{json.dumps(option['default'])}`" if "default" in option else ""


def _summary(option: dict[str, Any]) -> str:
    """Return the first sentence of the description, and the choices."""
    sentence = re.split(r"(?<=\.)\s+(?=[A-Z])", _lines(option["description"])[0])[0]
    return _meaning({**option, "description": sentence})


def _meaning(option: dict[str, Any]) -> str:
    text = " ".join(_lines(option["description"]))
    if "choices" in option:
        text += " One of " + ", ".join(f"`{choice}`" for choice in option["choices"]) + "."
    return _plain(text).replace("|", "\\|")


def _lines(text: str | list[str]) -> list[str]:
    return [text] if isinstance(text, str) else text


def _plain(text: str) -> str:
    """Convert Ansible's markup to Markdown."""
    return _markup.sub(lambda found: f"`{found[1]}`", re.sub(r"\s+", " ", text)).strip()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

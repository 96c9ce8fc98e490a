# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders a plan or an audit as one HTML page that needs no other file, no network and no JavaScript."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Iterator, Mapping, MutableMapping, Sequence
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any, NamedTuple

import jinja2
from jinja2 import Environment, FileSystemLoader, StrictUndefined, Template

from ...code_cache import cached_code
from ..changes import format_changes
from ..groups import Group, ModuleResult
from ..host_ranges import compact_hosts
from ..traffic import describe_effects
from .content import Page
from .diagram import draw_diagram
from .rules import ChangedChain, changed_chains
from .services import is_failure, outcome_name, service_changes
from .text import format_percent, show_invisible, with_code

_FOLDER = Path(__file__).parent
#: Maximum numbers on the page of lines with rules, of services, and of services with a diagram. They keep the page of a
#: large cluster below 3 MB.
_MAX_LINES, _MAX_SERVICES, _MAX_DIAGRAMS = 8000, 500, 100


class _Module(NamedTuple):
    name: str
    changes: str
    #: Changed chains by table.
    tables: Mapping[str, Sequence[ChangedChain]]
    #: Number of changed chains that are left out.
    omitted: int


class _CachingTemplates(FileSystemLoader):
    def load(self, environment: Environment, name: str,
             globals: MutableMapping[str, Any] | None = None) -> Template:  # pylint: disable=redefined-builtin
        source, path, is_current = self.get_source(environment, name)
        # The code also depends on the options and filters of the environment.
        sources = [jinja2.__version__, source, *((_FOLDER / file).read_bytes() for file in ("render.py", "text.py"))]
        code = cached_code(name, path, ascii(sources).encode(), lambda: environment.compile(source, name, path))
        return Template.from_code(environment, code, globals or {}, is_current)


def render_page(page: Page) -> str:
    """Return the page as HTML."""
    changed = [group for group in page.groups if group.changed]
    services = service_changes(changed, page.view)
    unfinished: dict[str, list[str]] = {}
    for group in changed:
        traffic = group.traffic(page.view)
        if traffic and traffic.unfinished:
            unfinished.setdefault(traffic.unfinished, []).extend(group.hosts)
    return render_template(
        page.template, page=page, **page.sections,
        services=services[:_MAX_SERVICES], more_services=len(services[_MAX_SERVICES:]), max_diagrams=_MAX_DIAGRAMS,
        unfinished=unfinished, changed=list(zip(changed, _modules(changed))),
        unchanged=[host for group in page.groups if not group.changed for host in group.hosts])


def render_template(template: Path, **values: Any) -> str:
    """Return a template as HTML. It can use those of its own folder and of this one. All values are escaped."""
    style, script = ((_FOLDER / name).read_text(encoding="utf-8") for name in ("page.css", "page.js"))
    return _environment(template.parent).get_template(template.name).render(
        style=style, script=script, style_hash=_hash(style), script_hash=_hash(script), **values)


@cache
def _environment(folder: Path) -> Environment:
    """Return the environment for the templates of a folder. It compiles each of them once."""
    environment = Environment(loader=_CachingTemplates([folder, _FOLDER]), autoescape=True, trim_blocks=True,
                              undefined=StrictUndefined, lstrip_blocks=True, finalize=show_invisible)
    environment.filters.update(hosts=compact_hosts, percent=format_percent, with_code=with_code)
    environment.globals.update(draw_diagram=draw_diagram, outcome_name=outcome_name, describe_effects=describe_effects,
                               is_failure=is_failure)
    return environment


def _hash(text: str) -> str:
    """Return the hash by which the content security policy allows an inline style or script."""
    return f"'sha256-{b64encode(sha256(text.encode()).digest()).decode()}'"


def _modules(groups: Sequence[Group]) -> Iterator[list[_Module]]:
    """Yield the changes of the modules for each group. All groups have the same share of the lines."""
    left = _MAX_LINES
    for position, group in enumerate(groups):
        share = left // (len(groups) - position)
        modules = []
        for module in group.modules:
            if module.is_edited:
                found, used = _module(module, share)
                modules.append(found)
                share, left = share - used, left - used
        yield modules


def _module(module: ModuleResult, limit: int) -> tuple[_Module, int]:
    """Return the changes of a module, and the number of their lines."""
    tables: dict[str, list[ChangedChain]] = {}
    used = omitted = 0
    for entry in module.diff:
        shown = tables.setdefault(entry.header, [])
        for chain in changed_chains(entry):
            # A chain without lines needs one for its name.
            length = len(chain.lines) + 1
            if used + length > limit:
                omitted += 1
                continue
            used += length
            shown.append(chain)
    return _Module(module.name, format_changes(module), tables, omitted), used

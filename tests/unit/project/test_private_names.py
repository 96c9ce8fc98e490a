# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The controller's code uses no private name of another project that docs/develop/design-notes.md does not list."""

from __future__ import annotations

import ast
import re
from pathlib import Path

TOP = Path(__file__).parents[3]
#: Python documents these.
PUBLIC = {"_exit", "_replace", "_asdict", "_fields", "_make", "_field_defaults"}


def private_names(path):
    for node in ast.walk(ast.parse(path.read_text())):
        names = []
        if isinstance(node, ast.Attribute) and getattr(node.value, "id", "") not in ("self", "cls"):
            names = [node.attr]
        elif isinstance(node, ast.ImportFrom) and not node.level and "nodenet" not in node.module:
            names = [*node.module.split("."), *(alias.name for alias in node.names)]
        yield from (name for name in names if re.match("_[a-zA-Z]", name))


def test_no_plugin_imports_the_internal_package_of_ansible():
    """If Ansible moved a name in it, the plugin would fail to load."""
    assert [path for folder in ("plugins", "playbooks") for path in (TOP / folder).rglob("*.py")
            if "_internal" in path.read_text() and "_internal" in private_names(path)] == []


def test_each_private_name_is_listed():
    section = (TOP / "docs/develop/design-notes.md").read_text().partition("## Private names")[2].partition("\n## ")[0]
    used = {name for folder in ("plugins", "playbooks") for path in (TOP / folder).rglob("*.py")
            if "module_utils" not in path.parts for name in private_names(path)}
    assert used - PUBLIC - set(re.findall(r"`(_\w+)`", section)) == set()


def test_only_one_package_and_the_plugins_use_private_names():
    top = TOP / "plugins/plugin_utils"
    users = {str(path.relative_to(top)) for path in top.rglob("*.py")
             if path.parent != top / "common/runtime" and set(private_names(path)) - PUBLIC}
    # It is a connection plugin.
    assert users == {"diagnose/pod_access/connection.py"}

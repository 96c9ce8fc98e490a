# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The role prerequisites knows the package of each command that it needs, for all distributions."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from jinja2 import Environment

_ROLE = Path(__file__).parents[3] / "roles" / "prerequisites"


@pytest.mark.parametrize("path", sorted((_ROLE / "vars").glob("[A-Z]*.yml")), ids=lambda path: path.stem)
def test_each_distribution_has_a_package_for_each_command(path: Path) -> None:
    template = yaml.safe_load((_ROLE / "vars/main.yml").read_text(encoding="utf-8"))["prerequisites_commands"]
    environment = Environment()
    environment.filters["bool"] = bool
    commands = environment.from_string(template).render(prerequisites_iptables=True, prerequisites_nftables=True)
    packages = yaml.safe_load(path.read_text(encoding="utf-8"))["prerequisites_family_packages"]
    assert set(packages) - {"xt_comment.ko"} == set(commands.split())

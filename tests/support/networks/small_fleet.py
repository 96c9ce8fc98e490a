# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The cheapest fleet on which the roles and playbooks can write."""

from __future__ import annotations

import re
import shlex
from typing import Any

from support.drivers.role import DrivenFleet
from support.harness.fleet import SETTINGS
from support.harness.playbooks import PlaybookRun, run_playbook


class SmallFleet(DrivenFleet):
    """A fleet that tries no connections unless a test asks for it."""

    def set_variables(self, **variables: Any) -> None:
        """Write the inventory with these variables for all hosts."""
        super().set_variables(**{"ansible_become": False, "node_probe_expectations": False, **variables})

    def play(self, playbook: str, *options: str, environment: dict[str, str] | None = None,
             **variables: Any) -> PlaybookRun:
        """Run a playbook in a real ``ansible-playbook``."""
        return run_playbook(self.folder, playbook, *options, environment={**SETTINGS, **(environment or {})},
                            **variables)

    def paste(self, output: str) -> PlaybookRun:
        """Run the last command for ``ansible-playbook`` that an output has."""
        words = shlex.split(re.findall(r"(?m)^  ansible-playbook (.*)", output)[-1])
        option, inventory, *others = words
        assert (option, self.folder / inventory) == ("-i", self.folder / "inventory.yml"), words
        return self.run(*others)

    def load(self, *hosts: str, cluster: str = "cluster.json") -> None:
        """Give hosts the rules of a cluster file, without a run."""
        for host in hosts or self.nodes:
            assert self.nodes[host].module(cluster=[str(self.folder / cluster)], remote_src=True,
                                           node_name=host)["changed"]

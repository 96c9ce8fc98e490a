# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A test node with the rules and the files of a recording."""

from __future__ import annotations

import shutil
import zipfile

from support.harness.agent import Agent
from upgrade.record import RELEASES, kernel_state, load_armed, site, unpack


class OldNode:
    """A node as a release has left it, with the guard of run-3 armed."""

    def __init__(self, release, folder, one):
        self.release = release
        self.node, self.agent, self.fleet = one, Agent(one, folder), site(folder, one)
        self.states = load_armed(release, folder, one)

    def edit(self, name, **values):
        self.fleet.write(name, {**self.fleet.read(name), **values})

    def guard(self, *arguments):
        result = self.agent.guard(*arguments)
        assert not result.get("failed"), result["msg"]

    def take_confirmed_state(self):
        """Replace the state directory by that after the release has confirmed run-3."""
        shutil.rmtree(self.agent.folder)
        unpack(RELEASES / self.release / "confirmed", self.fleet.folder)

    def reboot(self):
        self.node.close()
        self.node.open()

    def check_has(self, number):
        assert kernel_state(self.node) == self.states[number - 1]

    def module(self, content, **arguments):
        return self.node.module(cluster=str(self.fleet.write("input.json", content)), remote_src=True,
                                node_name="node1", **{**self.agent.options, **arguments})

    def install_old_agent(self):
        """Install an archive that names no formats, like the agents of version 1."""
        path = self.agent.folder / "agent/nodenet.pyz"
        path.parent.mkdir()
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr("__main__.py", "raise SystemExit(1)")
        return path

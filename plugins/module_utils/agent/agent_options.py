# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of the modules that install the node agent. The controller checks the roles' variables with them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from ..option_table import OptionTable, option
from ..state_dir import DEFAULT_PATH, StateDir
from .last_applied import MODULE_ORDER


@dataclass(frozen=True)
class AgentOptions(OptionTable):
    """The options of modules that install the node agent. The doc fragment ``agent`` describes them."""

    state_dir: str = option("path", DEFAULT_PATH)
    #: The agent, by default the archive from which the module runs. The states that install it require its hash.
    agent: str = option("path")
    agent_sha256: str = option("str")

    @cached_property
    def directory(self) -> StateDir:
        """The state directory. Raises ``StateError``."""
        return StateDir(self.state_dir)


@dataclass(frozen=True)
class PersistOptions(AgentOptions):
    """The options of the module ``_persist_rules``."""

    state: str = option("str", "present",
                        choices=["present", "absent", "forgotten", "stopped", "started", "with_follow",
                                 "without_follow"])
    modules: Sequence[str] = option("list", list(MODULE_ORDER), elements="str", choices=list(MODULE_ORDER))
    units: str = option("str", "auto", choices=["auto", "always", "never"])
    unit_dir: str = option("path", "/etc/systemd/system")
    heal: bool = option("bool", True)
    heal_interval: int = option("int", 30)
    timeout: int = option("int", 600)
    python: str = option("str", "")
    #: The user leaves the Services to kube-proxy.
    leave_to_owner: bool | None = option("bool")

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter ``metal.nodenet.differing_hosts``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleFilterError

from ..plugin_utils.common.report.groups import ReportError, read_host
from ..plugin_utils.common.report.results import results_folder


def differing_hosts(path: str) -> list[str]:
    """Return the hosts on which a module found a difference. ``path``: the directory with the results."""
    try:
        return [folder.name for folder in sorted(results_folder(path).glob("*"))
                if any(module.changed for module in read_host(folder))]
    except ReportError as error:
        raise AnsibleFilterError(str(error)) from error


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the filters by name."""
        return {"differing_hosts": differing_hosts}

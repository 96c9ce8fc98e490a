# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A job of AWX loses its directory when it ends. Only Ansible's statistics reach the next job of its workflow."""

from __future__ import annotations

import os

from ansible.parsing.dataloader import DataLoader
from ansible.utils.vars import load_extra_vars


def is_awx_job() -> bool:
    """Return whether AWX has started this command."""
    return not {"awx_job_id", "tower_job_id"}.isdisjoint(load_extra_vars(DataLoader()))


def is_under_runner() -> bool:
    """Return whether ansible-runner turns the output of this command into events, as it does for AWX."""
    return "AWX_ISOLATED_DATA_DIR" in os.environ


def passes_on_statistics() -> bool:
    """Return whether AWX or ansible-runner collects the statistics of this command."""
    return is_under_runner() or is_awx_job()

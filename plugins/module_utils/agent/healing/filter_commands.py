# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The commands of the node agent for the ingress filter alone: ``restore-filter`` and ``open-filter``."""

from __future__ import annotations

from collections.abc import Callable

from ...netfilter.nftables.own_table import INGRESS_MODULE
from ...state_dir import StateDir
from ...stored.format import StateError
from ..commit_confirm import guard
from ..lock import locked
from ..opened_filter import note_opened
from .confirmed import Failures, confirmed_configurations

Log = Callable[[str], None]


def restore_filter(state_dir: StateDir, log: Log) -> bool:
    """Load the confirmed filter, before the node has a network. Return False if that fails.

    It stores nothing, and leaves the rollback of an unconfirmed run to ``restore``.
    """
    failures = Failures(log)
    with locked(state_dir, "restore-filter"):
        if guard.keeps_filter_open(state_dir):
            # A firewall can have loaded a saved ruleset with the filter.
            _remove_filter(log)
            return True
        configurations = confirmed_configurations(state_dir, failures, [INGRESS_MODULE])
        if not configurations:
            return not failures
        from .reapply import run_again

        return run_again(state_dir, configurations, log) and not failures


def open_filter(state_dir: StateDir, log: Log) -> bool:
    """Remove the filter until the next write of its entries. It reads no stored file, so none can stop it."""
    if not state_dir.exists():
        raise StateError(f"{state_dir.path} does not exist. Name the node's state directory with --state-dir")
    with locked(state_dir, "open-filter"):
        try:
            note_opened(state_dir)
        except StateError as error:
            log(f"warning: the next reboot closes the filter again, because {error}")
        _remove_filter(log)
    return True


def _remove_filter(log: Log) -> None:
    from ..commit_confirm.own_parts import plan_open_filter

    if step := plan_open_filter():
        step.carry_out([])
    log(f"{INGRESS_MODULE}: all clients get in, in IPv4 and IPv6, until the next write of the ingress entries")

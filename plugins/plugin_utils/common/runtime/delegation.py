# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets a delegated task reach the host that it names."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ..variables.settings import Variables
from .private_names import connection_of, task_of


@contextmanager
def as_delegate(action: Any, variables: Variables) -> Iterator[None]:
    """Give the connection of a delegated task the settings that its host has in its own tasks.

    Ansible evaluates them with the ``inventory_hostname`` of the delegating host. With
    ``ansible_host: "{{ inventory_hostname }}.example.org"``, the task would run on that one.
    """
    host, connection = task_of(action).delegate_to, connection_of(action)
    if host:
        own = variables.of_values({**variables.raw["ansible_delegated_vars"][host], "inventory_hostname": host})
        for plugin in filter(None, (connection, connection.become)):
            for option, definition in plugin.option_definitions.items():
                # The last variable that is set has precedence.
                if names := [entry["name"] for entry in definition.get("vars", ()) if entry["name"] in own.raw]:
                    plugin.set_option(option, own.get(names[-1]))
    try:
        yield
    finally:
        # Otherwise the next item of a loop could use it for another host.
        connection.close()

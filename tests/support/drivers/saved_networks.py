# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saves the files of a node with the commands that the manual gives."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.node_state.saved_network import NETWORK_FILES

COMMANDS = {**{file.suffix: file.command for file in NETWORK_FILES}, "sysctl": "sysctl -a -r '^net'"}


def save_network(host, path, **changed):
    """Write ``PATH.ip-link.json`` and so on. ``changed``: other commands by names such as ``ip_link``, or None."""
    commands = {suffix: changed.get(suffix.removesuffix(".json").replace("-", "_"), command)
                for suffix, command in COMMANDS.items()}
    host.exec("sh", "-ec", "\n".join(f"{command} > {path}.{suffix}" for suffix, command in commands.items() if command))
    return str(path)


def without_json(**changed):
    """Return the arguments of :func:`save_network` for plain text."""
    return {**{suffix.removesuffix(".json").replace("-", "_"): command.replace(" -j", "")
               for suffix, command in COMMANDS.items()}, **changed}

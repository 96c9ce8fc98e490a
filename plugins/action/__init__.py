# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Python imports this file before each plugin, so that all imports of the plugin get cached bytecode."""

from __future__ import annotations

from contextlib import suppress

from ansible.errors import AnsibleError

# The plugin reports an ansible-core that is too old. From here, Ansible would say that the plugin was not found.
with suppress(AnsibleError):
    from .. import plugin_utils  # noqa: F401  # pylint: disable=unused-import

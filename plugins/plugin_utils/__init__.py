# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Code for the controller. Each plugin imports it, so an old ansible-core stops here, before a task starts."""

from __future__ import annotations

from ansible.release import __version__ as _found

if [int(part) for part in _found.split(".")[:2]] < [2, 18]:
    from ansible.errors import AnsibleError

    raise AnsibleError(f"metal.nodenet needs ansible-core 2.18 or newer, but this is ansible-core {_found}.")

# After the check: a package that is already imported would let a later import pass it.
from .common.runtime.bytecode import cache_bytecode

cache_bytecode()

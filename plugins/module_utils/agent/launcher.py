# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts the node agent with a Python that exists at that time.

An upgrade of the distribution can remove the interpreter that has installed the agent.
"""

from __future__ import annotations

import os
import sys

#: ``$0`` is the preferred interpreter. The import of gzip fails if only Debian's minimal package of a Python is left.
#: systemd passes this text on unchanged, because it has no ``%``, ``${`` or backslash.
_SCRIPT = ('for python in "$0" python3 /usr/bin/python3.?? /usr/local/bin/python3.?? python3.9; do '
           '"$python" -ISc "import gzip, sys; sys.exit(sys.version_info < (3, 9))" 2>/dev/null '
           '&& exec "$python" "$@"; done; echo The node agent needs Python 3.9 or newer >&2; exit 1')
#: The command before the preferred interpreter and its arguments, for ``ExecStart`` or a shell.
UNIT_LAUNCHER = f"/bin/sh -c '{_SCRIPT}'"


def lasting_python() -> str:
    """Return the path of this interpreter, without its minor version if it also has such a name."""
    unversioned = os.path.join(os.path.dirname(sys.executable), "python3")
    return unversioned if os.path.realpath(unversioned) == os.path.realpath(sys.executable) else sys.executable

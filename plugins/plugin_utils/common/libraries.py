# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Error message for Python packages that are missing on the controller."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator

from ...module_utils.cluster.file import ClusterFileError


@contextlib.contextmanager
def controller_package(name: str = "") -> Iterator[None]:
    """Wrap an import, and raise a ``ClusterFileError`` that says how to install the package if it is missing.

    ``name``: what to install, if that is not the name of the module.
    """
    try:
        yield
    except ImportError as error:
        name = name or str(error.name)
        raise ClusterFileError(f"the Python package {name} is missing on the controller. Install it with: "
                               f"{sys.executable} -m pip install {name}") from error

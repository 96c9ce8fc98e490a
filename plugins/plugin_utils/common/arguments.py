# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Argument specs for action plugins that run no module."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import yaml


def documented_arguments(documentation: str) -> dict[str, Any]:
    """Return the argument spec for the options in a module's ``DOCUMENTATION``."""
    return _argument_spec(yaml.load(documentation, getattr(yaml, "CSafeLoader", yaml.SafeLoader))["options"])


def _argument_spec(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: {**option, "options": _argument_spec(option["suboptions"])} if "suboptions" in option else option
            for name, option in options.items()}

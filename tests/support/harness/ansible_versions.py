# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the tests use of ansible-core 2.19, with replacements for 2.18."""

from __future__ import annotations

import json
from unittest.mock import patch

from ansible.module_utils import basic

__all__ = ["patch_module_args", "trust_as_template"]

try:
    from ansible.module_utils.testing import patch_module_args
except ImportError:
    def patch_module_args(arguments):
        return patch.object(basic, "_ANSIBLE_ARGS", json.dumps({"ANSIBLE_MODULE_ARGS": arguments}).encode())


def trust_as_template(text):
    # The modules that the tests fork should not have the controller's code in memory.
    from ansible import template

    return getattr(template, "trust_as_template", str)(text)

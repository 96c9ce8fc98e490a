# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the many Python programs of a scenario start quickly. Python imports it if PYTHONPATH has its folder."""

import gc

import compile_cache  # noqa: F401  # pylint: disable=unused-import

# Imports create many objects and no garbage.
gc.set_threshold(100_000)

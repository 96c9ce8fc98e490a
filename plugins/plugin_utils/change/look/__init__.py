# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the steps of one host, in as few executions as possible.

The host's typed settings go in. The result of each step comes out, and from a look also the host's typed record.
"""

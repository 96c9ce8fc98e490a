# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conducts a change as the tasks of the role ``node``, in any number of plays and batches.

Only the first task reads Ansible's variables: see ``entry.py``. Each task returns its result, and the command gets one
summary.
"""

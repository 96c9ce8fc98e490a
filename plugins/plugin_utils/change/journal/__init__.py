# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Records what has happened in this command, for the roles and the playbooks.

Tasks add entries. Two pure functions read them: ``why_not`` says whether a host may take a step now, and ``result_of``
gives the state of each node, the runs, and what can be undone.
"""

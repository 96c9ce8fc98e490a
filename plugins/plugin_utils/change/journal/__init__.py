# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Records what has happened in this command, for the roles and the playbooks.

Tasks add entries, and pure functions read them. The conductor's ``next_round`` says what follows, and ``why_not``
whether a host may still take its step. ``result_of`` gives the state of each node, the runs, and what can be undone.
"""

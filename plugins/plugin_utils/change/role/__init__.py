# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conducts a change as the tasks of the role ``node``, in any number of plays and batches.

Only the first task reads Ansible's variables: see ``entry.py``. Each task returns its result, and the command gets one
summary.

Each task in ``roles/node/tasks`` is a step of the action plugin ``_change_step``. Conditions ask ``questions.py``.

=================== ================================= ==================================================
tasks               code                              what happens
=================== ================================= ==================================================
``main.yml``        entry.py, cluster.py, looking.py  reads the variables and the cluster, looks at the node
``new_nodes.yml``   new_nodes.py                      gives a new node the options of the others
``judge.yml``       judging.py, summary.py            judges all hosts, prints the summary, includes the batches
``batch.yml``       rollout.py, ../conductor          writes a batch, with ``probes.yml`` if it has probes
``finish.yml``      the same                          confirms later hosts, or rolls the batch back
playbook rollback   undoing.py, write/last_command.py selects a run that has ended, and undoes it
=================== ================================= ==================================================
"""

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imitates the controllers of Kubernetes.

Changed workloads and Services go in. The Pods and EndpointSlices at the end of the rollout come out.
"""

from __future__ import annotations

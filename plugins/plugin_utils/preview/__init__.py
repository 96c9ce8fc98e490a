# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes a plan for manifests that are not applied yet.

The cluster's objects and the manifests go in. The report of a plan comes out, with remarks on what rules cannot show.
"""

from __future__ import annotations

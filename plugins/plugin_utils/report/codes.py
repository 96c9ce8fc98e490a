# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All codes of an audit's findings. Reports list findings in this order."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.audit import comparison, drift
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis import codes as diagnosis
from ansible_collections.metal.nodenet.plugins.module_utils.finding import PLAIN_WARNING, Code
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy import differences
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.checks import UNKNOWN_NODE
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.detect import PROXY_SILENT
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.ipvs import NOT_RECORDED
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import RULE_IN_FRONT
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.reconcile import STALE_FLOWS
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.replacement import OTHER_MODE
from ansible_collections.metal.nodenet.plugins.plugin_utils.audit.busy import CHANGES_UNKNOWN
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import NO_RESULT, NODE_UNREACHABLE

CODES = {code.name: code for code in (
    drift.RUN_FAILED, NODE_UNREACHABLE, NO_RESULT, UNKNOWN_NODE,
    differences.FLUSHED, OTHER_MODE, differences.OTHER_VERSION, differences.OTHER_OPTION, differences.OTHER_NODE_NAME,
    drift.RULES_STALE, STALE_FLOWS, drift.RULES_MISSING, drift.RULES_CHANGED, drift.RULES_LEFT_OVER,
    drift.NOT_DELIVERED, drift.NOT_MASQUERADED, drift.NOTHING_COMPARED, comparison.OTHER_PROXY,
    drift.NO_TRAFFIC_EFFECT, drift.TRAFFIC_UNKNOWN, drift.NOT_JUDGED, comparison.CALICO_NOT_PLANNED,
    comparison.CALICO_NOT_FOUND, CHANGES_UNKNOWN, PROXY_SILENT, RULE_IN_FRONT, PLAIN_WARNING,
    *(Code(name, severity, "", fix) for name, (severity, fix) in diagnosis.CODES.items()),
    NOT_RECORDED)}

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How reports print findings."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.drops import BLOCKED
from ansible_collections.metal.nodenet.plugins.module_utils.finding import PLAIN_WARNING
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_markdown import format_audit_markdown
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.page import audit_page


def audit_of(**findings):
    return Audit({host: HostFindings("", (finding,)) for host, finding in findings.items()})


def test_warnings_that_print_alike_keep_all_hosts():
    audit = audit_of(n1=PLAIN_WARNING.finding("odd"), n2=PLAIN_WARNING.finding("odd", module="kube_nat_chains"))
    assert audit.warnings == {"odd": ["n1", "n2"]}


def test_the_page_shows_quoted_rules_as_code_and_still_escapes_them():
    text = "`<b>\u202e` <i>"
    html = render_page(audit_page(audit_of(n1=BLOCKED.finding(text), n2=PLAIN_WARNING.finding(text)), [], {}))
    # The cause, the matrix and the warning.
    assert html.count("<code>&lt;b&gt;&lt;U+202E&gt;</code> &lt;i&gt;") == 3


def test_reports_explain_their_codes_and_name_the_place_in_the_manual():
    audit = audit_of(n1=BLOCKED.finding("dropped"))
    html = render_page(audit_page(audit, [], {}))
    assert 'href="#code-blocked"' in html and 'id="code-blocked"' in html
    for report in (html, format_audit_markdown(audit, {}, [])):
        assert "docs/findings.md#blocked" in report and "An accept in another table" in report

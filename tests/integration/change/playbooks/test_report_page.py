# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The HTML pages of plan.yml and verify.yml in Chromium: search, folding, colours, print, access, hostile names."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.finding import Finding
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.page import plan_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import read_groups
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings, read_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.page import audit_page
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, expect, sync_playwright
from support.samples.measured import measured_audit
from support.samples.reports import build_result, build_service, record

pytestmark = pytest.mark.slow

WEB = build_service("default/web:http", "10.96.0.80:80", ["10.1.0.1:80", "10.1.0.2:80"], ["10.1.0.2:80", "10.1.0.3:80"])
GONE = build_service("shop/cart:http", "10.96.0.9:80", ["10.1.0.5:80"], [])
SCRIPT = "<script>document.title='attacked'</script>"
#: Names that Kubernetes does not allow, but that rules of other programs can contain.
HOSTILE = [SCRIPT, "\"><img src=x onerror=\"document.title='attacked'\">", "]]>--></svg></style>" + SCRIPT,
           "{{ 7 * 7 }}", "web\u202egnp.exe\u2066", "long" * 500]

OpenPage = Callable[..., Page]


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """Chromium, as installed by tests/tools/setup.sh."""
    path = shutil.which("chromium")
    assert path, "chromium is not installed. Run make setup"
    # Chromium has no sandbox for root.
    options = ["--disable-gpu", *(["--no-sandbox"] if os.geteuid() == 0 else [])]
    with sync_playwright() as playwright, playwright.chromium.launch(executable_path=path, args=options) as one:
        yield one


@pytest.fixture
def show(browser: Browser, tmp_path: Path) -> Iterator[OpenPage]:
    """Return a function that writes a page and opens it. The test fails if the browser reports an error."""
    problems: list[str] = []
    contexts = []

    def open_page(html: str, **options: Any) -> Page:
        path = tmp_path / "page.html"
        path.write_text(html, encoding="utf-8")
        contexts.append(browser.new_context(**options))
        page = contexts[-1].new_page()
        # Violations of the content security policy are messages of the console, too.
        page.on("console", lambda message: problems.append(message.text))
        page.on("pageerror", lambda error: problems.append(str(error)))
        page.on("request", lambda request: problems.extend([] if request.url == path.as_uri() else [request.url]))
        page.goto(path.as_uri())
        return page

    yield open_page
    for context in contexts:
        context.close()
    assert not problems


@pytest.fixture
def results(tmp_path: Path) -> Path:
    """Results of three groups of nodes. The node ``c1`` cannot be reached."""
    folder = tmp_path / "results"
    for host in ("a1", "a2", "a3"):
        record(folder, host, **build_result(WEB))
    record(folder, "b1", **build_result(WEB, GONE, warnings=["shop/cart: no endpoints"]))
    record(folder, "d1")
    return folder


HOSTS, ERRORS = ["a1", "a2", "a3", "b1", "c1", "d1"], {"c1": "unreachable: Connection timed out"}


def plan(results: Path) -> str:
    return render_page(plan_page(read_fleet(results, HOSTS, ERRORS), {"source": "cluster.yml"}))


def audit(results: Path) -> str:
    found = read_audit(results, HOSTS, ERRORS, datetime.now(timezone.utc))
    return render_page(audit_page(found, read_groups(results, found.differing), {"source": "cluster.yml"}))


def test_everything_can_be_read_without_javascript(show: OpenPage, results: Path) -> None:
    page = show(plan(results), java_script_enabled=False)
    expect(page.get_by_role("heading", name="shop/cart:http")).to_be_visible()
    expect(page.get_by_text("unreachable: Connection timed out")).to_be_visible()
    expect(page.get_by_role("searchbox")).to_be_hidden()
    rule = page.get_by_text("--to-destination 10.1.0.5:80")
    expect(rule).to_be_hidden()
    page.get_by_text("shop/cart:http (tcp) -> 10.1.0.5:80").click()
    expect(rule).to_be_visible()


def test_search_shows_what_concerns_a_service_or_a_node(show: OpenPage, results: Path) -> None:
    page = show(plan(results))
    search = page.get_by_role("searchbox", name="Search")
    rule, other = page.get_by_text("--to-destination 10.1.0.5:80"), page.get_by_role("heading", name="default/web:http")
    search.fill("SHOP/cart")
    # Few matches are unfolded.
    expect(rule).to_be_visible()
    expect(other).to_be_hidden()
    expect(page.get_by_role("status")).to_have_text("4 found")
    expect(page.get_by_role("heading", name="Failed nodes")).to_be_hidden()
    # The page shows this name only as a part of "a[1-3]", and in the list of all names.
    search.fill("a2")
    expect(other).to_be_visible()
    expect(page.get_by_role("heading", name="shop/cart:http")).to_be_hidden()
    expect(page.locator("article:visible")).to_have_count(1)
    search.fill("")
    expect(page.locator("article:visible")).to_have_count(2)
    expect(rule).to_be_hidden()


def test_the_keyboard_unfolds_rules(show: OpenPage, results: Path) -> None:
    page = show(plan(results))
    rules = page.locator("pre:visible")
    before = rules.count()
    button = page.get_by_role("button", name="Unfold all")
    button.press("Enter")
    expect(rules).to_have_count(page.locator("pre").count())
    button.press("Enter")
    expect(rules).to_have_count(0)
    page.locator(".chain summary").first.press("Enter")
    expect(rules).to_have_count(1)
    assert before < page.locator("pre").count()


def test_paper_shows_all_rules_on_white(show: OpenPage, results: Path) -> None:
    page = show(plan(results), color_scheme="dark")
    expect(page.locator("body")).to_have_css("background-color", "rgb(18, 21, 26)")
    page.emulate_media(media="print")
    expect(page.locator("pre:visible")).to_have_count(page.locator("pre").count())
    expect(page.locator("body")).to_have_css("background-color", "rgb(255, 255, 255)")
    expect(page.get_by_role("navigation")).to_be_hidden()


def test_a_wide_diagram_fits_and_missing_is_not_green(show: OpenPage, results: Path) -> None:
    sections, changes = build_service("default/web:http", "[2001:db8:5::5]:80", ["[fd00:10:244:1::11]:8080"],
                                      ["[fd00:10:244:1::12]:8080"])
    for outcome in (one for change in changes for side in ("before", "after") for one in change[side]):
        outcome["chains"] = [f"KUBE-{kind}-ABCDEFGHIJKLMNOP" for kind in ("FW", "EXT", "SVC", "SEP")]
    record(results, "a1", **build_result((sections, changes)))
    page = show(audit(results), viewport={"width": 1200, "height": 800})
    for diagram in page.locator(".diagram").all():
        assert diagram.evaluate("one => one.firstElementChild.getAttribute('width') <= one.clientWidth")
    expect(page.locator("g.added rect").first).to_have_css("stroke", "rgb(122, 74, 0)")
    expect(page.locator("pre ins").first).to_have_css("color", "rgb(122, 74, 0)")


def test_a_cause_has_its_services_and_its_fix(show: OpenPage) -> None:
    cause = Finding("blocked", "broken", "", tuple(f"shop/app{n}" for n in range(12)), 300, SCRIPT, "Delete the rule")
    found = Audit(dict.fromkeys(("a1", "a2"), HostFindings("1.34", (cause,))))
    page = show(render_page(audit_page(found, [], {})))
    for text in (SCRIPT, "a[1-2]", "shop/app7", "292 more", "Delete the rule"):
        expect(page.locator("#causes").get_by_text(text)).to_be_visible()
    expect(page.locator("#verdicts .broken")).to_have_css("background-color", "rgb(163, 36, 27)")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("content", [plan, audit])
def test_the_page_is_accessible(show: OpenPage, results: Path, content: Callable[[Path], str], scheme: str) -> None:
    page = show(content(results), color_scheme=scheme, viewport={"width": 400, "height": 800})
    page.get_by_role("button", name="Unfold all").click()
    assert page.evaluate("document.documentElement.scrollWidth") == 400
    found = Axe().run(page)
    assert found.violations_count == 0, found.generate_report()


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("content", [plan, audit])
def test_names_are_text(show: OpenPage, results: Path, content: Callable[[Path], str]) -> None:
    parts = [build_service(name, name, [name], ["10.1.0.1:80"]) for name in HOSTILE]
    record(results, "a1", **build_result(*parts, warnings=HOSTILE))
    record(results, "b1", failed=True, msg=SCRIPT)
    page = show(content(results), viewport={"width": 400, "height": 800})
    page.get_by_role("button", name="Unfold all").click()
    assert "nodes" in page.title()
    assert page.locator("img, main script").count() == 0
    assert page.evaluate("document.documentElement.scrollWidth") == 400
    for name in (SCRIPT, "{{ 7 * 7 }}", "web<U+202E>gnp.exe<U+2066>"):
        expect(page.locator("h3").get_by_text(name, exact=True)).to_be_visible()
    assert "\u202e" not in page.content()


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("count", "scheme"), [(3, "light"), (1000, "dark")])
def test_the_matrix_needs_no_colour_and_fits_any_cluster(show: OpenPage, count: int, scheme: str) -> None:
    found = measured_audit(count, cut_off={HOSTILE[1]}, names=HOSTILE[1:2], detail=SCRIPT)
    page = show(render_page(audit_page(found, [], {})), color_scheme=scheme, viewport={"width": 400, "height": 800})
    matrix = page.locator("#matrix")
    expect(matrix.get_by_role("rowheader")).to_have_count(min(count + 1, 10))
    row = matrix.get_by_role("row").filter(has=page.get_by_role("rowheader", name=HOSTILE[1]))
    expect(row).to_contain_text("measured: ✗ fails [1]")
    row.get_by_role("link", name="cause 1").first.click()
    expect(page.locator(":target")).to_contain_text(SCRIPT)
    assert (page.locator("img, main script").count(), page.evaluate("document.documentElement.scrollWidth")) == (0, 400)
    violations = Axe().run(page)
    assert violations.violations_count == 0, violations.generate_report()

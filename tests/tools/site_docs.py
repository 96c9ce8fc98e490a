# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hooks for mkdocs.yml. They add the pages outside of docs/ to the site, so that each page exists only once.

The sources are written for GitHub's Markdown. Their links are relative to the checkout.
"""

from __future__ import annotations

import json
import logging
import posixpath
import re
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File, Files

TOP = Path(__file__).resolve().parents[2]
#: The path in the site for each page of the checkout that is outside of docs/.
OUTSIDE = {"CONTRIBUTING.md": "CONTRIBUTING.md", "CHANGELOG.md": "CHANGELOG.md", "molecule/README.md": "scenarios.md",
           "ARCHITECTURE.md": "architecture.md", "README.md": "overview.md",
           **{path.relative_to(TOP).as_posix(): path.relative_to(TOP).as_posix()
              for path in sorted(TOP.glob("roles/*/README.md"))}}
#: The present place of each former page of the site, and of each of its sections that is now on another page.
MOVED = {
    "ansible.md": "versions.md#settings-of-ansible",
    "api.md": "input.md#reach-the-api-server",
    "awx.md": "ci.md#a-change-window-in-awx",
    "awx.md#the-statistics": "reports.md#statistics",
    "checks.md": "limits.md#what-an-audit-can-miss",
    "checks.md#a-cluster-that-changes": "audit.md#a-cluster-that-changes",
    "comparison.md": "audit.md#the-result",
    "compatibility.md": "versions.md#supported-versions",
    "connections.md": "audit.md#real-connections",
    "controller.md": "versions.md#nodes-and-controller",
    "controller.md#other-ways-to-install": "guide/first-write.md#install",
    "controller.md#reach-the-api-server": "input.md#reach-the-api-server",
    "controller.md#calicos-api-groups": "input.md#calicos-api-groups",
    "design-notes.md": "develop/design-notes.md",
    "detection.md": "input.md#detection",
    "develop/lives.md": "develop/tests.md#lives-of-a-fleet",
    "develop/month.md": "develop/tests.md#months",
    "develop/real-programs.md": "develop/tests.md#what-they-install",
    "diagnosis.md": "limits.md#what-an-audit-can-miss",
    "effects.md": "other-programs.md#beside-a-cni",
    "explain.md": "audit.md#explain-a-connection",
    "exports.md": "input.md",
    "failures.md": "troubleshooting.md#events",
    "files.md": "audit.md#saved-files",
    "files.md#what-saved-files-cannot-show": "limits.md#saved-files",
    "expectations.md": "losses.md#expectations",
    "fleets.md": "audit.md#large-fleets",
    "fleets.md#the-time-of-an-apply": "runbook.md#batches",
    "fleets.md#an-apply-in-slices": "ci.md#slices",
    "follow-service.md": "follow.md#the-service-nodenet-follow",
    "follow-service.md#health-and-metrics": "roles/follow/README.md#health-and-metrics",
    "guide/keep-kube-proxy.md": "guide/first-write.md",
    "guide/role.md": "guide/first-write.md",
    "guide/role.md#add-calicos-rules": "guide/recipes.md#add-calicos-rules",
    "guide/review.md": "runbook.md",
    "guide/review.md#say-what-must-work": "losses.md#expectations",
    "guide/molecule.md": "molecule.md",
    "guide/molecule.md#review-a-pull-request": "molecule.md#the-review-of-a-change",
    "install.md": "overview.md#install-run-and-test",
    "maintaining.md": "develop/extending.md",
    "nftables-mode.md": "nftables.md#rules-in-nftables-mode",
    "objects.md": "input.md#export-the-cluster",
    "objects.md#calicos-api-groups": "input.md#calicos-api-groups",
    "outages.md": "audit.md#explain-a-connection",
    "playbooks.md": "variable-index.md#playbooks",
    "plans.md": "losses.md",
    "plans.md#refuse-effects": "losses.md#what-is-refused",
    "real-connections.md": "losses.md#try-them-around-a-write",
    "reference.md": "variable-index.md",
    "recipes.md": "guide/recipes.md",
    "review.md": "runbook.md",
    "review.md#daily-jobs": "guide/recipes.md",
    "review.md#remove-the-rules": "guide/recipes.md#remove-all-rules",
    **{f"review.md#{name}": f"guide/recipes.md#{name}"
       for name in ("move-a-floating-ip", "add-a-pool", "block-a-range")},
    **{f"review.md#{name}": f"variables.md#{name}" for name in (
        "which-variable-wins", "empty-null-and-undefined", "entries-from-several-groups", "misspelled-variables")},
    "review.md#one-inventory-for-siteyml-and-the-playbooks": "variables.md",
    "rollback.md": "runbook.md#roll-back-or-remove",
    "tracing.md": "audit.md#trace-a-packet-on-one-node",
    "tutorial.md": "overview.md#install-run-and-test",
    "upgrades.md": "versions.md#upgrades",
    "without-ssh.md": "audit.md#clusters-without-ssh",
    "writing-rules.md": "input.md",
    "writing-rules.md#calico-on-nftables": "modules/calico_masq.md#details",
    "writing-rules.md#flows-without-masquerading": "modules/calico_masq.md#details",
    "writing-rules.md#single-entries": "guide/modules.md#single-entries",
    "writing-rules.md#warnings-about-the-input": "input.md#misspellings",
}
#: A link to a section keeps its anchor, unless the section has moved elsewhere. Without scripts, the page refreshes.
_REDIRECT = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><title>This page has moved</title>
<script>
const places = {places};
location.replace(places[location.hash] || places[""].split("#")[0] + location.hash);
</script>
<noscript><meta http-equiv="refresh" content="0; url={url}"></noscript>
</head><body><a href="{url}">This page has moved.</a></body></html>
"""
_LINK = re.compile(r"\[(?P<text>[^\]]*)\]\((?P<path>[\w./-]+)(?P<anchor>#[\w-]+)?\)")
_ITEM = re.compile(r"(?:[-*]|\d+\.) ")
_VERBATIM = re.compile(r"<!--.*?-->|<code\b.*?</code>", re.DOTALL)
#: A line with a list item, a row, a heading, code or a link in Markdown.
_MARKUP = re.compile(r"^(?:<p>)? *(?:[-*|]|#+|\d+\.) .*|^.*(?:`|\]\().*", re.MULTILINE)
_log = logging.getLogger("mkdocs.hooks")


def on_files(files: Files, config: Any) -> Files:
    """Add the pages that are outside of docs/."""
    for source, in_site in OUTSIDE.items():
        files.append(File.generated(config, in_site, abs_src_path=str(TOP / source)))
    return files


def on_page_markdown(markdown: str, page: Any, **_others: Any) -> str:
    """Return a page with the links and the indentation that the site needs."""
    in_site = page.file.src_uri
    source = next((path for path, target in OUTSIDE.items() if target == in_site), f"docs/{in_site}")
    return _with_wider_lists(_LINK.sub(lambda link: _site_link(link, source, in_site), markdown))


def on_page_content(html: str, page: Any, **_others: Any) -> None:
    """Fail the strict build if a page does not have exactly one title, or shows Markdown that was not rendered."""
    text = _VERBATIM.sub("code", html)
    if text.count("<h1") != 1:
        _log.warning("%s has %d titles instead of one", page.file.src_uri, text.count("<h1"))
    for line in _MARKUP.findall(text):
        _log.warning("%s: this is not rendered, perhaps for lack of an empty line: %s", page.file.src_uri, line)


def on_post_build(config: Any) -> None:
    """Add the redirects, and improve the search."""
    _write_redirects(config)
    _name_pages_in_search(config)


def _write_redirects(config: Any) -> None:
    """Write a page at each former address that leads to the present one."""
    def site_file(name: str) -> File:
        return File(name, None, config.site_dir, config.use_directory_urls)

    pages: dict[str, dict[str, str]] = {}
    for former, present in MOVED.items():
        (old_page, *old_anchor), (new_page, *new_anchor) = former.partition("#"), present.partition("#")
        url = site_file(new_page).url_relative_to(site_file(old_page)) + "".join(new_anchor)
        pages.setdefault(old_page, {})["".join(old_anchor)] = url
        html = Path(site_file(new_page).abs_dest_path).read_text(encoding="utf-8")
        if new_anchor[1] and f'id="{new_anchor[1]}"' not in html:
            _log.warning("%s has moved to %s, which does not exist", former, present)
    for old_page, places in pages.items():
        path = Path(site_file(old_page).abs_dest_path)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(_REDIRECT.format(places=json.dumps(places), url=places[""]), encoding="utf-8")


def _name_pages_in_search(config: Any) -> None:
    """Put the title of its page before each result of the search, because many pages have the same headings."""
    path = Path(config.site_dir) / "search/search_index.json"
    index = json.loads(path.read_text(encoding="utf-8"))
    titles = {entry["location"]: entry["title"] for entry in index["docs"]}
    for entry in index["docs"]:
        page, _hash, anchor = entry["location"].partition("#")
        if anchor:
            entry["title"] = f"{titles[page]}: {entry['title']}"
    path.write_text(json.dumps(index), encoding="utf-8")


def _site_link(link: re.Match[str], source: str, in_site: str) -> str:
    """Return a link as it is in the site. A link to a file that the site lacks, such as a playbook, becomes text."""
    target = posixpath.normpath(posixpath.join(posixpath.dirname(source), link["path"]))
    if target.startswith("docs/") or target in OUTSIDE:
        path = posixpath.relpath(OUTSIDE.get(target, target.removeprefix("docs/")), posixpath.dirname(in_site) or ".")
        return f"[{link['text']}]({path}{link['anchor'] or ''})"
    # mkdocs reports a link that leads nowhere.
    return link["text"] if (TOP / target).exists() else link[0]


def _with_wider_lists(markdown: str) -> str:
    """Indent the content of list items by four spaces. mkdocs needs that, while GitHub accepts the marker's width."""
    lines, width, in_code = [], 0, False
    for line in markdown.splitlines():
        if line.startswith("```"):
            in_code = not in_code
        if not in_code and (item := _ITEM.match(line)):
            width = item.end()
        elif width and line.startswith(" " * width):
            # A nested list that has four spaces for each level stays as it is.
            if not re.match(r"(?: {4})+[-*] ", line):
                line = " " * (4 - width) + line
        elif line:
            width = 0
        lines.append(line)
    return "\n".join(lines) + "\n"

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documents name only what exists (files, links, make targets, tests, plugins)."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.doc_fragments.netfilter import ModuleDocFragment
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import RunOptions
from ansible_collections.metal.nodenet.plugins.module_utils.runs.internal_options import public_arguments
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.workload_fields import (
    ROUTING_RESOURCES,
    WORKLOAD_RESOURCES,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_table import PLAYBOOK_VARIABLES
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.fields import FURTHER_RESOURCES

_TOP = Path(__file__).parents[3]
_DOCUMENTS = [path for pattern in ("*.md", "docs/**/*.md", "roles/*/README.md", "molecule/README.md",
                                   "tests/**/README.md") for path in sorted(_TOP.glob(pattern))
              # antsibull-changelog writes it. It describes old versions
              if path.name != "CHANGELOG.md"]
_link = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)").findall
_code = re.compile(r"`([^`\n]+)`").findall
#: Top-level directories. A word that starts with one of them is a path.
_FOLDERS = ("changelogs/", "docs/", "meta/", "molecule/", "playbooks/", "plugins/", "roles/", "tests/", ".ci/")
_CHANGELOG_AREAS = ("All", "Change windows", "Diagnosis", "Follow", "General", "Input", "Modules", "Molecule", "Roles")
_ABOUT_CODE = ("ARCHITECTURE.md", "design-notes.md", "extending.md", "CONTRIBUTING.md")
#: Paths in documents about the code can be relative to one of these directories.
_INSIDE = ("", "plugins/", "plugins/module_utils/")
_path = re.compile(r"[\w.-]+(?:/[\w.-]+)*/?").fullmatch
_test = re.compile(r"test_\w+").fullmatch
_name = re.compile(r"metal\.nodenet\.([a-z_]+)").findall
_target = re.compile(r"\bmake ([a-z]+)\b").findall
_id = re.compile(r'<a id="([\w-]+)">').findall
_heading = re.compile(r"^#+ (.+)$", re.MULTILINE).findall


def _text(path: Path) -> str:
    return path.read_text(encoding="utf-8")


@pytest.fixture(params=_DOCUMENTS, ids=lambda path: str(path.relative_to(_TOP)))
def document(request: pytest.FixtureRequest) -> Path:
    """Return each Markdown page."""
    path: Path = request.param
    return path


def test_link_targets_exist(document: Path) -> None:
    for link in _link(_text(document)):
        if "://" in link:
            continue
        file, _hash, anchor = link.partition("#")
        target = (document.parent / file).resolve() if file else document
        assert target.exists(), link
        assert not anchor or anchor in _anchors(target), link


def test_the_pages_exist_that_messages_and_ansible_doc_name() -> None:
    sources = [path for folder in ("plugins", "playbooks", "roles") for path in (_TOP / folder).rglob("*")
               if path.suffix in (".py", ".yml", ".j2")]
    links = {link for path in sources for link in re.findall(r"\b(docs/[\w/-]+\.md)(?:#([\w-]+))?", _text(path))}
    assert links
    for file, anchor in links:
        assert (_TOP / file).exists() and (not anchor or anchor in _anchors(_TOP / file)), (file, anchor)


@pytest.mark.parametrize("answer", [
    "troubleshooting.md#the-write-was-rolled-back", "guide/recipes.md#give-a-group-its-own-nat-address",
    "runbook.md#batches", "guide/recipes.md#remove-all-rules", "troubleshooting.md#a-service-is-unreachable",
    "guide/first-write.md#review-and-write", "troubleshooting.md#the-job-was-cancelled",
    "guide/recipes.md#add-a-node"])
def test_the_readme_links_to_the_page_for_each_frequent_question(answer: str) -> None:
    file, _hash, anchor = answer.partition("#")
    assert (_TOP / "docs" / file).resolve() in _linked_pages("../README.md")
    assert anchor in _anchors(_TOP / "docs" / file)


def test_no_example_fixes_the_batches_or_the_time_of_the_guard() -> None:
    """Even their default values switch off the limits that follow from the forks."""
    examples = [*map(_text, (_TOP / "playbooks/example").rglob("*.yml")),
                *(block for path in _DOCUMENTS for block in _text(path).split("```")[1::2])]
    assert not re.findall(r"(?m)^ *nodenet_(?:serial|commit_confirm_timeout):.*", "\n".join(examples))


def _anchors(page: Path) -> set[str]:
    return {*map(_anchor, _heading(_text(page))), *_id(_text(page))}


def _anchor(heading: str) -> str:
    """Return the anchor of a heading, as GitHub and GitLab generate it."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def test_paths_exist(document: Path) -> None:
    for word in _paths(document):
        assert any(list(_TOP.glob(start + word.rstrip("/"))) for start in _INSIDE), word


def _paths(document: Path) -> Iterator[str]:
    for word in _code(_text(document)):
        file = word.partition("::")[0]
        about_code = document.name in _ABOUT_CODE and re.search(r"/.*\.py$", file)
        if _path(file.replace("*", "x")) and (file.startswith(_FOLDERS) or about_code):
            yield file


def test_named_tests_exist(document: Path) -> None:
    for word in filter(_test, _code(_text(document))):
        assert any(f"def {word}(" in _text(path) for path in _TOP.glob("tests/*/**/test_*.py")), word


def test_names_of_the_collection_exist(document: Path) -> None:
    here = {path.stem for pattern in ("plugins/*/*.py", "playbooks/*.yml", "roles/*") for path in _TOP.glob(pattern)}
    for word in _name(_text(document)):
        assert word in here, word


def test_make_targets_exist(document: Path) -> None:
    makefile = _text(_TOP / "Makefile")
    for block in _code(_text(document)) + re.findall(r"^make [a-z]+.*$", _text(document), re.MULTILINE):
        for target in _target(block):
            assert re.search(rf"^{target}:", makefile, re.MULTILINE), target


def test_messages_in_the_manual_exist() -> None:
    sources = [path for folder in ("plugins", "playbooks", "roles") for path in (_TOP / folder).rglob("*")
               if path.suffix in (".py", ".yml")]
    # Join Python texts that continue on the next line, then ignore line breaks.
    code = " ".join(re.sub(r'"\s*\n\s*f?"', "", _text(path)) for path in sources)
    code = re.sub(r"\s+", " ", code)
    section = _text(_TOP / "docs/troubleshooting.md").partition("## Messages")[2]
    rows = re.findall(r"^\| (.*?) \|", section, re.MULTILINE)
    messages = [message for row in rows for message in _code(row)]
    assert messages
    for message in messages:
        # "…" stands for a value.
        for part in message.split("…"):
            assert part.strip(" :,") in code, message


def _linked_pages(name: str) -> set[Path]:
    page = _TOP / "docs" / name
    return {(page.parent / link.partition("#")[0]).resolve() for link in _link(_text(page))}


def test_every_page_is_in_an_index() -> None:
    listed = _linked_pages("README.md") | _linked_pages("variable-index.md")
    assert set((_TOP / "docs").rglob("*.md")) - listed == {_TOP / "docs/README.md"}


def test_the_contents_and_the_site_have_the_same_parts() -> None:
    _contents, *parts = yaml.safe_load(_text(_TOP / "mkdocs.yml"))["nav"]
    _introduction, *sections = _text(_TOP / "docs/README.md").split("\n## ")
    for part, section in zip(parts, sections, strict=True):
        [(title, entries)] = part.items()
        assert section.startswith(f"{title}\n")
        pages = [page for entry in entries for page in entry.values() if isinstance(page, str)]
        in_docs = [page for page in pages if (_TOP / "docs" / page).exists()]
        assert [link for link in _link(section) if link in in_docs] == in_docs


def test_each_variable_of_the_playbooks_has_a_row() -> None:
    in_tables = {anchor.partition("-")[2] for anchor in _id(_text(_TOP / "docs/variable-index.md"))}
    assert {name for name in in_tables if name.startswith("nodenet_")} == PLAYBOOK_VARIABLES


def test_the_layout_of_the_architecture_has_all_packages() -> None:
    layout = _text(_TOP / "ARCHITECTURE.md").partition("## Layout")[2].split("```")[1]
    packages = {path.parent.name for path in _TOP.glob("plugins/*_utils/*/**/__init__.py")}
    listed = {name for line in layout.splitlines() if line.startswith(" ")
              for name in re.findall(r"(\w+)/", re.match(r"(?: +\w+/)*", line)[0])}
    assert listed - {"action_plugins", "callback_plugins", "lookup_plugins"} == packages


def test_each_entry_of_the_changelog_begins_with_its_area() -> None:
    releases = yaml.safe_load(_text(_TOP / "changelogs/changelog.yaml"))["releases"].values()
    fragments = [yaml.safe_load(_text(path)) for path in _TOP.glob("changelogs/fragments/*.yml")]
    entries = [entry for changes in (*fragments, *(release["changes"] for release in releases))
               for section in changes.values() if isinstance(section, list) for entry in section]
    start = re.compile(rf"({'|'.join(_CHANGELOG_AREAS)})( \(.*?\))? - ")
    assert [entry for entry in entries if not start.match(entry)] == [], f"begin each with one of {_CHANGELOG_AREAS}"


def test_a_porting_guide_begins_with_the_steps_for_everybody_and_what_can_change_rules() -> None:
    guides = re.findall(r"(?ms)^### Porting guide$(.*?)(?=^#|\Z)", _text(_TOP / "CHANGELOG.md").replace("\\", ""))
    steps = [guide.split("\n* ")[1:] for guide in guides]
    assert [step.partition(" - ")[0] for step in steps[0][:2]] == ["All (1st step)", "All (2nd step)"]
    marks = [["(can change rules)" in step for step in own] for own in (steps[0][2:], *steps[1:])]
    assert any(map(any, marks))
    assert marks == [sorted(of_guide, reverse=True) for of_guide in marks]


def test_the_security_page_lists_the_rights_for_reading_the_api() -> None:
    text = _text(_TOP / "docs/security.md")
    role = yaml.safe_load(text.partition("```yaml\n")[2].partition("```")[0])
    given = {(group, resource) for rule in role["rules"] for group in rule["apiGroups"]
             for resource in rule["resources"]}
    paths = [path.split("/") for kind in {**RESOURCES, **FURTHER_RESOURCES}.values() for path in kind.paths]
    # /api/v1/RESOURCE, and /apis/GROUP/VERSION/RESOURCE
    asked = {(path[2] if path[1] == "apis" else "", path[-1]) for path in paths}
    assert given == asked
    watched = {resource.paths[0].rpartition("/")[2]
               for resource in {**RESOURCES, **WORKLOAD_RESOURCES, **ROUTING_RESOURCES}.values()}
    assert all(rule["verbs"] == (["list", "watch"] if watched & {*rule["resources"]} else ["list"])
               for rule in role["rules"])


def test_the_index_of_field_cases_has_the_numbers_of_the_tests() -> None:
    names = [name for path in _TOP.glob("tests/**/test_*.py") for name in re.findall(r"def (test_\w+)", _text(path))]
    numbers = {number for name in names for number in re.findall(r"_f(\d{3})(?=_)", name)}
    assert set(re.findall(r"\| F(\d+) ", _text(_TOP / "tests/field_cases.md"))) == numbers


def test_the_options_of_all_modules_are_documented_as_they_are() -> None:
    documented = yaml.safe_load(ModuleDocFragment.DOCUMENTATION)["options"]
    assert {name: {key: value for key, value in option.items() if key not in ("description", "version_added")}
            for name, option in documented.items()} == public_arguments(
        {"argument_spec": RunOptions.argument_spec()})["argument_spec"]


@pytest.mark.slow
@pytest.mark.parametrize("module", ["kube_nat_chains", "calico_masq", "floating_ip", "service_loop_block"])
def test_a_page_of_ansible_doc_is_short_and_opens_with_what_a_task_does(module: str) -> None:
    page = subprocess.run(["ansible-doc", f"metal.nodenet.{module}"], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=True, env={**os.environ, "COLUMNS": "80"}).stdout
    opening = " ".join(page.partition("OPTIONS")[0].split())
    assert all(words in opening for words in ("needs root", "replaces all earlier rules", "gone after a reboot"))
    assert len(page.splitlines()) <= 600 and page.count("Internal.") == 1

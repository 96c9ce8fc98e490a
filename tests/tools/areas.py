# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The areas of the collection, and the files that belong to each.

    areas.py check AREA...   fails if an area is unknown
    areas.py changed         prints the areas that the present change touches. See ``base`` for its beginning
    areas.py acceptance      prints this word if the change touches what only "make acceptance" tests
    areas.py sanity          prints the files that "make lint" gives to Ansible's sanity tests
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
from fnmatch import fnmatchcase
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
#: In the order of their risk: a fault in the first ones changes the rules of a node.
AREAS = ("write", "change", "follow", "diagnose")
WRITERS = ("write", "change", "follow")

#: The first row with a matching pattern gives the areas of a file. A test runs in each of its areas, and a change of
#: any file touches them. "*" also matches "/".
TABLE: list[tuple[tuple[str, ...], str]] = [
    (("write",), """
        tests/integration/write/*  tests/conformance/render/*  tests/conformance/felix/test_*
        tests/conformance/test_kernel.py  tests/conformance/test_nftables_kernel.py
        tests/unit/felix/*  tests/unit/kube_proxy/*  tests/unit/netfilter/*  tests/unit/connection/*
        tests/unit/support/*  tests/unit/test_localnet.py  tests/unit/test_option_table.py
        tests/unit/plugin_utils/test_packages.py  tests/fuzz/test_objects.py  tests/fuzz/test_real_tools.py
        tests/fuzz/test_saves.py  docs/writing-rules.md  docs/guide/*
    """),
    (("change",), """
        plugins/plugin_utils/change/*  plugins/module_utils/agent/commit_confirm/*  plugins/*/change_step.py
        plugins/*/commit_guard.py  plugins/*/plan_report.py  plugins/inventory/*
        playbooks/plan.yml  playbooks/apply.yml  playbooks/rollback.yml  playbooks/molecule*
        tests/integration/change/*  tests/unit/agent/commit_confirm/*  tests/unit/plugin_utils/molecule/*
        tests/unit/plugin_utils/test_change.py  tests/unit/plugin_utils/test_losses.py
        tests/unit/plugin_utils/test_repository.py  tests/unit/plugin_utils/test_rollback_runs.py
        tests/unit/plugin_utils/test_tags.py  tests/unit/plugin_utils/report/test_window.py
        tests/unit/plugin_utils/proposal/*  tests/conformance/felix/test_proposals.py
        tests/conformance/felix/test_previewed_manifests.py
        tests/upgrade/test_planned_input.py  tests/upgrade/test_snapshot_3.py  molecule/shared/*
        tests/unit/plugin_utils/test_accepted_names.py  docs/tutorial.md
    """),
    (("follow",), """
        plugins/module_utils/agent/follow/*  plugins/*/follow_configuration.py  roles/follow/*  playbooks/follow.yml
        tests/integration/follow/*  tests/unit/agent/follow/*  tests/conformance/test_follow.py
        tests/upgrade/test_follow_options.py
    """),
    (("diagnose",), """
        plugins/plugin_utils/diagnose/*  plugins/module_utils/audit/*  plugins/module_utils/diagnosis/*
        plugins/module_utils/probes/*  plugins/*/node_audit.py  plugins/*/explain_step.py  plugins/*/packet_trace.py
        plugins/*/collect_archive.py  plugins/*/connection_probe.py  plugins/*/nftables_readiness.py
        playbooks/verify.yml  playbooks/explain.yml  playbooks/collect.yml  playbooks/nftables_readiness.yml
        tests/integration/diagnose/*  tests/conformance/test_*  tests/conformance/calico_clusters/*
        tests/conformance/ipvs/*  tests/unit/diagnosis/*  tests/unit/test_state_parts.py  tests/fuzz/test_saved_files.py
        tests/unit/plugin_utils/test_audit_variables.py  tests/unit/plugin_utils/test_connect_choice.py
        tests/unit/plugin_utils/test_explain_question.py  tests/unit/plugin_utils/test_pod_access.py
        tests/unit/plugin_utils/test_saved_forms.py  tests/unit/plugin_utils/test_workloads.py
        tests/unit/plugin_utils/report/test_across.py  tests/unit/plugin_utils/report/test_audit.py
        tests/unit/plugin_utils/report/test_readiness.py  docs/explain.md  docs/files.md
    """),
    (("follow", "diagnose"), "tests/upgrade/test_follow_and_audit.py"),
    (("change", "diagnose"), """
        plugins/plugin_utils/common/report/*  plugins/plugin_utils/common/bundles/*  plugins/module_utils/trace/*
        tests/unit/plugin_utils/report/*  tests/unit/trace/*
    """),
    (WRITERS, "plugins/module_utils/agent/*  roles/*  tests/unit/agent/*"),
    # What all areas use, and its tests
    (AREAS, """
        plugins/*  playbooks/*  meta/*  galaxy.yml  requirements.txt  pyproject.toml  tests/conftest.py
        tests/requirements.*  tests/support/*  tests/integration/conftest.py  tests/conformance/*  tests/fuzz/*
        tests/integration/data/*  tests/unit/*  tests/upgrade/*
    """),
    # Documents, tools, and the tests that have their own commands
    ((), """
        *.md  docs/*  changelogs/*  molecule/*  LICENSE  Makefile  .ci/*  .ansible-lint  .gitignore  .yamllint
        tests/acceptance/*  tests/bench/*  tests/lab/*  tests/live/*  tests/sanity/*  tests/tools/*  tests/vm/*
        mkdocs.yml
    """),
]
#: The scenario and the CI jobs that users get, and their pages.
ACCEPTANCE = """
    playbooks/*molecule*  playbooks/files/ci/*  plugins/*molecule*  docs/*molecule.md  docs/ci.md  galaxy.yml
    requirements.txt  tests/acceptance/*  tests/support/ci_jobs.py  tests/support/user_repository.py
"""


def listed_areas(path: str) -> tuple[str, ...] | None:
    """Return the areas of a path that is relative to the checkout, or None if the table lacks it."""
    for areas, patterns in TABLE:
        if any(fnmatchcase(path, pattern) for pattern in patterns.split()):
            return areas
    return None


def areas_of(path: str) -> tuple[str, ...]:
    """Return the areas of a path. One that the table lacks can concern all."""
    areas = listed_areas(path)
    return AREAS if areas is None else areas


def _git(top: Path, *arguments: str) -> str | None:
    """Return the output of git, or None if it fails."""
    done = subprocess.run(["git", *arguments], cwd=top, capture_output=True, text=True, check=False)
    return done.stdout.strip() if done.returncode == 0 else None


def base(top: Path) -> str | None:
    """Return the commit at which the change begins, or None if the clone does not have it.

    That is where HEAD has left NODENET_BASE, else the upstream branch or origin/main, else the commit before HEAD.
    """
    if os.environ.get("NODENET_BASE"):
        return _git(top, "merge-base", os.environ["NODENET_BASE"], "HEAD")
    head = _git(top, "rev-parse", "HEAD")
    for branch in ("@{upstream}", "origin/main", "HEAD~1"):
        commit = _git(top, "merge-base", branch, "HEAD")
        if commit not in (None, head):
            return commit
    return None


def changed_files(top: Path) -> list[str] | None:
    """Return the files that differ from the base, with new and deleted ones, or None without a base."""
    commit = base(top)
    paths = _git(top, "diff", "--name-only", "--no-renames", "-z", commit, "--") if commit else None
    if paths is None:
        print("The beginning of the change is unknown, so it touches all areas.", file=sys.stderr)
        return None
    print(f"The change is what differs from {commit}. NODENET_BASE selects another commit.", file=sys.stderr)
    untracked = _git(top, "ls-files", "--others", "--exclude-standard", "-z") or ""
    return [path for path in f"{paths}\0{untracked}".split("\0") if path]


def changed_areas(top: Path) -> list[str]:
    """Return the areas of the files that differ from the base. Without a base, these are all."""
    paths = changed_files(top)
    if paths is None:
        return list(AREAS)
    touched = {area for path in paths for area in areas_of(path)}
    return [area for area in AREAS if area in touched]


def needs_acceptance(top: Path) -> bool:
    """Return whether the change touches a file of ``ACCEPTANCE``, or is unknown."""
    paths = changed_files(top)
    return paths is None or any(fnmatchcase(path, pattern) for path in paths for pattern in ACCEPTANCE.split())


def sanity_files(top: Path) -> list[str]:
    """Return the plugins, the commands that they load late, the metadata, and the changed files that still exist."""
    plugins = [path for path in top.glob("plugins/*/*.py") if not path.parent.name.endswith("_utils")]
    paths = {*plugins, *top.glob("plugins/module_utils/commands/*.py"), *top.glob("meta/*")}
    changed = changed_files(top)
    if changed is None:
        print('Only the plugins get the sanity tests. "make versions" runs them on all files.', file=sys.stderr)
    else:
        paths.update(top / path for path in changed)
    return sorted(str(path.relative_to(top)) for path in paths if path.is_file() and not path.is_symlink())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("check").add_argument("AREA", nargs="+", choices=AREAS)
    commands.add_parser("changed")
    commands.add_parser("acceptance")
    commands.add_parser("sanity")
    command = parser.parse_args().command
    if command == "changed":
        print(*changed_areas(TOP))
    elif command == "acceptance" and needs_acceptance(TOP):
        print(command)
    elif command == "sanity":
        print(*sanity_files(TOP), sep="\n")


if __name__ == "__main__":
    main()

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces changelogs/changelog.yaml to the newest version, with the upgrade steps of all. update.sh there runs this."""

from __future__ import annotations

import re
from typing import Any

from antsibull_changelog.changes import load_changes
from antsibull_changelog.config import ChangelogConfig, CollectionDetails, PathsConfig
from packaging.version import Version

STEPS = "breaking_changes"
#: A step that each upgrade needs, or one that already names its version.
_is_complete = re.compile(r"All - Step |.*\(since [\d.]+\)$", re.DOTALL).match


def merged(releases: dict[str, Any]) -> dict[str, Any]:
    """Return only the newest release. Its porting guide has the steps of all, each with the version that needs it."""
    steps = [step if _is_complete(step) else f"{step} (since {version.removesuffix('.0')})"
             for version, release in releases.items() for step in release.get("changes", {}).get(STEPS, ())]
    newest = max(releases, key=Version)
    release = {**releases[newest], "changes": {**releases[newest].get("changes", {}), STEPS: steps}}
    release["modules"] = _public(release.get("modules", []))
    release["plugins"] = {kind: _public(new) for kind, new in release.get("plugins", {}).items() if _public(new)}
    return {newest: {key: value for key, value in release.items() if value}}


def _public(plugins: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [plugin for plugin in plugins if not plugin["name"].startswith("_")]


def main() -> None:
    """Rewrite the file of the collection in the current directory."""
    paths = PathsConfig.force_collection(".")
    changes = load_changes(ChangelogConfig.load(paths, CollectionDetails(paths)))
    changes.data["releases"] = merged(changes.releases)
    changes.save()


if __name__ == "__main__":
    main()

# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps only the upgrade steps of earlier versions in changelogs/changelog.yaml. update.sh there runs this."""

from __future__ import annotations

from typing import Any

from antsibull_changelog.changes import load_changes
from antsibull_changelog.config import ChangelogConfig, CollectionDetails, PathsConfig
from packaging.version import Version

STEPS = "breaking_changes"
#: A step that each upgrade needs, or one that already names its version.
#: What the steps begin with that each upgrade has. They sort before all others.
_FOR_EVERYBODY = ("All (1st step)", "All (2nd step)")


def merged(releases: dict[str, Any]) -> dict[str, Any]:
    """Return the newest release, whose porting guide begins with the steps for everybody, and the earlier steps."""
    steps = {version: release.get("changes", {}).get(STEPS, ()) for version, release in releases.items()}
    common = [step for own in steps.values() for step in own if step.startswith(_FOR_EVERYBODY)]
    steps = {version: [step for step in own if step not in common] for version, own in steps.items()}
    newest = max(releases, key=Version)
    release = {**releases[newest],
               "changes": {**releases[newest].get("changes", {}), STEPS: [*common, *steps.pop(newest)]}}
    release["modules"] = _public(release.get("modules", []))
    release["plugins"] = {kind: _public(new) for kind, new in release.get("plugins", {}).items() if _public(new)}
    return {**{version: {"changes": {STEPS: own}} for version, own in steps.items() if own},
            newest: {key: value for key, value in release.items() if value}}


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

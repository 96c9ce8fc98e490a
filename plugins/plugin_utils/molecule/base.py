# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Copies the git revision in ``NODENET_BASE`` to a directory. It only reads the working tree and ``.git``."""

from __future__ import annotations

import os
import re
import shutil
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path

import yaml

from ...module_utils.cluster.lenient import list_or_empty, value_at
from ...module_utils.messages import printable, short_repr
from .checkout import Checkout
from .playbook.playbook_files import WRITING
from .settings import EARLIER_SETTINGS, SETTINGS, ScenarioError, Settings, find_settings, read_settings

BASE = "NODENET_BASE"
#: With other values, git would start programs of the repository, or write to it.
_GIT = ("git", "--no-optional-locks", "-c", "core.hooksPath=/dev/null", "-c", "core.fsmonitor=false",
        "-c", "core.splitIndex=false", "-c", "core.sparseCheckout=false")
_SUBMODULE = "160000"
#: In each directory of roles, the CI job installs those of the base's requirements.yml here.
_OWN_ROLES = ".base"
_trailers = re.compile(r"(?im)^[ \t]*Accept-Loss:(.*)$").findall


class BaseCheckout(Checkout):
    """The revision with which the working tree is compared. Raises ``ScenarioError`` if it does not exist."""

    def __init__(self, head: Checkout, revision: str) -> None:
        self._head = head
        self.commit = named = head.run(
            [*_GIT, "rev-parse", "--verify", "--end-of-options", f"{revision}^{{commit}}"],
            f"{BASE}: {short_repr(revision)} is not a commit of this repository. A shallow clone may lack it").strip()
        # A branch that is behind has not removed what the revision has gained. A shallow clone may lack their history.
        with suppress(ScenarioError):
            self.commit = self._git(head.project, "merge-base", named, "HEAD").strip()
        self._top = Path(self._git(head.project, "rev-parse", "--show-toplevel").rstrip("\n"))
        work = head.work / "base"
        self._copy = work / "repository"
        super().__init__(self._in_copy(head.project), self._in_copy(head.scenario), work, head.show)

    def accepted(self) -> list[str]:
        """Return the names in the trailers of the commits since the base."""
        log = self._git(self._top, "log", "--format=%B", f"{self.commit}..HEAD", "--")
        return [printable(name.strip()) for trailer in _trailers(log) for name in trailer.split(",") if name.strip()]

    def is_before_first_use(self) -> bool:
        """Return whether the change adds the scenario, or the first role or module that writes rules."""
        # A change that only moves the settings does not add the scenario.
        places = [(self._head.scenario / name).resolve() for name in (SETTINGS, EARLIER_SETTINGS)]
        if (all(path.is_relative_to(self._top) for path in places)
                and not self._git(self._top, "ls-tree", self.commit, "--", *map(str, places))):
            return True
        return bool(self._head.settings.playbook) and self._writes_rules() and not self._writes_rules(self.commit)

    def _writes_rules(self, *revision: str) -> bool:
        # Without a match, git fails.
        with suppress(ScenarioError):
            return bool(self._git(self._top, "grep", "-lE", WRITING, *revision, "--", "*.yml", "*.yaml"))
        return False

    def changed_files(self) -> list[Path]:
        """Return the files that the working tree has added or changed, without those of installed packages."""
        changed = self._git(self._top, "diff", "--name-only", "-z", self.commit, "--", ":!*ansible_collections/*")
        added = self._git(self._top, "ls-files", "-z", "--others", "--exclude-standard",
                          *(f"--exclude={name}/" for name in (".*", "ansible_collections", "site-packages")))
        return [self._top / name for name in f"{changed}{added}".split("\0") if (self._top / name).is_file()]

    def has_other_collection(self) -> bool:
        """Return whether the change installs another version of this collection."""
        names = self._git(self._top, "diff", "--name-only", "-z", self.commit, "--", "*metal-nodenet*",
                          "*ansible_collections/metal/nodenet*", "*requirements.y*ml").split("\0")
        return any(not Path(name).stem.endswith("requirements") or self._requirement(name, is_base=True)
                   != self._requirement(name, is_base=False) for name in filter(None, names))

    def _requirement(self, name: str, is_base: bool) -> list[str]:
        """Return the entries for this collection in a file of requirements."""
        with suppress(OSError, ValueError, yaml.YAMLError):
            content = yaml.safe_load(((self._copy if is_base else self._top) / name).read_text(encoding="utf-8"))
            return [str(entry) for entry in list_or_empty(value_at(content, "collections")) if "nodenet" in str(entry)]
        return []

    def copy(self) -> None:
        """Write its files. Those that git ignores belong to no revision, so the copy links to them."""
        shutil.rmtree(self.work, ignore_errors=True)
        self._write_files(self._top, self.commit, self._copy)
        self.project.mkdir(parents=True, exist_ok=True)
        ignored = self._git(self._top, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
        for name in filter(None, ignored.split("\0")):
            link = self._copy / name
            is_in_copy = link.parent.is_dir() and link.parent.resolve().is_relative_to(self._copy.resolve())
            if is_in_copy and not os.path.lexists(link) and link.name != "__pycache__":
                link.symlink_to(self._top / name)

    def unversioned(self) -> list[str]:
        """Return the inventories and exports that the base shares with the working tree."""
        paths = [Path(path).resolve() for path in (*self.settings.inventory, *self.settings.cluster)]
        return [path.name for path in paths if not path.is_relative_to(self._copy.resolve())]

    @cached_property
    def settings(self) -> Settings:
        """Its own settings. The change that adds the scenario gives them to the base, too."""
        paths = [self.scenario / name for name in (EARLIER_SETTINGS, SETTINGS)]
        own = read_settings(next(filter(Path.exists, paths), find_settings(self._head.scenario)), self.project)
        return replace(own, inventory=[str(self._in_copy(Path(path))) for path in own.inventory],
                       cluster=[str(self._in_copy(Path(path))) for path in own.cluster],
                       playbook=own.playbook and str(self._in_copy(Path(own.playbook))))

    @cached_property
    def search_paths(self) -> dict[str, str]:
        """Its own directories, and then those of the working tree, which has what ansible-galaxy has installed."""
        # Git may neither have nor ignore the file with a vault password.
        variables = {**self._head.search_paths, **super().search_paths}
        for name in ("ANSIBLE_ROLES_PATH", "ANSIBLE_COLLECTIONS_PATH"):
            if name in variables:
                own = [str(self._in_copy(Path(path))) for path in variables[name].split(os.pathsep)]
                shared = self._head.search_paths.get(name, variables[name]).split(os.pathsep)
                installed = [str(path) for folder in shared if (path := Path(folder, _OWN_ROLES)).is_dir()]
                variables[name] = os.pathsep.join([*installed, *own, *shared])
        return variables

    def as_in_head(self, text: str) -> str:
        """Return a text with the paths of the working tree in place of those of the copy."""
        return text.replace(str(self._copy), str(self._top)).replace(str(self.work), str(self._head.work))

    def _in_copy(self, path: Path) -> Path:
        if path.is_relative_to(self._copy) or not path.resolve().is_relative_to(self._top):
            return path
        return self._copy / path.resolve().relative_to(self._top)

    def _write_files(self, repository: Path, commit: str, target: Path) -> None:
        target.mkdir(parents=True, exist_ok=True)
        index = self.work / "index"
        index.unlink(missing_ok=True)
        self._git(repository, "read-tree", commit, GIT_INDEX_FILE=str(index))
        self._git(repository, "checkout-index", "--all", f"--prefix={target}/", GIT_INDEX_FILE=str(index))
        for entry in self._git(repository, "ls-tree", "-r", "-z", commit).split("\0"):
            fields, _tab, name = entry.partition("\t")
            if fields.startswith(_SUBMODULE) and (repository / name / ".git").exists():
                self._write_files(repository / name, fields.split()[2], target / name)

    def _git(self, folder: Path, *arguments: str, **variables: str) -> str:
        return self._head.run([*_GIT, "-C", str(folder), *arguments], variables=variables)

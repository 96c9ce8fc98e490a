# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the commands of a job in a CI file that ``molecule_init`` has written, as a runner would."""

from __future__ import annotations

import os
import re
import subprocess
import sysconfig
from pathlib import Path
from typing import NamedTuple

import yaml

from support.drivers.role import driven_command
from support.samples.user_repository import write_files

FILES = {"github": ".github/workflows/nodenet.yml", "gitlab": ".gitlab/nodenet.yml"}
PREVIEW_FILES = {ci: name.replace("nodenet.yml", "nodenet-preview.yml") for ci, name in FILES.items()}
_NOT_INHERITED = ("ANSIBLE", "MOLECULE", "GITHUB_", "CI_", "KUBE", "K8S_", "PYTHONPATH")


class Step(NamedTuple):
    """Commands that run in one shell."""

    commands: str
    variables: dict[str, str]
    runs_after_failure: bool = False


class Job:
    """A job in a repository. ``secrets``: those that the CI system gives to this job."""

    def __init__(self, repository: Path, ci: str, name: str, **secrets: str) -> None:
        self.repository = repository
        document = yaml.safe_load((repository / (PREVIEW_FILES if name == "preview" else FILES)[ci]).read_text())
        if ci == "github":
            steps = document["jobs"][name]["steps"]
            self.steps = [Step(step["run"], _with_secrets(step.get("env", {}), secrets), step.get("if") == "always()")
                          for step in steps if "run" in step]
            self.main = self.steps[1]
            #: The steps that only GitHub can run.
            self.actions = [step["uses"].partition("@")[0] for step in steps if "run" not in step]
            self._artifacts = [step["with"]["path"] for step in steps if "upload-artifact" in step.get("uses", "")]
        else:
            job = document[f"nodenet-{name}"]
            variables = {**{name: _expanded(text) for name, text in job.get("variables", {}).items()}, **secrets}
            self.main = Step("\n".join(job["script"]), variables)
            self.steps = [Step("\n".join(job["before_script"] + job["script"]), variables),
                          *(Step(commands, variables, True) for commands in job.get("after_script", ()))]
            self.actions = []
            self._artifacts = job["artifacts"]["paths"]
        #: The runner's own files.
        self.runner = repository.parent / "runner"
        self.summary = self.runner / "summary.md"

    def run(self, succeeds: bool = True, installs: bool = True, downloads: bool = False, is_driven: bool = False,
            **of_runner: str) -> str:
        """Run the steps, and return their output. ``of_runner``: the variables that the CI system defines.

        Without ``installs``, only the main step runs, with the collection of the tests. With ``downloads``, pip gets
        its packages from the index, and the job uses nothing of the tests' installation. ``is_driven``: the driver of
        ``role.py`` stands for ``ansible-playbook``.
        """
        environment = {**self._environment(), **({} if downloads else self._lend_packages()), **of_runner}
        output, failed = "", False
        if is_driven:
            (program := self.repository / ".nodenet-ci/bin/ansible-playbook").unlink()
            program.write_text(driven_command())
            program.chmod(0o755)
        if not installs:
            (self.repository / ".nodenet-ci/collections/ansible_collections/metal").symlink_to(
                Path(os.environ["ANSIBLE_COLLECTIONS_PATH"], "ansible_collections/metal"))
        for step in self.steps if installs else [self.main]:
            if failed and not step.runs_after_failure:
                continue
            done = subprocess.run(["bash", "-eo", "pipefail", "-c", step.commands], cwd=self.repository, text=True,
                                  env={**environment, **step.variables}, stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
            print(done.stdout)
            output, failed = output + done.stdout, failed or done.returncode != 0
        assert failed != succeeds
        assert not list((self.runner / "tmp").glob("tmp.*")), "the directory of the secrets is left"
        subprocess.run(["rm", "-rf", self.repository / ".nodenet-ci"], check=True)
        return output

    def artifacts(self) -> list[Path]:
        """Return the files that the job publishes."""
        return sorted(path for pattern in self._artifacts for path in self.repository.glob(pattern))

    def _environment(self) -> dict[str, str]:
        """Return the environment of a new runner."""
        (self.runner / "tmp").mkdir(parents=True, exist_ok=True)
        self.summary.write_text("")
        return {**{name: text for name, text in os.environ.items() if not name.startswith(_NOT_INHERITED)},
                "NO_COLOR": "1", "PIP_COMPILE": "false", "ANSIBLE_HOME": str(self.runner / "ansible"),
                "TMPDIR": str(self.runner / "tmp"), "GITHUB_STEP_SUMMARY": str(self.summary)}

    def _lend_packages(self) -> dict[str, str]:
        """Link the packages of the tests, and return the variables with which pip finds them and downloads none."""
        packages, programs = self.runner / "packages", self.repository / ".nodenet-ci/bin"
        # The tests have only two namespaces of the package ansible.
        write_files(packages, {"ansible-12.dist-info/METADATA": "Metadata-Version: 2.1\nName: ansible\nVersion: 12\n"})
        links = {programs / name: Path(sysconfig.get_path("scripts"), name)
                 for name in ("ansible", "ansible-config", "ansible-galaxy", "ansible-playbook", "molecule")}
        for namespace in ("ansible", "kubernetes"):
            links[programs.parent / "collections/ansible_collections" / namespace] = Path(
                os.environ["ANSIBLE_COLLECTIONS_PATH"], "ansible_collections", namespace)
        for link, target in links.items():
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(target)
        return {"PYTHONPATH": f"{packages}:{sysconfig.get_path('purelib')}", "PIP_NO_INDEX": "1",
                "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH": "false"}


def _expanded(text: str) -> str:
    """Return a variable of GitLab, which replaces the names of others. None of these is set."""
    return re.sub(r"\$(?:(\$)|\w+|\{\w+\})", lambda match: match[1] or "", text)


def _with_secrets(variables: dict[str, str], secrets: dict[str, str]) -> dict[str, str]:
    """Return the variables of a step of GitHub, where a secret that is not set is an empty text."""
    return {name: re.sub(r"\$\{\{ secrets\.(\w+) \}\}", lambda found: secrets.get(found[1], ""), text)
            for name, text in variables.items()}


def git(repository: Path, *arguments: str) -> None:
    """Run git in a repository."""
    subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments], cwd=repository,
                   check=True)


def commit(repository: Path, reference: str = "HEAD") -> None:
    """Commit all files, and let a reference point to that commit."""
    git(repository, "add", "--all")
    git(repository, "commit", "--quiet", "--allow-empty", "--message=Change the files")
    git(repository, "update-ref", reference, "HEAD")

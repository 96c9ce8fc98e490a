"""Fails if a scenario lacks a step or a playbook. Molecule itself skips a missing playbook and succeeds."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import yaml

REQUIRED_STEPS = ("create", "converge", "idempotence", "verify")
#: Steps that run the playbook of another step.
PLAYBOOK_OF = {"check": "converge", "idempotence": "converge", "syntax": "converge"}


def problems(scenario: Path) -> Iterator[str]:
    settings = yaml.safe_load((scenario / "molecule.yml").read_text()) or {}
    steps = [step.split() for step in settings.get("scenario", {}).get("test_sequence", [])]
    for name in REQUIRED_STEPS:
        if name not in (step[0] for step in steps):
            yield f"scenario.test_sequence lacks the step {name}"
    for name, *playbooks in steps:
        if name == "dependency":
            continue
        key = PLAYBOOK_OF.get(name, name)
        for playbook in playbooks or [settings.get("ansible", {}).get("playbooks", {}).get(key, f"{key}.yml")]:
            if not (scenario / playbook).is_file():
                yield f"the playbook {playbook} of the step {name} does not exist"


def check_steps(scenario: Path) -> None:
    """End the program if the scenario lacks a step or a playbook."""
    if text := "\n".join(f"[ERROR]: {scenario}/molecule.yml: {problem}" for problem in problems(scenario)):
        sys.exit(text)

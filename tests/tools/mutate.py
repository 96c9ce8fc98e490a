"""Apply faults to a copy of this checkout, one at a time, and check whether the scenarios detect them.

    mutate.py [WORD ...]      only faults of a scenario with this name, or with this text in their description

molecule/mutations.yml lists the faults. Prints which step detected the fault.
Exits with code 1 if a fault was not detected. The Makefile sets the environment.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
import time
from itertools import groupby
from pathlib import Path

import yaml

TOP = Path(__file__).resolve().parents[2]
#: The commands of Molecule that can detect a fault.
STEPS = ("converge", "idempotence", "verify", "side-effect")

Mutation = dict[str, str]


def molecule(command: str, scenario: str, checkout: Path) -> int:
    # metal.nodenet is found in the copy, other collections in this checkout.
    paths = f"{checkout.parents[2]}:{os.environ['ANSIBLE_COLLECTIONS_PATH']}"
    done = subprocess.run(["molecule", command, "--scenario-name", scenario], cwd=checkout, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                          env={**os.environ, "ANSIBLE_COLLECTIONS_PATH": paths,
                               "ANSIBLE_HOME": str(checkout / ".ansible"), "ANSIBLE_NOCOLOR": "1"})
    (checkout.parents[2] / "last.log").write_text(done.stdout)
    return done.returncode


def failed_step(scenario: str, checkout: Path) -> str | None:
    """Run the scenario and return the step that failed, or None."""
    return next((step for step in STEPS if molecule(step, scenario, checkout) != 0), None)


def try_mutation(mutation: Mutation, checkout: Path) -> bool:
    file = checkout / mutation["file"]
    text = file.read_text()
    if text.count(mutation["old"]) != 1:
        print(f"| {mutation['what']} | {mutation['scenario']} | OUTDATED: {mutation['file']} contains the text "
              f"{text.count(mutation['old'])} times | |", flush=True)
        return False
    started = time.monotonic()
    file.write_text(text.replace(mutation["old"], mutation["new"]))
    try:
        step = failed_step(mutation["scenario"], checkout)
    finally:
        file.write_text(text)
    print(f"| {mutation['what']} | {mutation['scenario']} | {step or 'NOT DETECTED'} | "
          f"{time.monotonic() - started:.0f} |", flush=True)
    # After these two steps, the next converge repairs the nodes. After others, create new containers.
    if step not in ("idempotence", "verify"):
        molecule("destroy", mutation["scenario"], checkout)
    return step is not None


def try_scenario(scenario: str, mutations: list[Mutation], checkout: Path) -> bool:
    molecule("destroy", scenario, checkout)
    try:
        step = failed_step(scenario, checkout)
        if step:
            print((checkout.parents[2] / "last.log").read_text()[-20_000:])
            print(f"{scenario} fails at {step} without a mutation", flush=True)
            return False
        # The last step of a scenario changes the nodes, so the first one needs new containers.
        molecule("destroy", scenario, checkout)
        results = [try_mutation(mutation, checkout) for mutation in mutations]
        return all(results)
    finally:
        molecule("destroy", scenario, checkout)


def copy_checkout(directory: str) -> Path:
    checkout = Path(directory) / "ansible_collections/metal/nodenet"
    shutil.copytree(TOP, checkout, symlinks=True, ignore=shutil.ignore_patterns(
        ".git", ".venv*", "venv", ".*_cache", "__pycache__", "conformance", ".hypothesis"))
    # Molecule looks for .config in the root directory of the repository.
    subprocess.run(["git", "init", "--quiet", str(checkout)], check=True)
    return checkout


def main() -> None:
    mutations: list[Mutation] = yaml.safe_load((TOP / "molecule/mutations.yml").read_text())
    words = sys.argv[1:]
    if words:
        mutations = [mutation for mutation in mutations
                     if any(word == mutation["scenario"] or word in mutation["what"] for word in words)]
    if not mutations:
        sys.exit(f"no mutation matches {' or '.join(words)}")
    print("| fault | scenario | detected in step | seconds |\n|---|---|---|---|", flush=True)
    mutations.sort(key=lambda mutation: mutation["scenario"])
    with tempfile.TemporaryDirectory(prefix="nodenet-mutations-") as directory:
        checkout = copy_checkout(directory)
        results = [try_scenario(scenario, list(group), checkout)
                   for scenario, group in groupby(mutations, key=lambda mutation: mutation["scenario"])]
    sys.exit(not all(results))


if __name__ == "__main__":
    main()

"""Apply faults to a copy of this checkout, one at a time, and check whether scenarios or tests detect them.

molecule/mutations.yml lists the faults. Prints which step or test detected each fault, and exits with code 1 if one was
not detected. The Makefile sets the environment.
"""

from __future__ import annotations

import argparse
import os
import re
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

#: Stands for the scenario of the faults that the tests of CI must detect.
TESTS = "tests"

Mutation = dict[str, str]


def run(argv: list[str], checkout: Path) -> int:
    # metal.nodenet is found in the copy, other collections in this checkout.
    paths = f"{checkout.parent}:{os.environ['ANSIBLE_COLLECTIONS_PATH']}"
    done = subprocess.run(argv, cwd=checkout, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                          env={**os.environ, "ANSIBLE_COLLECTIONS_PATH": paths, "PYTHONPATH": str(checkout.parent),
                               "ANSIBLE_HOME": str(checkout / ".ansible"), "ANSIBLE_NOCOLOR": "1"})
    log(checkout).write_text(done.stdout)
    return done.returncode


def log(checkout: Path) -> Path:
    """Return the file with the output of the last command."""
    return checkout.parent / "last.log"


def molecule(command: str, scenario: str, checkout: Path) -> int:
    return run(["molecule", command, "--scenario-name", scenario], checkout)


def failed_step(scenario: str, checkout: Path) -> str | None:
    """Run the scenario and return the step that failed, or None."""
    return next((step for step in STEPS if molecule(step, scenario, checkout) != 0), None)


def failed_test(mutations: list[Mutation], checkout: Path) -> str | None:
    """Run the tests of these faults, and return the first that fails, or None."""
    tests = sorted({f"{mutation['tests']}::{mutation['test']}" for mutation in mutations})
    code = run(["pytest", "-q", "-x", *tests], checkout)
    if code == 1:
        return re.findall(r"^(?:FAILED|ERROR) (\S+)", log(checkout).read_text(), re.MULTILINE)[0]
    if code != 0:
        sys.exit(f"{log(checkout).read_text()[-20_000:]}\npytest could not run {' '.join(tests)}")
    return None


def try_mutation(mutation: Mutation, checkout: Path) -> bool:
    file, scenario = checkout / mutation["file"], mutation["scenario"]
    text = file.read_text()
    started = time.monotonic()
    file.write_text(text.replace(mutation["old"], mutation["new"]))
    try:
        step = failed_test([mutation], checkout) if scenario == TESTS else failed_step(scenario, checkout)
    finally:
        file.write_text(text)
    print(f"| {mutation['what']} | {scenario} | {step or 'NOT DETECTED'} | {time.monotonic() - started:.0f} |",
          flush=True)
    # After these two steps, the next converge repairs the nodes. After others, create new containers.
    if scenario != TESTS and step not in ("idempotence", "verify"):
        molecule("destroy", scenario, checkout)
    return step is not None


def fails_without_mutation(step: str | None, scenario: str, checkout: Path) -> bool:
    if step:
        print(log(checkout).read_text()[-20_000:])
        print(f"{scenario} fails at {step} without a mutation", flush=True)
    return step is not None


def try_scenario(scenario: str, mutations: list[Mutation], checkout: Path) -> bool:
    if scenario == TESTS:
        if fails_without_mutation(failed_test(mutations, checkout), scenario, checkout):
            return False
        results = [try_mutation(mutation, checkout) for mutation in mutations]
        return all(results)
    molecule("destroy", scenario, checkout)
    try:
        if fails_without_mutation(failed_step(scenario, checkout), scenario, checkout):
            return False
        # The last step of a scenario changes the nodes, so the first one needs new containers.
        molecule("destroy", scenario, checkout)
        results = [try_mutation(mutation, checkout) for mutation in mutations]
        return all(results)
    finally:
        molecule("destroy", scenario, checkout)


def copy_checkout(directory: str) -> Path:
    """Copy this checkout into a directory, and make it the collection metal.nodenet there."""
    checkout, link = Path(directory, "checkout"), Path(directory, "ansible_collections/metal/nodenet")
    link.parent.mkdir(parents=True)
    link.symlink_to(checkout)
    shutil.copytree(TOP, checkout, symlinks=True, ignore=shutil.ignore_patterns(
        ".git", ".venv*", "venv", ".*_cache", "__pycache__", ".hypothesis"))
    return checkout


def outdated(mutation: Mutation) -> bool:
    file = TOP / mutation["file"]
    return not file.is_file() or file.read_text().count(mutation["old"]) != 1


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("words", nargs="*", help="only faults of these scenarios, or with this text in their name")
    parser.add_argument("--part", default="1/1", metavar="N/COUNT", help="only this part of the faults")
    parser.add_argument("--check", action="store_true", help="only check that each fault fits the code")
    arguments = parser.parse_args()
    mutations: list[Mutation] = [{"scenario": TESTS, **mutation}
                                 for mutation in yaml.safe_load((TOP / "molecule/mutations.yml").read_text())]
    problems = [f"{mutation['what']}: the old text must occur once in {mutation['file']}"
                for mutation in mutations if outdated(mutation)]
    problems += [f"{mutation['what']}: {mutation['tests']} has no {mutation['test']}" for mutation in mutations
                 if "tests" in mutation and f"def {mutation['test']}(" not in (TOP / mutation["tests"]).read_text()]
    if problems or arguments.check:
        sys.exit("\n".join(problems) or 0)
    if arguments.words:
        mutations = [mutation for mutation in mutations
                     if any(word == mutation["scenario"] or word in mutation["what"] for word in arguments.words)]
    mutations.sort(key=lambda mutation: mutation["scenario"])
    part, count = map(int, arguments.part.split("/"))
    mutations = mutations[len(mutations) * (part - 1) // count:len(mutations) * part // count]
    if not mutations:
        sys.exit("no fault is selected")
    print("| fault | scenario | detected by | seconds |\n|---|---|---|---|", flush=True)
    with tempfile.TemporaryDirectory(prefix="nodenet-mutations-") as directory:
        checkout = copy_checkout(directory)
        results = [try_scenario(scenario, list(group), checkout)
                   for scenario, group in groupby(mutations, key=lambda mutation: mutation["scenario"])]
    sys.exit(not all(results))


if __name__ == "__main__":
    main()

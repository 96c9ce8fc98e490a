# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lives through random histories of a fleet, and checks them against a model. Run as root in ``tests``."""

from __future__ import annotations

import argparse
import multiprocessing
import os
import random
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

from live.life.life import live, shortened
from live.life.steps import parse


def main():
    parser = argparse.ArgumentParser(prog="python -m live.life", description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="of the first life; default: random")
    parser.add_argument("--lives", type=int, default=1, help="each further life has the next seed")
    parser.add_argument("--steps", type=int, default=15, help="after the first rules")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() + 1, help="lives at the same time")
    parser.add_argument("--commit", default="", help="test this commit of the collection instead of the checkout")
    parser.add_argument("--replay", type=Path, metavar="FILE", help="run the steps in this file")
    parser.add_argument("--shorten", action="store_true", help="with --replay: leave out steps while it fails alike")
    options = parser.parse_args()
    if options.shorten and not options.replay:
        parser.error("--shorten needs --replay")
    if options.replay:
        steps = parse(options.replay.read_text())
        _counts, failure = live(options.commit, steps)
        if options.shorten and failure is not None:
            steps = shortened(steps, lambda fewer: live(options.commit, fewer)[1] == failure)
            print("# The shortest life that has failed:", *steps, sep="\n")
        return int(failure is not None)
    seeds = range(options.seed, options.seed + options.lives)
    with ProcessPoolExecutor(options.jobs, multiprocessing.get_context("spawn")) as pool:
        results = list(pool.map(partial(live, options.commit, options.steps), seeds))
    for kind, count in sorted(sum((counts for counts, _failure in results), Counter()).items()):
        print(f"{count:5}  {kind}")
    failed = [seed for seed, (_counts, failure) in zip(seeds, results, strict=True) if failure is not None]
    print(f"{len(seeds) - len(failed)} of {len(seeds)} lives passed." + (f" Failed seeds: {failed}" if failed else ""))
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())

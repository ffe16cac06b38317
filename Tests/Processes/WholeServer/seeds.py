"""seeds.py: builds the simulators and runs them with many seeds, for coverage.py."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

CHECKOUT = str(Path(__file__).resolve().parents[3])
# Package.swift only defines the whole-server target when this is set.
os.environ["ETCD_TEST_PROGRAMS"] = "1"


def build(folder, *flags):
    """Builds the whole-server binary and returns its path."""
    print(f"Building the simulators in {os.path.relpath(folder)} ...", flush=True)
    paths = ["--package-path", CHECKOUT, "--scratch-path", folder]
    command = [f"{CHECKOUT}/Tutorials/scripts/build.sh", "-c", "release", "--product", "whole-server", *paths]
    done = subprocess.run([*command, *flags], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        sys.exit(done.stdout)
    return os.path.join(folder, "release/whole-server")


def failures(program, seeds, **environment):
    """Runs both simulators with each seed, and yields a line for each run that fails. Runs them in parallel."""

    def run(words):
        """Describes how one run failed, or returns None if it passed."""
        try:
            done = subprocess.run(
                [program, *words],
                env=os.environ | environment,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                text=True,
                errors="replace",
                timeout=30,
            )
        except subprocess.TimeoutExpired:
            return f"`whole-server {' '.join(words)}` does not end within 30 s"
        if done.returncode != 0:
            return f"`whole-server {' '.join(words)}`: {done.stdout[:200].strip() or f'signal {-done.returncode}'}"

    pool = ThreadPoolExecutor(len(os.sched_getaffinity(0)))
    try:
        runs = [[str(seed), *flags] for seed in seeds for flags in ([], ["--only-members"])]
        yield from filter(None, pool.map(run, runs))
    finally:
        pool.shutdown(cancel_futures=True)

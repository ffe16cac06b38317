"""scratch.py: builds a copy of the checkout in .build/planted, with a switch for every mutant.

The copy uses the debug build, like the README's test command. We only write the files that changed, so after you edit a
test, only its module is compiled again.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections import defaultdict

from .mutants import CHECKOUT, CORE_LAYERS, module_directory, with_switches

COPY = CHECKOUT / ".build/planted"
BINARIES = COPY / ".build/debug"

#: The Swift tests that exercise the core directly.
TEST_PATTERNS = [f"{layer}/*Tests" for layer in CORE_LAYERS] + [
    "Simulation/*Tests",
    "Recovery/*Tests",
    "Server/StorageThreadsTests",
]
TEST_MODULES = {
    path.name: path for pattern in TEST_PATTERNS for path in sorted((CHECKOUT / "Tests/Modules").glob(pattern))
}

#: Every mutated module gets a probe. MUTANT picks the active mutant. MUTANT_RECORD names a directory with a file per
#: module, in which the probe sets byte N whenever mutant N would have changed what happens. The names don't start with
#: ETCD, since tests hide such variables from servers.
PROBE = """import Glibc

private let activeMutant: Int = {
    guard let value = unsafe getenv("MUTANT") else { return -1 }
    let parts = unsafe String(cString: value).split(separator: ":")
    return parts.first == "MODULE" ? Int(parts[1])! : -1
}()

private let recordAddress: UInt = {
    guard let directory = unsafe getenv("MUTANT_RECORD") else { return 0 }
    let file = unsafe open(String(cString: directory) + "/MODULE", O_RDWR | O_CREAT, 0o600)
    precondition(ftruncate(file, 4096) == 0)
    defer { close(file) }
    return unsafe UInt(bitPattern: mmap(nil, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0))
}()

@usableFromInline func mutantProbe(_ number: Int, _ mutated: Bool, _ original: Bool) -> Bool {
    if mutated == original { return original }
    if recordAddress != 0 { unsafe UnsafeMutablePointer<UInt8>(bitPattern: recordAddress)![number] = 1 }
    return number == activeMutant ? mutated : original
}
"""

#: Appended to Package.swift, so that we only compile what the tests need.
TRIMMED_MANIFEST = """
let needed = Set(TARGETS.flatMap { allDependencies[$0, default: []].union([$0]) })
package.targets.removeAll { !needed.contains($0.name) }
package.products = []
"""


def build(mutants, binaries):
    """Builds the core's tests and the given binaries. Returns the mutants that compile."""
    print(f"Building {len(mutants)} mutants in {COPY.relative_to(CHECKOUT)} ...", flush=True)

    # CI would turn the warnings about mutated code into errors.
    environment = os.environ | {"CI": "", "ETCD_TEST_PROGRAMS": "1"}
    # If the build fails, drop the mutants that caused the errors and try again.
    while True:
        copy_checkout(mutated_files(mutants, binaries))
        done = subprocess.run(
            [CHECKOUT / "Tutorials/scripts/build.sh", "--build-tests"],
            cwd=COPY,
            env=environment,
            text=True,
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        if done.returncode == 0:
            return mutants
        rejected = rejected_mutants(done.stdout, mutants)
        if not rejected:
            sys.exit(done.stdout)
        for mutant in rejected:
            print(f"Leaving out a mutant that doesn't compile: {mutant}", flush=True)
        mutants = [mutant for mutant in mutants if mutant not in rejected]


def rejected_mutants(compiler_output, mutants):
    """Blames each error on the nearest deleted statement in its file. The other mutants always compile."""
    rejected = set()
    for path, line in re.findall(r"planted/(\S+\.swift):(\d+):\d+: \S*error", compiler_output):
        distances = {
            mutant: abs(mutant.line - int(line))
            for mutant in mutants
            if mutant.path == path and mutant.kind == "delete"
        }
        if distances:
            rejected.add(min(distances, key=distances.get))
    return rejected


def mutated_files(mutants, binaries):
    """The text of each file that differs from the checkout, by path."""
    by_path = defaultdict(list)
    for mutant in mutants:
        by_path[mutant.path].append(mutant)

    files = {}
    for path, in_file in by_path.items():
        files[path] = with_switches((CHECKOUT / path).read_text(encoding="utf-8"), in_file)
        module = module_directory(path)
        files[f"{module}/MutantProbe.swift"] = PROBE.replace("MODULE", module.name)

    manifest = (CHECKOUT / "Package.swift").read_text(encoding="utf-8")
    files["Package.swift"] = manifest + TRIMMED_MANIFEST.replace("TARGETS", json.dumps([*TEST_MODULES, *binaries]))
    return files


def copy_checkout(mutated):
    """Brings the copy up to date with the checkout. `mutated` maps paths to the text that replaces them."""
    listed = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=CHECKOUT, text=True
    )
    paths = {path for path in listed.split("\0") if path and (CHECKOUT / path).exists()} | set(mutated)

    # Delete files that are no longer in the checkout.
    for old in [*COPY.glob("Sources/**/*"), *COPY.glob("Tests/**/*"), *COPY.glob("Visualizer/**/*")]:
        if old.is_file() and str(old.relative_to(COPY)) not in paths:
            old.unlink()

    # Leave unchanged files alone, so their timestamps don't trigger a rebuild.
    for path in paths:
        original = CHECKOUT / path
        copy = COPY / path
        copy.parent.mkdir(parents=True, exist_ok=True)
        if original.is_symlink():
            if not copy.is_symlink():
                copy.symlink_to(original.readlink())
            continue
        content = mutated[path].encode() if path in mutated else original.read_bytes()
        if not copy.exists() or copy.read_bytes() != content:
            copy.write_bytes(content)
            if original.exists():
                shutil.copymode(original, copy)

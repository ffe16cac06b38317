#!/usr/bin/env bash
# Tests/run.sh: installs what the tests need, builds the project and runs pytest.
#
#     bash Tests/run.sh               the essential tests: the modules, a cluster under kill -9 and the first seven tutorials
#     bash Tests/run.sh debug         what CI runs next, with the same debug build: linters, generated files, the rest of the book
#     bash Tests/run.sh ci            what CI runs last, with the release build: faults, etcd, recipes, labs, a browser
#     bash Tests/run.sh all [PART]    the pre-release check, or one part of it: modules, server, tools, book, recipes, release,
#                                     platforms, swiftbuild, workflow
#     bash Tests/run.sh refresh       regenerates the checked-in golden files, diagrams, excerpts and reference pages
#     bash Tests/run.sh night HOURS   more seeds, the fuzzer, sanitizers and timed benchmarks (Tests/long.sh)
#
# Further arguments go to pytest, as in `bash Tests/run.sh all -k lease`. Results and timings are saved in .build/tests.
#
# ENVIRONMENT  ETCD_TEST_SANITIZE=X   builds in .build/X with the sanitizer X, which is `thread` or `address`
#              ETCD_TEST_SLOWER=N     multiplies all timeouts
#              USE_SWIFT_BUILD=1      builds with Swift Build, as Swift 6.4 does (Tutorials/scripts/build.sh)
#              POISON_STALE_VIEWS=1   overwrites expired bytes (Poison.swift); the default with the debug build
# READ NEXT    README.md
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source Tutorials/scripts/macos.sh
leave_old_bash Tests/run.sh "$@"
export LC_ALL=C.UTF-8 ETCD_TEST_PROGRAMS=1
is_macos || PATH=$PWD/.toolchain/usr/bin:$PATH

# The parts of the pre-release check, and what each one runs in Tests/Processes.
declare -A parts=(
    [modules]='Project WholeServer Fuzzing Client'
    [server]='API Cluster Compatibility Limits Net Server Storage'
    [tools]='Tools Visualizer Benchmarks'
    [book]='Tutorials'
    [recipes]='Recipes'
    [release]='Release'
    [platforms]='Platforms/test_debian_12.py Platforms/test_debian_13.py'
    [swiftbuild]='Platforms/test_swift_build.py'
    [workflow]='Platforms/test_workflow.py'
)
paths=(Tests/Processes)

begin() { printf '\n== %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }
usage() { sed -n 4,12p Tests/run.sh >&2; exit 2; }

install() {
    begin install
    bash Tests/install.sh "$@"
}

# build CONFIGURATION [FLAG...]: builds the package and points the tests at its binaries.
build() {
    begin "build ($1)"
    local flags=(-c "$@") scratch=.build
    if [[ -n ${ETCD_TEST_SANITIZE:-} ]]; then
        scratch=.build/$ETCD_TEST_SANITIZE
        # The default linker fails with the sections that AddressSanitizer adds. The toolchain's own linker, lld, works.
        flags+=("--sanitize=$ETCD_TEST_SANITIZE" --scratch-path "$scratch" -Xswiftc -use-ld=lld)
        # A sanitizer's report should name functions and lines in every module.
        flags+=(-Xswiftc -Xfrontend -Xswiftc -g -Xlinker --export-dynamic)
        # Leak detection needs permissions that containers usually do not have.
        export ASAN_OPTIONS=detect_leaks=0
    fi
    bash Tutorials/scripts/build.sh "${flags[@]}"
    export ETCD_PROGRAMS=$PWD/$scratch/$1
}

# run_tests MARKS [ARGUMENT...]: runs the tests that match a pytest mark expression.
run_tests() {
    begin test
    # A server that detects a data race keeps running, so its test wouldn't notice. Collect the reports in files instead.
    local races=$PWD/.build/tests/race
    rm -f "$races".*
    if [[ ${ETCD_TEST_SANITIZE:-} == thread ]]; then
        bash Tests/Processes/ThreadSanitizer/proof.sh .build/thread/mutex
        export LD_PRELOAD=$PWD/.build/thread/mutex/mutex.so TSAN_OPTIONS=log_path=$races
    fi

    # Many tests spend most of their time waiting, so we use more workers than cores.
    local workers=$(($(nproc) < 4 ? 2 * $(nproc) + 1 : 8))
    [[ $* == *[\ /]Tests/* ]] || set -- "$@" "${paths[@]}"
    .venv/bin/pytest -n "$workers" -ra --durations=10 --timeout=$((2400 * ${ETCD_TEST_SLOWER:-1})) --junitxml=".build/tests/$tier.xml" -m "$@"
    if grep -s SUMMARY "$races".*; then exit 1; fi
}

case ${1:-} in
    -h | --help) usage ;;
    '' | -* | Tests/*) tier=essential ;;
    *) tier=$1; shift ;;
esac

if is_macos && [[ $tier != essential ]]; then
    echo 'On macOS, only the essential tests run: `bash Tests/run.sh`. The others need Linux, so use the dev container.' >&2
    exit 2
fi

case $tier in
    essential)
        # Don't build helper binaries or import other test files, unless the arguments might select tests that need them.
        if (($# == 0)); then
            unset ETCD_TEST_PROGRAMS
            mapfile -t paths < <(grep -rlF pytest.mark.essential Tests/Processes --include='test_*.py')
        fi
        install
        build debug --build-tests
        POISON_STALE_VIEWS=${POISON_STALE_VIEWS:-1} run_tests essential "$@"
        if is_macos; then
            echo 'Skipped on macOS: the check for leaked processes, and the Swift tests that need Linux (`swift test` names them).'
            echo 'The other process tests, the recipes, the Kubernetes labs and the grading sandbox also need Linux.'
        fi
        ;;
    debug)
        install debug
        build debug --build-tests
        POISON_STALE_VIEWS=${POISON_STALE_VIEWS:-1} run_tests 'debug_build or generated' "$@"
        ;;
    ci)
        install
        # Installing mostly waits for downloads, so it can overlap with the compiler. So can the browser page, which would
        # otherwise hold up several test workers.
        (bash Tests/install.sh all && Visualizer/Page/Browser/build --quick) &
        trap wait EXIT
        build release # without the Swift tests, which already ran in the debug build
        wait $!
        run_tests '(both_builds or not (essential or debug_build or generated)) and not (prerelease or night)' "$@"
        ;;
    all)
        if (($# == 0)); then
            failed=()
            for part in $(printf '%s\n' "${!parts[@]}" | sort); do bash Tests/run.sh all "$part" || failed+=("$part"); done
            begin "failed parts: ${failed[*]:-none}"
            exit ${#failed[@]}
        fi
        if [[ ${1:-} =~ ^[a-z]+$ ]]; then
            [[ -v parts[$1] && ! ${2:-} =~ ^[a-z]+$ ]] || usage
            tier=all-$1 paths=()
            for path in ${parts[$1]}; do paths+=("Tests/Processes/$path"); done
            shift
        else
            echo 'With pytest arguments but no part, `platforms`, `swiftbuild` and `workflow` are left out.'
        fi
        install all
        case $tier in
            all | all-modules) build release --build-tests ;;
            all-platforms | all-swiftbuild | all-workflow) ;; # A fresh system does its own build.
            *) build release ;;
        esac
        run_tests 'not night' "$@"
        ;;
    refresh)
        # Generated Swift comes first, because the rest of the package may not compile without it.
        install debug
        export ETCD_REFRESH=1
        build debug --product MessageGenerator
        run_tests generated -n 0 Tests/Processes/Project/test_generated.py -k swift_code

        # The visualizer embeds excerpts of the server, so they have to be up to date before we build it.
        Tutorials/book/excerpts.py

        # Some pages have several generated sections, so the tests that write them must take turns.
        build debug --build-tests
        run_tests generated -n 0 "$@"
        echo 'Review the changes with `git diff` before you commit them.'
        ;;
    night) exec bash Tests/long.sh "$@" ;;
    *) usage ;;
esac
begin passed

#!/usr/bin/env bash
# Tests/run.sh: installs what the tests need, builds everything, and starts pytest.
#
#     bash Tests/run.sh               the essential tests: modules, simulators, clusters with kills, pictures, the main lessons
#     bash Tests/run.sh all           these and all others: compatibility, browsers, Kubernetes, labs, the release
#     bash Tests/run.sh rest          only the others, and the few essential ones that run with both builds
#     bash Tests/run.sh night HOURS   more seeds, the fuzzer, sanitizers, and benchmarks that are judged (Tests/long.sh)
#
# The first form uses the quick build, like Tutorials/quickstart.sh. All others use the optimized one, which we ship.
# More arguments are for pytest: `bash Tests/run.sh all -k lease`. The results are also in .build/tests/SIZE.xml.
#
# ENVIRONMENT  ETCD_TEST_SANITIZE=X   builds in .build/X with the sanitizer X, which is `thread` or `address`
#              ETCD_TEST_SLOWER=N     multiplies all time limits
# READ NEXT    README.md
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export LC_ALL=C.UTF-8 PATH=$PWD/.toolchain/usr/bin:$PATH ETCD_TEST_PROGRAMS=1

size=essential configuration=release
case ${1:-} in
    '' | -* | Tests/*) marks=essential configuration=debug ;;
    all) size=all marks='not night'; shift ;;
    rest) size=rest marks='(both_builds or not essential) and not night'; shift ;;
    night) exec bash Tests/long.sh "${@:2}" ;;
    *) sed -n 4,10p Tests/run.sh >&2; exit 2 ;;
esac
begin() { printf '\n== %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }

begin install
if [[ $size == essential ]]; then bash Tests/install.sh; else bash Tests/install.sh all; fi

begin build
flags=(-c "$configuration" --build-tests)
if [[ -n ${ETCD_TEST_SANITIZE:-} ]]; then
    # The default linker fails with the sections that AddressSanitizer adds. The toolchain's own linker, lld, works.
    flags+=("--sanitize=$ETCD_TEST_SANITIZE" --scratch-path ".build/$ETCD_TEST_SANITIZE" -Xswiftc -use-ld=lld)
    # Leak detection needs permissions that containers usually do not have.
    export ASAN_OPTIONS=detect_leaks=0
fi
swift build "${flags[@]}" 2>&1 | grep --line-buffered -v '^remark: Incremental compilation has been disabled'
ETCD_PROGRAMS=$(swift build "${flags[@]}" --show-bin-path)
export ETCD_PROGRAMS

# A server reports a race and continues, and its test would not notice. The reports therefore go to files.
races=$PWD/.build/tests/race
rm -f "$races".*
if [[ ${ETCD_TEST_SANITIZE:-} == thread ]]; then
    bash Tests/Processes/ThreadSanitizer/proof.sh .build/thread/mutex
    export LD_PRELOAD=$PWD/.build/thread/mutex/mutex.so TSAN_OPTIONS=log_path=$races
fi

begin test
# Many tests mostly wait, so there are more workers than cores.
workers=$(($(nproc) < 4 ? 2 * $(nproc) : 8))
[[ $* == *Tests/* ]] || set -- Tests/Processes "$@"
.venv/bin/pytest -m "$marks" -n "$workers" -ra --timeout=$((2400 * ${ETCD_TEST_SLOWER:-1})) --junitxml=".build/tests/$size.xml" "$@"
if grep -s SUMMARY "$races".*; then exit 1; fi

#!/usr/bin/env bash
# Tests/long.sh: runs the tests for hours, with many more random seeds, sanitizers and the fuzzer.
#
#     bash Tests/long.sh 8                    all parts, in about eight hours
#     bash Tests/long.sh 2 seeds fuzz         only these parts, in about two hours
#
# Tests/run.sh runs each test briefly. This script runs the same tests for longer:
#
#     part      what it runs                                                  time
#     seeds     simulations, crash tests and random tests with new seeds,     the remaining time, or half of it
#               all exhaustive tables, many rounds of kill -9                 if `fuzz` runs too
#     fuzz      each decoder for the same time; keeps the inputs it finds     the other half
#     thread    all tests with ThreadSanitizer, which finds data races;       once
#               `turns` and `long-jobs` run jobs with tracing on
#     address   all tests with AddressSanitizer, which finds memory errors    once
#     bench     all benchmarks at full size; keeps their complete output      once
#     commands  our etcdctl and etcdutl compared with the original ones:      once
#               every command x every flag x every output format
#
# The parts that run once come first, because their findings are the easiest to understand. Each part runs Tests/run.sh
# or Tests/Fuzzing/fuzz.sh with other settings, so it installs, builds and reports in the same way. At the end, this
# script prints a line for each part, and the total: `N passed, N failed`.
#
# TO REPEAT A FAILURE  A random test that fails prints its seed. Set ETCD_TEST_FIRST_SEED to this seed and
# ETCD_TEST_SEEDS to 1, and run the group of the test with Tests/run.sh.
#
# ENVIRONMENT VARIABLES of the tests (each test target describes its own in Settings.swift or in a head comment)
#   ETCD_TEST_SEEDS=N        the number of seeds of each random test       (default: a small number, set by the test)
#   ETCD_TEST_FIRST_SEED=N   the first seed                                                              (default: 1)
#   ETCD_TEST_LONG=1         tests without seeds run in full, even if this takes long
#   ETCD_TEST_SECONDS=N      the duration of tests that run for a fixed time
#   ETCD_BENCH=1             runs benchmarks at full size, and prints the load and the results
#   ETCD_BENCH_DIR=DIR       the folder for the complete output of benchmarks       (default here: .build/long/bench)
# ENVIRONMENT VARIABLES of this script
#   ETCD_LONG_SEEDS=N        the number of seeds in each round of `seeds`                            (default: 20000)
#   ETCD_LONG_FIRST_SEED=N   the first seed of the first round              (default: derived from the date; printed)

set -uo pipefail
export LC_ALL=C.UTF-8
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1

hours=${1:-}
if [[ ! $hours =~ ^[0-9]+([.][0-9]+)?$ ]]; then
    sed -n '2,6p' "${BASH_SOURCE[0]}"
    exit 2
fi
shift
parts=("$@")
if ((${#parts[@]} == 0)); then parts=(thread address bench commands seeds fuzz); fi
deadline=$(awk -v hours="$hours" 'BEGIN { printf "%d", hours * 3600 }')
logs=$PWD/.build/long
mkdir -p "$logs"

# The groups for the sanitizers and for `seeds`: all except `architecture` and `format`, which only check source text,
# `decoders`, because `fuzz` tests the decoders, and `own-tools`, which is the part `commands`.
groups=$(sed -nE 's/^([a-z0-9-]+) *\|.*/\1/p' Tests/Runner/groups.txt | grep -vxE 'architecture|format|decoders|own-tools' | xargs)

passed=0 failed=0
summary=()
left() { echo $((deadline - SECONDS)); }
includes() { [[ " ${parts[*]} " == *" $1 "* ]]; }

# part NAME COMMAND...: runs a command, prints its output, and adds its result to the total.
part() {
    local name=$1 since=$SECONDS result good bad
    shift
    printf '\n==== %s (%d:%02d of %s h)\n' "$name" $((SECONDS / 3600)) $((SECONDS / 60 % 60)) "$hours"
    "$@" 2>&1 | tee "$logs/$name.log"
    result=$(grep -E '^[0-9]+ passed, [0-9]+ failed' "$logs/$name.log" | tail -n 1)
    good=$(sed -nE 's/^([0-9]+) passed.*/\1/p' <<<"$result")
    bad=$(sed -nE 's/.* ([0-9]+) failed.*/\1/p' <<<"$result")
    passed=$((passed + ${good:-0})) failed=$((failed + ${bad:-1}))
    summary+=("$(printf '%-16s %s in %d s' "$name" "${result:-no result, because it did not finish}" $((SECONDS - since)))")
}

sanitized() {
    # With a sanitizer, tests are ten to twenty times slower. `message-cost` and `whole-server` cannot run, because they
    # replace malloc, and so does the sanitizer. The tests in `end-to-end` have time limits of their own.
    # shellcheck disable=SC2046
    ETCD_TEST_SANITIZE=$1 ETCD_TEST_SLOWER=10 ETCD_TEST_LOGS=$logs/$1 \
        bash Tests/run.sh $(tr ' ' '\n' <<<"$groups" | grep -vxE 'message-cost|whole-server|end-to-end' | xargs)
}

benchmarks() {
    # shellcheck disable=SC2086
    ETCD_BENCH=1 ETCD_BENCH_DIR=${ETCD_BENCH_DIR:-$logs/bench} ETCD_TEST_SLOWER=10 ETCD_TEST_LOGS=$logs/bench \
        bash Tests/run.sh $groups
}

commands() { ETCD_TEST_LONG=1 ETCD_TEST_SLOWER=10 ETCD_TEST_LOGS=$logs/commands bash Tests/run.sh own-tools; }

# Runs rounds with new seeds until the time is up. Continues after a failed round, whose logs are kept.
seeds() {
    local until=$1 round=1 count=${ETCD_LONG_SEEDS:-20000} first=${ETCD_LONG_FIRST_SEED:-$(date +%s)000}
    while ((round == 1 || SECONDS < until)); do
        # shellcheck disable=SC2086
        ETCD_TEST_LONG=1 ETCD_TEST_SEEDS=$count ETCD_TEST_FIRST_SEED=$first ETCD_TEST_SLOWER=100 \
            ETCD_TEST_LOGS=$logs/seeds-$round part "seeds-$round" \
            bash -c 'echo "seeds $ETCD_TEST_FIRST_SEED and the next $ETCD_TEST_SEEDS"; exec bash Tests/run.sh "$@"' round $groups
        round=$((round + 1)) first=$((first + count))
    done
}

fuzz() {
    local decoders
    decoders=$(grep -cvE '^#|^ *$' Tests/Fuzzing/floors.txt)
    local each=$(($(left) / decoders))
    part fuzz bash Tests/Fuzzing/fuzz.sh $((each > 3 ? each : 3))
}

for name in "${parts[@]}"; do
    if [[ ! $name =~ ^(seeds|fuzz|thread|address|bench|commands)$ ]]; then
        echo "There is no part $name. The parts are: seeds fuzz thread address bench commands" >&2
        exit 2
    fi
done
if includes thread; then part thread sanitized thread; fi
if includes address; then part address sanitized address; fi
if includes bench; then part bench benchmarks; fi
if includes commands; then part commands commands; fi
if includes seeds; then
    share=1
    if includes fuzz; then share=2; fi
    seeds $((SECONDS + $(left) / share))
fi
if includes fuzz; then fuzz; fi

echo
printf '%s\n' "${summary[@]}"
echo "$passed passed, $failed failed"
((failed == 0))

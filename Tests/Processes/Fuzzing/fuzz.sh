#!/usr/bin/env bash
# Tests/Processes/Fuzzing/fuzz.sh: searches for inputs that make a decoder crash, hang, or access memory outside its input.
#
#     bash Tests/Processes/Fuzzing/fuzz.sh                all decoders, three seconds each
#     bash Tests/Processes/Fuzzing/fuzz.sh 600 varint     only these decoders, ten minutes each
#
# It builds the program `fuzz` (see Main.swift) with libFuzzer and AddressSanitizer in a separate build folder. Each
# decoder starts with all golden byte strings, and the script prints a line like this:
#
#     varint        326920 executions (floor  30000)   149 edges (floor   120)   550 MiB
#
# An edge is a jump in our code that at least one input has reached. WHY IS THERE A FLOOR? A fuzzer that never calls the
# decoder also finds no crash. So floors.txt contains the minimum numbers of executions and edges for each decoder. If a
# run has fewer, the decoder fails. A decoder without a floor is also a failure, and so is a floor without a decoder.
#
# DOES IT FIND BUGS? Each run begins with decoders that contain planted bugs (PlantedBugs.swift). If the fuzzer does not
# find them, this is a failure.
#
# The last line is the result: `N passed, N failed`. Runs of more than 10 seconds per decoder keep the
# inputs that reached new code in .build/fuzzing/corpus, and the next long run starts with them.
#
# ENVIRONMENT VARIABLE
#   ETCD_FUZZ_CORPUS=DIR   the folder for these inputs, which short runs then use too. By default, short runs keep no
#                          inputs, so that all of them start in the same way.

set -uo pipefail
export LC_ALL=C.UTF-8
cd "$(dirname "${BASH_SOURCE[0]}")/../../.." || exit 1
# Leak detection needs permissions that containers usually do not have. Swift's own backtraces are off, because they
# would interfere with those of the fuzzer.
export SWIFT_BACKTRACE=enable=no ASAN_OPTIONS=detect_leaks=0:quarantine_size_mb=32

seconds=${1:-3}
shift $(($# > 0 ? 1 : 0))
scratch=.build/fuzzing
findings=$scratch/findings
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
# An input has at most 64 KiB. Exceeding any of the other limits counts as a bug.
limits=(-max_len=65536 -timeout=5 -malloc_limit_mb=64 -rss_limit_mb=2048)

# The default linker fails with the sections that AddressSanitizer adds. The toolchain's own linker, lld, works.
options=(-c release --scratch-path "$scratch" --product fuzz -Xswiftc -sanitize=fuzzer,address -Xswiftc -DLIBFUZZER -Xswiftc -use-ld=lld)
if ! ETCD_TEST_PROGRAMS=1 bash Tutorials/scripts/build.sh "${options[@]}" >"$temporary/build.log" 2>&1; then
    grep -E 'error' "$temporary/build.log" || tail -n 20 "$temporary/build.log"
    echo 'Could not build the program `fuzz`.'
    echo '0 passed, 1 failed'
    exit 1
fi
fuzz=$scratch/release/fuzz

golden=()
while IFS= read -r folder; do golden+=("$folder"); done < <(find Tests -type d -name Golden | sort)
echo "$("$fuzz" seeds "$temporary/seeds" "${golden[@]}") from ${#golden[@]} folders of golden data"

passed=0 failed=0
floor_of() { awk -F'|' -v name="$1" -v column="$2" '$1 ~ "^" name " *$" { gsub(/ /, "", $column); print $column }' Tests/Processes/Fuzzing/floors.txt; }
fail() { printf '  %s\n' "$*"; failed=$((failed + 1)); }

# Prints the error that the fuzzer found, and the commands to run the input again.
explain() {
    local decoder=$1 log=$2 input
    grep -E 'Fatal error|ERROR: |SUMMARY: ' "$log" | head -n 5 | sed 's/^/    /'
    grep -E '^ +#[0-9]+ .* in ' "$log" | grep -vE 'compiler-rt|libc|Fuzzer' | head -n 8 | sed 's/^/    /'
    for input in "$findings/$decoder"-*; do
        if [[ -e $input ]]; then echo "    to repeat: $fuzz run $decoder $input"; fi
    done
}

run_decoder() {
    local decoder=$1 log=$temporary/log status executions edges memory least_executions least_edges
    local corpus=$temporary/corpus-$decoder
    if ((seconds > 10)) || [[ -n ${ETCD_FUZZ_CORPUS:-} ]]; then corpus=${ETCD_FUZZ_CORPUS:-$scratch/corpus}/$decoder; fi
    mkdir -p "$corpus" "$findings"
    "$fuzz" run "$decoder" "${limits[@]}" -max_total_time="$seconds" -print_final_stats=1 -seed=1 \
        -artifact_prefix="$findings/$decoder-" "$corpus" "$temporary/seeds" >"$log" 2>&1
    status=$?
    executions=$(sed -nE 's/^stat::number_of_executed_units: *([0-9]+)$/\1/p' "$log")
    memory=$(sed -nE 's/^stat::peak_rss_mb: *([0-9]+)$/\1/p' "$log")
    edges=$(grep -oE ' cov: [0-9]+' "$log" | tail -n 1 | grep -oE '[0-9]+')
    least_executions=$(floor_of "$decoder" 2) least_edges=$(floor_of "$decoder" 3)
    printf '%-22s %9d executions (floor %7s) %6d edges (floor %5s) %5d MiB\n' "$decoder" "${executions:-0}" \
        "${least_executions:-none}" "${edges:-0}" "${least_edges:-none}" "${memory:-0}"
    if ((status != 0)); then
        fail "$decoder: the fuzzer found an error"
        explain "$decoder" "$log"
    elif [[ -z $least_executions || -z $least_edges ]]; then
        fail "$decoder has no floor in Tests/Processes/Fuzzing/floors.txt. Add this line:"
        printf '%-22s | %7d | %5d\n' "$decoder" $((executions / 40)) $((edges * 7 / 10))
    elif ((executions < least_executions || edges < least_edges)); then
        fail "$decoder is below its floor. Check that the inputs still reach the decoder."
    else
        passed=$((passed + 1))
    fi
}

names=$("$fuzz" list)
for floor in $(grep -v '^#' Tests/Processes/Fuzzing/floors.txt | cut -d'|' -f1); do
    grep -qx "$floor" <<<"$names" || fail "floors.txt contains $floor, but there is no decoder with this name"
done
for planted in $("$fuzz" list planted); do
    "$fuzz" run "$planted" "${limits[@]}" -max_total_time=60 -print_final_stats=1 -seed=1 \
        -artifact_prefix="$temporary/$planted-" "$temporary/seeds" >"$temporary/log" 2>&1
    # Any failure is not enough: the input must be the one that reaches the planted bug.
    if [[ $(cat "$temporary/$planted"-* 2>/dev/null | head -c 4 | tr -d '\0') == etcd ]]; then
        printf '%-22s planted bug found after %s executions\n' "$planted" \
            "$(sed -nE 's/^stat::number_of_executed_units: *([0-9]+)$/\1/p' "$temporary/log")"
        passed=$((passed + 1))
    else
        tail -n 5 "$temporary/log"
        fail "the fuzzer did not find the bug in $planted"
    fi
done
if (($# > 0)); then names=$(printf '%s\n' "$@"); fi
for decoder in $names; do run_decoder "$decoder"; done
echo "$passed passed, $failed failed"
((failed == 0))

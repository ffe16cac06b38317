#!/usr/bin/env bash
# Tests/Processes/ThreadSanitizer/proof.sh: builds mutex.so, and checks that it only removes false warnings of ThreadSanitizer.
#
#     bash Tests/Processes/ThreadSanitizer/proof.sh DIR     builds DIR/mutex.so, which Tests/run.sh then loads
#
#     program                            without mutex.so     with mutex.so
#     two threads use one Mutex          warns (wrongly)      no warning
#     the same, and a real data race     warns                warns
#
# The first row is the reason for mutex.so, which mutex.c explains. The second row shows that it does not hide real
# races.

set -uo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
into=${1:?missing argument: the folder for the result}
mkdir -p "$into"
passed=0 failed=0
clang -O2 -fPIC -shared "$here/mutex.c" -o "$into/mutex.so" || exit 1
for flavour in '' '-D RACE'; do
    # shellcheck disable=SC2086
    swiftc -O -parse-as-library -sanitize=thread -use-ld=lld $flavour "$here/proof.swift" \
        -module-cache-path "$into/cache" -o "$into/proof${flavour:+-race}" || exit 1
done
# warnings PROGRAM [LIBRARY]: prints the highest number of warnings in five runs. A single run may have none, because
# the threads do not always wait for each other.
warnings() {
    local most=0 now
    for _ in 1 2 3 4 5; do
        now=$(LD_PRELOAD=${2:-} "$into/$1" 2>&1 | grep -c 'WARNING: ThreadSanitizer: data race')
        ((now > most)) && most=$now
    done
    echo "$most"
}
# judge WHAT WANTED COUNT: checks the number of warnings. WANTED is `silent` or `warns`.
judge() {
    if { [[ $2 == silent ]] && (($3 == 0)); } || { [[ $2 == warns ]] && (($3 > 0)); }; then
        printf 'ok    %s: %d warnings\n' "$1" "$3"
        passed=$((passed + 1))
    else
        printf 'WRONG %s: %d warnings, expected: %s\n' "$1" "$3" "$2"
        failed=$((failed + 1))
    fi
}
judge 'one Mutex, ThreadSanitizer alone (false warnings)' warns "$(warnings proof)"
judge 'one Mutex, with mutex.so' silent "$(warnings proof "$into/mutex.so")"
judge 'a real data race, ThreadSanitizer alone' warns "$(warnings proof-race)"
judge 'a real data race, with mutex.so' warns "$(warnings proof-race "$into/mutex.so")"
echo "$passed passed, $failed failed"
((failed == 0))

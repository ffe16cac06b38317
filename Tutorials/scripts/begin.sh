# Tutorials/scripts/begin.sh: prepares a terminal for one page of the tutorials. In the checkout, or in an unpacked archive, type
#
#     source Tutorials/scripts/begin.sh
#
# It lets bash find our programs, moves to a new empty directory, and defines two commands that wait. Nothing changes
# outside this terminal. The tests begin each page with the same line, and give it no other help.
#
# ENVIRONMENT  ETCD_PROGRAMS=DIR   the directory of our programs       (default: .build/release, or bin in an archive)

TUTORIALS=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
programs=${TUTORIALS%/*}/bin
[[ -e $programs ]] || programs=${TUTORIALS%/*}/.build/release
[[ -e $programs || ! -e ${TUTORIALS%/*}/.build/archived ]] || programs=${TUTORIALS%/*}/.build/archived/bin # quickstart.sh --archive
programs=${ETCD_PROGRAMS:-$programs}
for program in etcd etcdutl visualizer; do
    [[ -e $programs/$program ]] || echo "There is no $program in $programs. $TUTORIALS/lessons/01-first-keys.md says how to build it." >&2
done
export PATH=$programs:$PATH

# These variables would change what the programs do, and the language would change the order in which `sort` prints.
unset program programs "${!ETCD@}"
export LC_ALL=C.UTF-8
cd "$(mktemp -d)" || return

# ready LOG...: waits until the servers that write to these files serve clients. If one does not, shows the end of its log.
ready() {
    local log end=$((SECONDS + 60))
    for log; do
        until is_written_by_a_job "$log" && grep -q 'ready to serve client requests' "$log"; do
            if ((SECONDS > end)) || ! kill -0 $! 2>/dev/null; then
                echo "A server is not ready. $log ends with:"
                tail -n 3 "$log"
                return 1
            fi
            sleep 0.05
        done
    done
}

# Until the new server has opened its log, the file can contain the lines of an earlier one.
is_written_by_a_job() {
    local job
    for job in $(jobs -p); do [[ /proc/$job/fd/2 -ef $1 ]] && return; done
    return 1
}

# repeat_until TEXT COMMAND...: repeats a command until its output contains the text, in which * stands for anything, and
# prints that output. It gives up after almost two minutes.
repeat_until() {
    local output end=$((SECONDS + 110))
    # Without the dot, bash would remove empty lines at the end.
    until output=$("${@:2}" 2>&1; echo .) && [[ $output == *$1* ]] || ((SECONDS > end)); do sleep 0.1; done
    printf %s "${output%.}"
    [[ $output == *$1* ]]
}
export -f repeat_until # for the shell on a node of page 12

#!/usr/bin/env bash
# Tests/Processes/Tutorials/recorder.sh: runs a binary for a page or a lab, and keeps a record for drawn_runs.py.
#
#     recorder.sh NAME ARGUMENT...
#
# Pages overwrite their logs, and both runners delete everything when they're done, so the record goes elsewhere:
#
#     $RECORDS/RUN/traces/     the trace directories. If a server was given one, that becomes a symlink to ours
#     $RECORDS/RUN/logs/       a copy of each server process's log
#     $RECORDS/RUN/calls/      for each etcdctl command that reads or writes keys, its arguments, output, times and status
#
# RUN is the name of a local lab's directory, or `page`. A Kubernetes lab is tested in a single run, like a page.
#
# ENVIRONMENT  BINARIES=DIR   the real binaries
#              RECORDS=DIR    where the records go
binary=$BINARIES/$1
shift
if [[ -d .lab && ! -d .nodes ]]; then record=$RECORDS/${PWD##*/}; else record=$RECORDS/page; fi
mkdir -p "$record"/{traces,logs,calls}

# The server replaces this process, because the pages find it by its name and its output.
run_server() {
    [[ ${1--} == -* ]] || exec "$binary" "$@" # the gRPC proxy or the TCP proxy
    local log=$record/logs/$EPOCHREALTIME.log

    # A server with a configuration file ignores its flags.
    if [[ " $* " =~ \ --config-file[=\ ]([^ ]+) ]]; then
        cat "${BASH_REMATCH[1]}" - >"$record/$$.yml" <<<"trace-dir: $record/traces/all"$'\n'"log-outputs: [stderr, $log]"
        exec "$binary" --config-file "$record/$$.yml"
    fi

    local traces=${ETCD_TRACE_DIR-}
    if [[ " $* " =~ \ --trace-dir[=\ ]([^ ]+) ]]; then traces=${BASH_REMATCH[1]}; fi
    if [[ -z $traces ]]; then
        set -- --trace-dir "$record/traces/all" "$@"
    else
        mkdir -p "$(dirname "$traces")" "$record/traces/$$"
        # Another server may have made the link already.
        ln -sT "$record/traces/$$" "$traces" 2>/dev/null || rmdir "$record/traces/$$"
    fi
    exec "$binary" --log-outputs "stderr,$log" "$@"
}

run_client() {
    [[ " $* " =~ \ (put|get|del)\  && ! " $* " =~ \ (lock|watch)\  ]] || exec "$binary" "$@"
    local call=$record/calls/$EPOCHREALTIME status
    printf '%s\0' "$@" >"$call.arguments"
    "$binary" "$@" >"$call.output" 2>"$call.errors"
    status=$?
    echo "$status $EPOCHREALTIME" >"$call.end"
    cat "$call.errors" >&2
    cat "$call.output"
    exit $status
}

# A playground traces its own members, so we only need to copy the files before it deletes them.
run_playground() {
    # Started by its path, it would show paths in its advice.
    PATH=$BINARIES:$PATH
    binary=playground

    if [[ $1 == clean ]]; then
        local file
        for file in ~/.etcd-playground/*/trace; do cp -R "$file" "$record/traces/playground"; done
        for file in ~/.etcd-playground/*/*/log; do cp "$file" "$record/logs/$EPOCHREALTIME.log"; done
    fi
    run_client "$@"
}

case ${binary##*/} in
    etcd) run_server "$@" ;;
    etcdctl) run_client "$@" ;;
    playground) run_playground "$@" ;;
esac

# Tutorials/scripts/begin.sh: sets up a bash terminal for one page of the book. In the checkout or an unpacked archive, run
#
#     source Tutorials/scripts/begin.sh                start a page in a new scratch directory, and stop what earlier pages left running
#     source Tutorials/scripts/begin.sh --same-page    resume the page you were following, from another terminal. For an earlier page,
#                                                      add its scratch directory
#
# Both put our binaries on PATH and define the helpers below. The tests start each page with the first line, and give it no other help.
#
# A page can be resumed because nothing about it lives only in one shell. Its files are in the scratch directory, its variables and
# functions are saved there at each prompt, and it identifies a background process by its log file. (A job number such as %1 would only
# mean something to the shell that started the job.)
#
# We never delete a page's files. To keep the whole book from filling a /tmp that's kept in memory, we make the servers use small
# write-ahead log (WAL) segments instead.
#
# ENVIRONMENT  ETCD_PROGRAMS=DIR   the directory with our binaries       (default: see programs.sh)

# Any shell must be able to parse this check.
if [ -z "${BASH_VERSION-}" ]; then
    echo 'The tutorials need bash, because other shells split variables into words differently. Run `bash`, then repeat this command.' >&2
    return 1
elif [ "${BASH_SOURCE[0]}" = "$0" ]; then
    echo "This script has to change your current shell, so run it with: source $0${*:+ $*}" >&2
    exit 1
fi

TUTORIALS=$(realpath "${BASH_SOURCE[0]}") && TUTORIALS=${TUTORIALS%/scripts/begin.sh}
source "$TUTORIALS/scripts/macos.sh"
if ((${BASH_VERSION%%.*} < 4)); then
    echo "The tutorials need a newer bash than $BASH_VERSION. On a Mac, install.sh provides one: run \`bash\`, then repeat this command." >&2
    return 1
fi

# ---- Helpers that the pages use -----------------------------------------------------------------

unalias pid ready stop finished repeat_until 2>/dev/null || true

# pid LOG: prints the ID of the process whose output goes to this file. Fails if there is none.
pid() {
    local process parent status=1
    for process in /proc/[0-9]*; do
        [[ $process/fd/1 -ef $1 ]] || continue
        # A script's children inherit its output. We only want the script.
        parent=$(sed -n 's/^PPid:\t//p' "$process/status" 2>/dev/null)
        if [[ $parent && ! /proc/$parent/fd/1 -ef $1 ]]; then echo "${process#/proc/}"; status=0; fi
    done
    return $status
}

# ready LOG...: waits until these servers are serving clients. If one fails to start, shows the end of its log. If one has no leader
# after three seconds, says so.
ready() {
    _page_save # The terminal might be closed before the next prompt.
    local log start=$SECONDS newest=${!-} has_told=''
    for log; do
        # Until the new server has opened its log, the file may still hold an earlier server's lines.
        until pid "$log" >/dev/null && grep -q 'ready to serve client requests' "$log"; do
            if pid "$log" >/dev/null && grep -qi 'address already in use' "$log" && sleep 1 && pid "$log" >/dev/null; then
                # The new server has had time to exit, so what's still writing to this log is an earlier one.
                echo "This server was already running. To restart it, run \`stop $log\` first."
                return 1
            elif ((SECONDS > start + 60)) || ! kill -0 ${newest:-$(pid "$log")} 2>/dev/null ||
                { ((SECONDS > start + 3)) && ! pid "$log" >/dev/null; }; then
                echo "A server is not ready. $log ends with:"
                tail -n 3 "$log"
                return 1
            elif ((SECONDS > start + 3)) && [[ -z $has_told ]] && ! grep -qE '"leader":"[^0]|elected leader' "$log"; then
                echo "ready: waiting for $log, whose server has no leader. That takes a quorum, so check that a majority of its" \
                    'cluster is running, and read the log. Ctrl-C stops waiting.' >&2
                has_told=yes
            fi
            sleep 0.05
        done
    done
}

# stop [-9] LOG...: shuts these processes down one at a time, and waits for each to exit. With -9, kills them as a crash would.
# stop --all: kills every server, client and script that a page started.
stop() {
    local log processes signal=-TERM status=0
    if [[ ${1-} == -9 ]]; then signal=-9; shift; fi
    if (($# == 0)); then echo 'Usage: stop [-9] LOG... or stop --all' >&2; return 2; fi
    if [[ $1 == --all ]]; then
        # Look again after each round, in case a script has just started another client.
        while processes=$(_page_processes); [[ $processes ]]; do kill -9 $processes; _page_wait $processes; done 2>/dev/null
        return 0
    fi
    for log; do
        if processes=$(pid "$log"); then
            kill $signal $processes
            kill -CONT $processes 2>/dev/null # A paused process couldn't shut down.
            _page_wait $processes
        else
            echo "stop: no running process writes to $log." >&2
            status=1
        fi
    done
    return $status
}

# finished LOG: waits until this process has exited by itself.
finished() { _page_wait $(pid "$1"); }

# repeat_until TEXT COMMAND...: repeats a command until its output contains TEXT, in which * is a wildcard, and prints that
# output. It says what it's waiting for after three seconds, and gives up after almost two minutes.
repeat_until() {
    # Save before waiting, as `ready` does, but only in the page's own shell.
    if [[ ${_page_directory-} && $BASH_SUBSHELL == 0 ]]; then _page_save; fi
    local output start=$SECONDS has_told='' command=${*:2}
    # Without the dot, bash would remove empty lines at the end.
    until output=$("${@:2}" 2>&1; echo .) && [[ $output == *$1* ]]; do
        if ((SECONDS > start + 110)); then
            echo "repeat_until: giving up, because \`$command\` has not printed \"$1\". Its last output was:" >&2
            break
        elif ((SECONDS > start + 3)) && [[ -t 2 && -z $has_told ]]; then
            echo "repeat_until: waiting for \`${command//$'\n'/ }\` to print \"$1\". Ctrl-C stops waiting." >&2
            has_told=yes
        fi
        sleep 0.1
    done
    printf %s "${output%.}"
    [[ $output == *$1* ]]
}
export -f repeat_until # for the Kubernetes tutorial, which opens a shell on a node

# ---- Starting and resuming a page ---------------------------------------------------------------

# Unlike `wait`, this works for another shell's jobs. It checks every thread, because the ports are only free once the last has exited.
_page_wait() {
    local process
    for process; do while grep -qs '^State:.[^Z]' /proc/"$process"/task/*/status; do sleep 0.01; done; done
}

# Prints the IDs of this user's servers, clients and scripts that run in a page's directory. Shells and editors are left out.
_page_processes() {
    local process words
    for process in $(find /proc/[0-9]*/cwd -maxdepth 0 -user $UID -lname "${_page_directory%/*}/tmp.*.page" -printf '%h\n'); do
        mapfile -d '' words <"$process/cmdline"
        case $(<"$process/comm") in
            etcd | etcdctl) echo "${process#/proc/}" ;;
            bash | python3) [[ ! -f $process/cwd/${words[1]-} ]] || echo "${process#/proc/}" ;;
        esac
    done 2>/dev/null
}

# macOS has no /proc, so these versions ask lsof and ps instead. We can't use them everywhere, because a minimal Linux has neither.
if is_macos; then
    pid() {
        local process parent status=1 writers=$(lsof -t -a -d 1 -- "$1" 2>/dev/null)
        for process in $writers; do
            parent=$(ps -o ppid= -p "$process") || continue
            if ! grep -qx "${parent// /}" <<<"$writers"; then echo "$process"; status=0; fi
        done
        return $status
    }

    _page_wait() {
        local process
        for process; do while [[ $(ps -o stat= -p "$process") == [^Z]* ]]; do sleep 0.01; done; done
    }

    _page_processes() {
        local line process name words
        # lsof prints one field per line, after a letter: p for the process ID, c for its command and n for its directory.
        lsof -a -u $UID -d cwd -F pcn 2>/dev/null | while read -r line; do
            case $line in p*) process=${line#p} ;; c*) name=${line#c} ;; esac
            [[ $line == n"${_page_directory%/*}"/tmp.*.page ]] || continue
            read -ra words <<<"$(ps -ww -o args= -p "$process")"
            case $name in
                etcd | etcdctl) echo "$process" ;;
                bash | [Pp]ython*) [[ ! -f ${line#n}/${words[1]-} ]] || echo "$process" ;;
            esac
        done
    }
fi

# Prints a record for each variable and function, except the shell's own: its name, \037, its declaration and \036.
_page_state() {
    local _name _own='_.*|BASH.*|COMP.*|EPOCH.*|HIST.*|PS[0-4]|S?RANDOM|(OLD)?PWD|SECONDS|LINE(NO|S)|COLUMNS|DIRSTACK|FUNCNAME|GROUPS|PIPESTATUS|SHELLOPTS'
    for _name in $(compgen -v -A function | command grep -vxE "$_own"); do
        printf '%s\037' "$_name"
        declare -p "$_name" 2>/dev/null || declare -f "$_name"
        printf '\036'
    done
}

_page_is_lab_bin() { [[ $1 == */bin && -d $1/../.lab ]]; }

# Removes the labs' commands from PATH. They act on their own lab from anywhere, so `labs reset` could wipe a finished one.
_page_leave_labs() {
    local directories directory kept=''
    IFS=: read -ra directories <<<"$PATH"
    for directory in "${directories[@]}"; do _page_is_lab_bin "$directory" || kept+=:$directory; done
    PATH=${kept#:}
}

# Runs at each prompt, and appends whatever has changed to .shell. Saving only the changes keeps two terminals from undoing each other's.
_page_save() {
    local _status=$? _record _state=$'\036'$(_page_state)
    # A lab's `env` has taken over this terminal. Saving that would send a resumed page's commands to the lab's cluster.
    if _page_is_lab_bin "${PATH%%:*}"; then _state=$_page_saved; fi
    if [[ $_state != "$_page_saved" && -O $_page_directory ]]; then
        {
            while read -rd $'\036' _record; do
                [[ -z $_record || $_state == *$'\036'"${_record%%$'\037'*}"$'\037'* ]] || echo "unset ${_record%%$'\037'*}"
            done <<<"$_page_saved"
            while read -rd $'\036' _record; do [[ $_page_saved == *"$_record"* ]] || echo "${_record#*$'\037'}"; done <<<"$_state"
        } >>"$_page_directory/.shell"
    fi
    _page_saved=$_state
    disown -h -a # Background jobs keep running if this terminal is closed.
    return $_status
}

# Prints the page among these directories that was last started or resumed, going by the time of its .entered file. Resuming runs its
# .shell file, so it must belong to this user.
_page_newest() {
    local newest='' directory
    (($#)) || set -- "${TMPDIR:-/tmp}"/tmp.*.page
    for directory; do
        [[ -O $directory && ! -L $directory && -f $directory/.shell ]] || continue
        if [[ -z $newest || $directory/.entered -nt $newest/.entered ]]; then newest=$directory; fi
    done
    echo "$newest"
}

# Prints the last page that the reader did something on. One that has only our own files was probably started by mistake.
_page_previous() {
    local directory used=()
    for directory in "${TMPDIR:-/tmp}"/tmp.*.page; do
        [[ $(command ls "$directory" 2>/dev/null) == Tutorials ]] || used+=("$directory")
    done
    _page_newest ${used[@]+"${used[@]}"}
}

_page_offer() {
    [[ -z $1 || $1 -ef $PWD ]] || echo "To get back to the last page's files: source Tutorials/scripts/begin.sh --same-page ${1@Q}"
}

_page_start() {
    local binary script previous=$(_page_previous)
    _page_binaries=$(ETCD_PROGRAMS=${ETCD_PROGRAMS:-${_page_binaries-}} "$TUTORIALS/scripts/programs.sh")
    for binary in etcd etcdutl visualizer; do
        [[ -e $_page_binaries/$binary ]] || echo "There is no $binary in $_page_binaries. See $TUTORIALS/tutorials/01-install.md."
    done
    _page_leave_labs
    export PATH=$_page_binaries:${PATH#"$_page_binaries:"}
    builtin cd -P "$(mktemp -d --suffix=.page)" || return # engine/started.py recognizes this name, and keeps labs out of here.
    _page_directory=$PWD
    declare -p PATH _page_binaries >.shell
    touch .entered
    # We've left the checkout, but the commands that start the next page or a lab should still work from here.
    mkdir -p Tutorials/{scripts,labs}
    for script in scripts/begin.sh labs/labs; do ln -s "$TUTORIALS/$script" Tutorials/$script; done

    # All pages use the same ports. An old server would keep the new one from starting, and then receive the commands meant for it.
    [[ -z $(_page_processes) ]] || echo 'Stopping what an earlier page left running.'
    stop --all
    jobs >/dev/null # Keeps bash from reporting the killed jobs in the middle of the new page.
    _page_offer "$previous"
    if [[ $- == *i* ]]; then _page_check_ports; fi
}

# Warns about a server on one of the standard client ports. A playground whose n1 is down still has the other two.
_page_check_ports() {
    local port
    for port in 2379 22379 32379; do
        timeout 2 bash -c ": </dev/tcp/127.0.0.1/$port" 2>/dev/null || continue
        echo "Don't continue yet: port $port belongs to a server that no page started, and this page's commands could change ITS data."
        echo "If it's a playground, type \`exit\` at its prompt, or run \`playground stop\` if it's in the background."
        echo "Otherwise, find it with \`jobs\`, \`sudo ss -ltnp sport = $port\` or \`sudo lsof -i :$port\`. Stop it, or use another machine."
        return
    done
}

_page_resume() {
    local newest=$(_page_newest "$@")
    [[ $newest ]] || { echo 'There is no page to resume. To start one, leave out --same-page.'; return 1; }
    builtin cd -P "$newest" || return
    _page_directory=$PWD
    touch .entered
    echo "Resuming the page in $PWD. Its servers and clients still running: $(_page_processes | wc -l)."
    _page_offer "$(_page_previous)" # in case this page was started by mistake
}

case ${1-} in
    --same-page) _page_resume "${@:2}" ;;
    '') _page_start ;;
    *) echo "Unknown option $1. Did you mean --same-page?"; false ;;
esac >&2 || return

# ETCD* variables would reconfigure the binaries, and the locale would change the order in which `sort` prints.
unset "${!ETCD@}"
export LC_ALL=C.UTF-8
export ETCD_WAL_FILE_BYTES=1048576 # A server preallocates two segments, which are 64 MB each by default.
[[ ${PROMPT_COMMAND-} == *_page_save* ]] || PROMPT_COMMAND=_page_save$'\n'${PROMPT_COMMAND-}
export -n PROMPT_COMMAND
set +o noclobber # Restarting a server overwrites its log.
[[ ${_page_initial-} ]] || _page_initial=$'\036'$(_page_state)
_page_saved=$_page_initial
if [[ ${1-} == --same-page ]]; then
    source ./.shell # Inside a function, its `declare` commands would create local variables.
    _page_saved=$'\036'$(_page_state)
fi

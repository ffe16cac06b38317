#!/usr/bin/env bash
# Tests/Net/network_modules.sh: existing clients work with our network modules as with any other server.
#
#     bash Tests/Net/network_modules.sh            all parts, small
#     bash Tests/Net/network_modules.sh curl tls   only these parts
#     ETCD_BENCH=1                                           run load and idle connections at full size, with limits
#     ETCD_BENCH_DIR=DIR                                     keep the output of h2load in DIR (default .build/tests)
#
# The parts are curl, tls (which includes who), grpc, etcdctl, attacks, idle and load. Each part starts `netserver`, a
# small server built with our modules, and checks the responses that real clients receive from it. With a sanitizer,
# nothing is measured.
set -uo pipefail
shopt -s lastpipe  # so that `... | check` counts in this shell
cd "$(dirname "$0")/../../.."
server=${NETSERVER:-.build/${ETCD_TEST_SANITIZE:+$ETCD_TEST_SANITIZE/}release/netserver}
work=$(mktemp -d)
raw=${ETCD_BENCH_DIR:-.build/tests}
mkdir -p "$raw"
passed=0 failed=0
pids=()
trap 'for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null; done; rm -rf "$work"' EXIT

ok() { printf 'ok    %s\n' "$1"; passed=$((passed + 1)); }
bad() { printf 'WRONG %s\n' "$1"; failed=$((failed + 1)); }
# python SCRIPT ARGUMENTS...: runs a script that prints lines beginning with ok or WRONG, and counts them.
python() {
    timeout 300 python3 "Tests/Interop/cases/network/$1" "${@:2}" >"$work/python.log" 2>&1
    local status=$? wrong; wrong=$(grep -c '^WRONG' "$work/python.log")
    grep -vE '^[0-9]+ passed, ' "$work/python.log"
    passed=$((passed + $(grep -c '^ok' "$work/python.log"))) failed=$((failed + wrong))
    if ((status != 0 && wrong == 0)); then bad "$1 ended with status $status"; fi
}
# check NAME PATTERN: standard input must match the pattern.
check() {
    local got; got=$(cat)
    if grep -qE -- "$2" <<<"$got"; then ok "$1"; else bad "$1"; printf '%s\n' "wanted: $2" "got: ${got:0:600}"; fi
}
# logged NAME PATTERN SERVER [COUNT]: so many lines of a server's log must match, by default one or more.
logged() {
    for _ in $(seq 1200); do (($(grep -cE -- "$2" "$work/$3.log") >= ${4:-1})) && break; sleep 0.05; done
    grep -cE -- "$2" "$work/$3.log" | check "$1" "^${4:-[1-9][0-9]*}\$"
}
# start NAME ARGUMENTS...: starts a server on a free port. Its output is in $work/NAME.log.
start() {
    local name=$1; shift
    "$server" --listen 127.0.0.1:0 "$@" >"$work/$name.log" 2>&1 &
    pid=$!
    pids+=("$pid")
    for _ in $(seq 1200); do
        port=$(sed -nE 's/^listening at .*:([0-9]+)$/\1/p' "$work/$name.log")
        [[ -n $port ]] && return
        sleep 0.05
    done
    bad "$name: the server did not start"; cat "$work/$name.log"
}
certificates() {
    [[ -e $work/ca.pem ]] || bash Tests/harness/certificates.sh "$work" >/dev/null 2>&1
}

part_curl() {
    start curl
    local url=http://127.0.0.1:$port
    head -c 3000000 /dev/urandom >"$work/body"
    curl -s "$url/fixed" | check 'curl: HTTP/1.1' 'fixed reply'
    curl -s --http1.0 -v "$url/fixed" 2>&1 | check 'curl: HTTP/1.0 is closed after the response' 'Closing connection|Connection: close'
    curl -s -I "$url/fixed" | check 'curl: HEAD' '200 OK'
    curl -s --http2-prior-knowledge -o /dev/null -w '%{http_version} %{http_code}' "$url/fixed" \
        | check 'curl: HTTP/2 with prior knowledge' '^2 200$'
    for version in --http1.1 --http2-prior-knowledge; do
        curl -s $version --data-binary "@$work/body" "$url/echo" | cmp -s - "$work/body" \
            && ok "curl: three megabytes there and back, $version" || bad "curl: three megabytes, $version"
    done
    curl -s -H 'Transfer-Encoding: chunked' --data-binary "@$work/body" "$url/echo" | cmp -s - "$work/body" \
        && ok 'curl: chunks there and back' || bad 'curl: chunks'
    curl -s -v -H 'Expect: 100-continue' -d hello "$url/echo" 2>&1 | check 'curl: Expect: 100-continue' '100 Continue'
    curl -s -o /dev/null -w '%{num_connects}' "$url/fixed" -o /dev/null "$url/fixed" | check 'curl: keep-alive' '^10$'
    curl -s -o /dev/null -w '%{http_code}' "$url/nothing" | check 'curl: 404' '^404$'
    "$server" --listen "unix:$work/s.sock" >"$work/unix.log" 2>&1 &
    pids+=($!)
    for _ in $(seq 1200); do grep -qs listening "$work/unix.log" && break; sleep 0.05; done
    curl -s --unix-socket "$work/s.sock" http://localhost/fixed | check 'curl: a Unix socket' 'fixed reply'
    curl -sk "https://127.0.0.1:$port/fixed" -o /dev/null
    logged 'curl: TLS on a plain port is explained in the log' 'tls_on_plain_port.*port without TLS' curl
}

part_tls() {
    certificates
    start tls --cert "$work/server.pem" --key "$work/server.key"
    local url=https://127.0.0.1:$port tls=$port
    curl -s --cacert "$work/ca.pem" -o /dev/null -w '%{http_version} %{http_code}' "$url/fixed" \
        | check 'tls: curl agrees on HTTP/2 by ALPN' '^2 200$'
    curl -s --cacert "$work/ca.pem" --http1.1 -o /dev/null -w '%{http_version} %{http_code}' "$url/fixed" \
        | check 'tls: curl asks for HTTP/1.1' '^1.1 200$'
    curl -s "http://127.0.0.1:$port/fixed" | check 'tls: plain HTTP on a TLS port gets the advice to use https' 'use https'
    logged 'tls: and it is logged' 'plain_on_tls_port' tls
    s_client() { timeout 60 openssl s_client -connect "127.0.0.1:$tls" -CAfile "$work/ca.pem" "$@" </dev/null 2>&1; }
    s_client -tls1_3 -alpn h2 | check 'tls: 1.3 with ALPN h2' 'ALPN protocol: h2'
    s_client -tls1_2 -alpn http/1.1 | check 'tls: 1.2 with ALPN http/1.1' 'ALPN protocol: http/1.1'
    s_client -tls1_1 -cipher ALL:@SECLEVEL=0 | check 'tls: 1.1 is rejected' 'alert protocol version|no protocols available|handshake failure'
    # An incomplete handshake must not delay other clients.
    exec 3<>"/dev/tcp/127.0.0.1/$tls"; printf '\x16\x03\x01' >&3
    curl -s --cacert "$work/ca.pem" "$url/fixed" | check 'tls: an incomplete handshake does not delay others' 'fixed reply'
    # Only this server has a short limit, because a complete handshake can reach it, too, on a busy machine.
    start hasty --cert "$work/server.pem" --key "$work/server.key" --limit handshake=1000
    exec 3<>"/dev/tcp/127.0.0.1/$port"; printf '\x16\x03\x01' >&3
    logged 'tls: and it reaches its time limit' handshake_time hasty
    exec 3>&-
    # New files are used without a restart.
    cp "$work/second.key" "$work/server.key"; cp "$work/second.pem" "$work/server.pem"
    s_client | check 'tls: new certificate files are used at once' 'CN ?= ?second'
    logged 'tls: and it is logged' 'files: reloaded' tls

    start mtls --cert "$work/second.pem" --key "$work/second.key" --ca "$work/ca.pem" --verify required --allowed-cn alice
    url=https://127.0.0.1:$port tls=$port
    curl -s --cacert "$work/ca.pem" --cert "$work/alice.pem" --key "$work/alice.key" "$url/fixed" \
        | check 'mtls: a client with a certificate' 'fixed reply'
    curl -s --cacert "$work/ca.pem" --cert "$work/stranger.pem" --key "$work/stranger.key" "$url/fixed" >"$work/out" 2>&1
    [[ $? != 0 ]] && ok 'mtls: a certificate of another CA is rejected' || bad 'mtls: a certificate of another CA is rejected'
    curl -s --cacert "$work/ca.pem" "$url/fixed" >"$work/out" 2>&1
    [[ $? != 0 ]] && ok 'mtls: a client without a certificate is rejected' || bad 'mtls: a client without a certificate is rejected'
    curl -s --cacert "$work/ca.pem" --cert "$work/server.pem" --key "$work/server.key" "$url/fixed" >"$work/out" 2>&1
    [[ $? != 0 ]] && ok 'mtls: a name that is not allowed is rejected' || bad 'mtls: a name that is not allowed is rejected'
    logged 'mtls: each rejection is logged' handshake_failed mtls 3

    part_who
    start only13 --cert "$work/second.pem" --key "$work/second.key" --min-tls TLS1.3
    tls=$port
    s_client -tls1_2 | check 'tls: a minimum version' 'alert protocol version'
    start suites --cert "$work/second.pem" --key "$work/second.key" --max-tls TLS1.2 \
        --cipher TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
    tls=$port
    s_client | check 'tls: cipher suites by the names that Go uses' 'ECDHE-ECDSA-AES256-GCM-SHA384'
    s_client -cipher ECDHE-ECDSA-AES128-GCM-SHA256 | check 'tls: other cipher suites are rejected' 'handshake failure'
}

# Which client certificates are accepted, and which server certificates are useful. A rejected client receives a TLS
# alert and no plaintext, and the rejection is logged.
part_who() {
    certificates
    local url tls reply
    local mutual=(--cert "$work/second.pem" --key "$work/second.key" --ca "$work/ca.pem" --verify required)
    # as NAME: sends a request with that certificate and prints the response. Sets `reply` to curl's exit status.
    as() {
        curl -s -S --cacert "$work/ca.pem" --cert "$work/$1.pem" --key "$work/$1.key" "$url/fixed" >"$work/out" 2>&1
        reply=$?
        cat "$work/out"
    }
    # rejected WHAT NAME ALERT LOG-PATTERN LOG: curl and openssl must be rejected, and the log must contain the reason.
    rejected() {
        as "$2" >/dev/null
        ((reply != 0)) && ok "$1" || bad "$1: it was served"
        # In TLS 1.3, the client finishes its handshake before the server checks the certificate, so OpenSSL receives
        # the alert only when it reads.
        (printf 'GET /fixed HTTP/1.1\r\nHost: x\r\n\r\n'; sleep 1) | timeout 60 openssl s_client -connect "127.0.0.1:$tls" \
            -CAfile "$work/ca.pem" -cert "$work/$2.pem" -key "$work/$2.key" -ign_eof >"$work/out" 2>&1
        check "$1: the alert" "alert $3" <"$work/out"
        ! grep -q 'fixed reply' "$work/out" && ok "$1: and no plaintext" || bad "$1: plaintext came out"
        logged "$1: the log" "handshake_failed.*$4" "$5"
    }
    local list
    for list in revoked.crl revoked.der; do
        start "crl-$list" "${mutual[@]}" --crl "$work/$list"
        url=https://127.0.0.1:$port tls=$port
        as alice | check "crl: $list: a certificate that is not revoked is accepted" 'fixed reply'
        rejected "crl: $list: a revoked certificate is rejected" revoked 'certificate unknown|handshake failure|certificate revoked|bad certificate' \
            'serial .* revoked' "crl-$list"
    done
    # A list that changes while the server runs.
    cp "$work/empty.crl" "$work/live.crl"
    start crl-live "${mutual[@]}" --crl "$work/live.crl"
    url=https://127.0.0.1:$port tls=$port
    as revoked | check 'crl: an empty list revokes nothing' 'fixed reply'
    cp "$work/revoked.crl" "$work/live.crl"
    as revoked >/dev/null
    ((reply != 0)) && ok 'crl: a new list applies to the next connection' || bad 'crl: the new list is not used'
    logged 'crl: and it is logged' 'files: reloaded' crl-live

    start cn "${mutual[@]}" --allowed-cn bob --allowed-cn alice
    url=https://127.0.0.1:$port tls=$port
    as alice | check 'cn: one of the allowed names' 'fixed reply'
    rejected 'cn: another name' bare 'certificate unknown|handshake failure|bad certificate' 'common name of certificate "bare"' cn
    start host "${mutual[@]}" --allowed-host elsewhere.example --allowed-host alice.example
    url=https://127.0.0.1:$port tls=$port
    as alice | check 'host: one of the allowed hosts' 'fixed reply'
    rejected 'host: another host' server 'certificate unknown|handshake failure|bad certificate' 'not valid for any of the hosts' host
    # If certificates are optional, a client may have none, but not an invalid one.
    start optional --cert "$work/second.pem" --key "$work/second.key" --ca "$work/ca.pem" --verify optional
    url=https://127.0.0.1:$port tls=$port
    curl -s --cacert "$work/ca.pem" "$url/fixed" | check 'optional: no certificate' 'fixed reply'
    as alice | check 'optional: a good certificate' 'fixed reply'
    rejected 'optional: a bad certificate' stranger 'unknown ca' 'no CA in the trusted CA file signed it' optional

    # The server creates a certificate at startup. Clients that trust this file accept it.
    mkdir "$work/self"
    start self --self-signed "$work/self"
    curl -s --cacert "$work/self/cert.pem" "https://127.0.0.1:$port/fixed" | check 'self-signed: curl trusts the file' 'fixed reply'
    curl -s --cacert "$work/self/cert.pem" "https://localhost:$port/fixed" | check 'self-signed: by its name too' 'fixed reply'
    curl -s -S --cacert "$work/ca.pem" "https://127.0.0.1:$port/fixed" 2>&1 | check 'self-signed: other clients reject it' 'certificate'
    stat -c %a "$work/self/key.pem" | check 'self-signed: only the owner can read the key' '^600$'
    openssl x509 -in "$work/self/cert.pem" -noout -text | tr -d '\n' \
        | check 'self-signed: P-521, SHA-512, O=etcd' 'ecdsa-with-SHA512.*O = etcd.*secp521r1.*TLS Web Server.*localhost'
    timeout 60 openssl s_client -connect "127.0.0.1:$port" -CAfile "$work/self/cert.pem" </dev/null 2>&1 \
        | check 'self-signed: openssl verifies it' 'Verify return code: 0'

    # Configuration mistakes that are reported at startup.
    start san --cert "$work/second.pem" --key "$work/second.key" --advertise 127.0.0.1 --advertise db.example
    grep -c '^warning:' "$work/san.log" | check 'san: one warning at start' '^1$'
    logged 'san: a host that the certificate does not contain causes a warning' 'warning: .*connect to db.example will refuse' san
    start bare --cert "$work/bare.pem" --key "$work/bare.key" --advertise 127.0.0.1
    logged 'san: a certificate without host names' 'warning: .*no subject alternative name' bare
    # mistake NAME PATTERN OPTIONS...: the server must not start with these options, and must report the reason.
    mistake() {
        timeout 60 "$server" --listen 127.0.0.1:0 "${@:3}" >"$work/mistake.log" 2>&1
        [[ $? == 1 ]] || bad "$1: it started"
        check "$1" "$2" <"$work/mistake.log"
    }
    mistake 'files: a missing one' "cannot read $work/nowhere.pem.*Does the file exist" --cert "$work/nowhere.pem" --key "$work/second.key"
    mistake 'files: the key of another certificate' 'does not belong to the certificate' --cert "$work/second.pem" --key "$work/alice.key"
    mistake 'files: certificate and key swapped' 'is it the key' --cert "$work/second.key" --key "$work/second.pem"
    mistake 'files: no revocation list' 'is not a certificate revocation list' --cert "$work/second.pem" --key "$work/second.key" --crl "$work/ca.pem"
}

part_grpc() {
    certificates
    start grpc --limit receive=4194304
    python test_grpc_calls.py "127.0.0.1:$port"
    logged 'grpc: a client that pings too often is counted' 'too_many_pings' grpc
    start grpctls --cert "$work/second.pem" --key "$work/second.key"
    python test_grpc_calls.py "localhost:$port" "$work/ca.pem"
}

part_etcdctl() {
    certificates
    export ETCDCTL_API=3 ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s
    start etcdctl
    local ctl="etcdctl --endpoints=127.0.0.1:$port"
    $ctl put foo bar | check 'etcdctl: put' '^OK$'
    $ctl get foo | check 'etcdctl: get' '^bar$'
    head -c 1000000 /dev/zero | tr '\0' x | $ctl put large | check 'etcdctl: put of a megabyte' '^OK$'
    $ctl get large --print-value-only | wc -c | check 'etcdctl: and back' '^1000001$'
    $ctl get '' --prefix --keys-only -w json | check 'etcdctl: a range in JSON' '"revision":3.*"count":2'
    $ctl del foo | check 'etcdctl: del' '^1$'
    $ctl member list 2>&1 | check 'etcdctl: a missing service' 'unknown service etcdserverpb.Cluster'
    start etcdctls --cert "$work/second.pem" --key "$work/second.key"
    etcdctl --endpoints="https://127.0.0.1:$port" --cacert "$work/ca.pem" put foo bar | check 'etcdctl: with TLS' '^OK$'
}

part_attacks() {
    certificates
    start attacks --limit head=1500 --limit write=2000 --limit idle=60000
    python test_attacks.py "127.0.0.1:$port" "$pid" frames
    kill -0 "$pid" && ok 'attacks: the process is still running' || bad 'attacks: the process has exited'
    start times --limit idle=1200 --limit body=1500 --limit ping-interval=2000 --limit ping-timeout=1000
    python test_attacks.py "127.0.0.1:$port" "$pid" times
    kill -0 "$pid" && ok 'attacks: the process is still running' || bad 'attacks: the process has exited'
    start connections --limit connections=50
    python test_attacks.py "127.0.0.1:$port" "$pid" connections
    kill -0 "$pid" && ok 'attacks: the process is still running' || bad 'attacks: the process has exited'
    start tlsattacks --cert "$work/second.pem" --key "$work/second.key" --limit handshake=1500
    python test_attacks.py "127.0.0.1:$port" "$pid" tls "$work/ca.pem"
    kill -0 "$pid" && ok 'attacks: the process is still running' || bad 'attacks: the process has exited'
}

part_idle() {
    [[ -n ${ETCD_TEST_SANITIZE:-} ]] && return
    certificates
    ulimit -n "$(ulimit -Hn)"
    local count=${ETCD_TEST_IDLE:-1000}
    [[ -n ${ETCD_BENCH:-} ]] && count=10000
    start idle
    python test_idle_connections.py "127.0.0.1:$port" "$pid" "$count" 30
    start idletls --cert "$work/second.pem" --key "$work/second.key" --limit handshake=60000
    python test_idle_connections.py "127.0.0.1:$port" "$pid" "$count" 70 "$work/ca.pem"
}

# cpu PID: prints the CPU time of all threads of a process in nanoseconds. (/proc/PID/stat has a resolution of only 10
# ms, which is a third of a microsecond per request for 30,000 requests. Some versions of awk print %d only up to 2^31.)
cpu() { cat /proc/"$1"/task/*/schedstat | awk '{ sum += $1 } END { printf "%.0f", sum }'; }
# together: runs the server and the load generator on the same CPU. apart: lets the kernel choose the CPUs.
# With one request at a time, the two processes wake each other all the time. On the same CPU, this is a context switch.
# Between two CPUs it is an interrupt, which costs up to 25 us on a virtual machine. The scheduler would choose one or
# the other for each run, and the results would vary by a factor of three.
pin=()
together() {
    command -v taskset >/dev/null || return 0
    processors=$(taskset -cp $$ | sed 's/.*: //')
    pin=(taskset -c "${processors%%[-,]*}")
    taskset -acp "${processors%%[-,]*}" "$pid" >/dev/null
}
apart() {
    if ((${#pin[@]})); then taskset -acp "$processors" "$pid" >/dev/null; fi
    pin=()
}
# load NAME LIMIT REQUESTS CLIENTS STREAMS URL OPTIONS...: measures the CPU time per request, in units of 10 ns.
# Other load on the machine can only increase the result (cold caches, context switches), so the minimum of the runs
# shows what the server needs, and the median what happens on a busy machine. Sets `median` and `least`.
load() {
    local name=$1 limit=$2 requests=$3 clients=$4 streams=$5 url=$6 before run done all=()
    shift 6
    : >"$raw/h2load-$name.txt"
    for run in 1 2 3 4 5; do
        before=$(cpu "$pid")
        "${pin[@]}" h2load -n "$requests" -c "$clients" -m "$streams" -t1 "$@" "$url" >"$work/h2load.txt" 2>&1
        all+=($((($(cpu "$pid") - before) / 10 / requests)))
        { echo "run $run: ${all[-1]} x 10 ns of CPU per request; load average $(cut -d' ' -f1 /proc/loadavg)"
          cat "$work/h2load.txt"; } >>"$raw/h2load-$name.txt"
        done=$(grep -oE '[0-9]+ succeeded' "$work/h2load.txt")
        [[ $done == "$requests succeeded" ]] || bad "load: $name: $done of $requests"
    done
    read -r least median < <(printf '%s\n' "${all[@]}" | sort -n | sed -n '1p;3p' | xargs)
    printf 'load  %s: %d.%02d us of CPU per request, median of 5 (minimum %d.%02d; limit %s; %s)\n' "$name" $((median / 100)) \
        $((median % 100)) $((least / 100)) $((least % 100)) "$limit" \
        "$(grep -oE '[0-9.]+ req/s' "$work/h2load.txt" | head -1)"
    # Limits apply only at full size, because other tests may run at the same time.
    if [[ -n ${ETCD_BENCH:-} ]] && awk "BEGIN { exit !($least / 100 > $limit) }"; then
        bad "load: $name is above its limit"
    else
        ok "load: $name"
    fi
}

part_load() {
    [[ -n ${ETCD_TEST_SANITIZE:-} ]] && return
    certificates
    local n=20000 one=3000 plain
    [[ -n ${ETCD_BENCH:-} ]] && n=400000 one=100000
    printf '\0\0\0\0\5hello' >"$work/request"
    local grpc=(-d "$work/request" -H 'content-type: application/grpc' -H 'te: trailers')
    start load
    together
    load c1m1 10 $one 1 1 "http://127.0.0.1:$port/fixed"
    load grpc-c1m1 99 $one 1 1 "http://127.0.0.1:$port/test.Test/Fixed" "${grpc[@]}"
    apart
    load c16m16 1.6 $n 16 16 "http://127.0.0.1:$port/fixed"
    plain=$least
    load grpc-c16m16 99 $n 16 16 "http://127.0.0.1:$port/test.Test/Fixed" "${grpc[@]}"
    start loadtls --cert "$work/second.pem" --key "$work/second.key"
    load tls-c16m16 "$(awk "BEGIN { print $plain / 100 + 0.6 }")" $n 16 16 "https://127.0.0.1:$port/fixed"
    together
    load tls-c1m1 99 $one 1 1 "https://127.0.0.1:$port/fixed"
    apart
}

[[ -x $server ]] || { echo "no $server: build it with 'swift build -c release --product netserver'"; exit 2; }
export PYTHONPATH=$PWD/Tests/Interop:${ETCD_PIP:-$PWD/.pip}${PYTHONPATH:+:$PYTHONPATH}
# sanitizer_report PART: reports what a sanitizer has found in the servers of a part.
sanitizer_report() {
    [[ -n ${ETCD_TEST_SANITIZE:-} ]] || return
    local report
    report=$(grep -hE -A 12 'WARNING: ThreadSanitizer|ERROR: (Thread|Address)Sanitizer' "$work"/*.log | head -n 40)
    [[ -z $report ]] && ok "$1: the $ETCD_TEST_SANITIZE sanitizer found nothing" || { bad "$1: a sanitizer's report"; echo "$report"; }
    rm -f "$work"/*.log
}
for part in ${*:-curl tls grpc etcdctl attacks idle load}; do
    "part_$part"
    sanitizer_report "$part"
done
echo "$passed passed, $failed failed"
((failed == 0))

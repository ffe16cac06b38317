#!/usr/bin/env bash
# Tests/run.sh: installs what the tests need, builds everything, and starts the tests.
#
#     bash Tests/run.sh              everything: about 50 minutes on two cores, 10 of them for the first build
#     bash Tests/run.sh quick        the groups that take at most 15 seconds each
#     bash Tests/run.sh bytes raft   only these groups of Tests/Runner/groups.txt
#
#     packages --> releases --> python --> tools --> build --> Tests/Runner/runner.py --> N passed, N failed
#
# The last line counts the tests of all groups, and ends with `, N skipped` if some were skipped. A step that fails counts
# as one failed test, and so does a test whose programs are missing. The exit code is 0 if nothing failed.
#
#   ETCD_PIP=DIR            the folder for the Python packages                       (default: .pip in the checkout)
#   ETCD_DEBIAN=DIR         the folder for packages of other Debian releases      (default: .debian in the checkout)
#   ETCD_RAFT_SCRIPTS=DIR   the conformance scripts for Raft     (default: shared/raft-scripts next to the checkout)
#   ETCD_TEST_SLOWER=N      multiplies all time limits, for sanitizers                                  (default: 1)
#   ETCD_TEST_LOGS=DIR      the folder for the complete output of each group                 (default: .build/tests)
#   ETCD_TEST_SANITIZE=X    builds in .build/X with the sanitizer X, which is `thread` or `address`
#
# READ NEXT  Tests/Runner/runner.py. Tests/long.sh runs the tests for a whole night, and explains ETCD_TEST_SEEDS.

set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
export LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive PATH=$PWD/.toolchain/usr/bin:$PATH
export ETCD_PIP=${ETCD_PIP:-$PWD/.pip} ETCD_DEBIAN=${ETCD_DEBIAN:-$PWD/.debian}
logs=${ETCD_TEST_LOGS:-$PWD/.build/tests}

# name in Debian | purpose. A test checks that Tutorials/project/building.md lists the same packages.
read -r -d '' PACKAGES <<'END'
libuv1-dev         | the event loop
libnghttp2-dev     | HTTP/2
libssl-dev         | TLS
zlib1g-dev         | compressed messages
libcrypt-dev       | password hashes
libyaml-dev        | config files
libgraphviz-dev    | renders pictures
fonts-liberation   | the font of rendered pictures
fonts-dejavu-core  | the signs that it lacks
pkg-config         | tells the build where Graphviz is
protobuf-compiler  | reads .proto files, and checks our encoding against its own
etcd-client        | the real etcdctl 3.4, driven against our server
etcd-server        | the real etcd 3.4, whose gateway ours is compared with
nghttp2-client     | h2load, for the load in benchmarks
dnsmasq-base       | a DNS server, for tests of discovery
curl               | an HTTP client, for tests
prometheus         | reads our metrics in tests
postgresql         | the database that Patroni keeps running in tests
vip-manager        | follows the leader key of Patroni in tests
iproute2           | the network interfaces for that test
systemd            | checks the unit file in tests
busybox-static     | a shell without libraries, to test the archive
buildah            | builds the image from the Dockerfile in tests
openssl            | creates certificates for tests
gpg                | signs a toolchain, for a test of its installation
zstd               | unpacks golden data
xz-utils           | unpacks recorded data directories
chromium           | opens replays in tests
firefox-esr        | plays the stories of the cluster in a browser tab, in tests
wasi-libc          | malloc for WebAssembly
libclang-rt-14-dev-wasm32 | arithmetic for WebAssembly
jq                 | queries traces in the tutorial
strace             | kills a program at a chosen system call, for tests
rustc              | compiles the Rust template of the course in tests
default-jdk-headless | the same for Java
python3            | runs grpcio, and the tests beside real servers
python3-pip        | installs packages from PyPI
END
# name of a Debian release | packages that are unpacked, not installed | what for
read -r -d '' RELEASES <<'END'
forky  | etcd-server etcd-client docker-compose | etcd 3.5.30 or later, and Docker Compose
trixie | etcd-server etcd-client golang-1.24-go golang-etcd-server-dev golang-github-stretchr-testify-dev | etcd 3.5.16, its end-to-end tests, and the compiler for them
END
# name in PyPI | a file that exists if the package is installed
read -r -d '' PYTHON_PACKAGES <<'END'
grpcio              | grpc/__init__.py
opentelemetry-proto | opentelemetry/proto/trace/v1/trace_pb2.py
protobuf            | google/protobuf/__init__.py
etcd3gw             | etcd3gw/__init__.py
patroni[etcd3]      | patroni/__init__.py
psycopg2-binary     | psycopg2/__init__.py
END
# a client library | all that it needs. Each has a folder of its own, because their versions of grpcio and protobuf differ.
read -r -d '' CLIENT_LIBRARIES <<'END'
etcd3 | etcd3==0.12.0 grpcio==1.62.3 protobuf==3.20.3 six==1.17.0 tenacity==6.3.1
aetcd | aetcd==1.0.0 grpcio==1.86.1 protobuf==7.37.1 typing-extensions==4.16.0
END

begin() { printf '[%9d:%02d] %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"; }
stop() { # stop SENTENCE [LOG]
    if (($# > 1)); then tail -n 15 "$2"; fi
    printf '%s\n' "$1${2:+ See $2.}" '0 passed, 1 failed'
    exit 1
}

missing_packages() {
    local name
    while read -r name _; do
        [[ $(dpkg-query -W -f='${Status}' "$name" 2>/dev/null) == 'install ok installed' ]] || echo "$name"
    done <<<"$PACKAGES" | xargs
}

# If no package is missing, this needs neither the network nor root.
install_packages() {
    command -v dpkg-query >/dev/null || stop 'This script needs Debian. Tutorials/project/building.md lists what to install on other systems.'
    local missing name root=() policy=/usr/sbin/policy-rc.d ours=
    missing=$(missing_packages)
    begin "packages from Debian: ${missing:-all installed}"
    [[ -n $missing ]] || return 0
    if ((EUID != 0)); then
        command -v sudo >/dev/null || stop "Installing packages needs root, and sudo does not exist. Run this as root: apt-get install $missing"
        root=(sudo -n)
    fi
    # Debian starts the servers that it installs, unless a policy file forbids it. The tests start their own.
    if [[ ! -e $policy ]]; then
        ours=yes
        printf '#!/bin/sh\nexit 101\n' | "${root[@]}" tee "$policy" >/dev/null && "${root[@]}" chmod +x "$policy"
    fi
    local install=("${root[@]}" apt-get install -y --no-install-recommends)
    {
        "${root[@]}" apt-get update
        # All at once is fast. One by one finds the package that cannot be installed.
        # shellcheck disable=SC2086
        "${install[@]}" $missing || for name in $missing; do "${install[@]}" "$name"; done
    } >"$logs/packages.log" 2>&1
    if [[ -n $ours ]]; then "${root[@]}" rm -f "$policy"; fi
    missing=$(missing_packages)
    [[ -z $missing ]] || stop "Could not install: $missing." "$logs/packages.log"
}

unpack_releases() {
    begin "newer versions of etcd, in ${ETCD_DEBIAN#"$PWD"/}/"
    local name packages
    while IFS='|' read -r name packages _; do
        name=$(xargs <<<"$name") packages=$(xargs <<<"$packages")
        # The list of packages is part of the folder, so that a longer one unpacks everything again.
        if [[ $(cat "$ETCD_DEBIAN/$name/packages" 2>/dev/null) == "$packages" ]]; then continue; fi
        # shellcheck disable=SC2086
        bash Tests/debian.sh "$ETCD_DEBIAN/$name" "$name" $packages >"$logs/$name.log" 2>&1 </dev/null \
            || stop "Could not unpack packages of Debian $name." "$logs/$name.log"
        echo "$packages" >"$ETCD_DEBIAN/$name/packages"
    done <<<"$RELEASES"
}

pip_install() { # pip_install FOLDER ARGUMENT...
    # Clear PYTHONPATH, because pip would treat the packages there as installed.
    PYTHONPATH='' python3 -m pip install --quiet --disable-pip-version-check --no-input \
        --root-user-action=ignore --upgrade --target "$@" >>"$logs/python.log" 2>&1 </dev/null \
        || stop "pip could not install ${*:2}." "$logs/python.log"
}

install_python_packages() {
    local name file packages missing=()
    while read -r name _ file; do [[ -e $ETCD_PIP/$file ]] || missing+=("$name"); done <<<"$PYTHON_PACKAGES"
    # grpcio contains machine code for one version of Python, so check that it can be imported.
    if ((${#missing[@]} == 0)) && ! PYTHONPATH=$ETCD_PIP python3 -c 'import grpc' 2>/dev/null; then missing+=(grpcio); fi
    begin "packages from PyPI, in ${ETCD_PIP#"$PWD"/}/: ${missing[*]:-all installed}"
    for name in "${missing[@]}"; do pip_install "$ETCD_PIP" "$name"; done
    while read -r name _ packages; do
        if [[ $(cat "$ETCD_PIP/clients/$name/packages" 2>/dev/null) == "$packages" ]]; then continue; fi
        # shellcheck disable=SC2086
        pip_install "$ETCD_PIP/clients/$name" --no-deps $packages
        echo "$packages" >"$ETCD_PIP/clients/$name/packages"
    done <<<"$CLIENT_LIBRARIES"
}

install_tools() {
    begin 'mdbook, actionlint and Kubernetes, in .build/tools/'
    local name
    for name in mdbook actionlint; do
        bash Tutorials/scripts/book/tool.sh "$name" >"$logs/tools.log" 2>&1 </dev/null || stop "Could not install $name." "$logs/tools.log"
    done
    bash Tutorials/scripts/kubernetes.sh --yes >"$logs/tools.log" 2>&1 </dev/null || stop 'Could not install Kubernetes.' "$logs/tools.log"
}

# The tests run the code that we ship, and benchmarks of a debug build mean nothing.
build() {
    begin "build: everything in release mode${ETCD_TEST_SANITIZE:+, with the $ETCD_TEST_SANITIZE sanitizer}"
    command -v swift >/dev/null || stop 'There is no `swift` in PATH. `bash Tutorials/scripts/install.sh` installs it.'
    local built=.build${ETCD_TEST_SANITIZE:+/$ETCD_TEST_SANITIZE} flags=(-c release) limit=$((2400 * ${ETCD_TEST_SLOWER:-1}))
    if [[ -n ${ETCD_TEST_SANITIZE:-} ]]; then
        # The default linker fails with the sections that AddressSanitizer adds. The toolchain's own linker, lld, works.
        flags+=("--sanitize=$ETCD_TEST_SANITIZE" --scratch-path "$built" -Xswiftc -use-ld=lld)
    fi

    # In the background, because bash handles a signal only between commands.
    python3 Tests/Runner/sessions.py "$limit" swift build "${flags[@]}" --build-tests >"$logs/build.log" 2>&1 &
    trap 'kill $! 2>/dev/null; wait; exit 130' INT TERM HUP
    wait $!
    case $? in
        0) ;;
        124) stop "The build took longer than $limit seconds." ;;
        *)
            grep -E 'error:|warning:' "$logs/build.log" | sort -u | head -n 40
            stop 'The build failed.' "$logs/build.log"
            ;;
    esac
}

# Report a wrong name now, and not after the build.
if command -v python3 >/dev/null; then python3 Tests/Runner/runner.py --list -- "$@" >/dev/null || exit 2; fi
mkdir -p "$logs" "$ETCD_DEBIAN" "$ETCD_PIP"
install_packages
unpack_releases
install_python_packages
install_tools
build
exec python3 Tests/Runner/runner.py --elapsed "$SECONDS" -- "$@"

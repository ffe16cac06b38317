#!/usr/bin/env bash
# Tests/install.sh: installs the test dependencies. Tests/run.sh calls it.
#
#     bash Tests/install.sh          for the essential tests: a few packages, and pytest in .venv
#     bash Tests/install.sh debug    also ruff and mypy, and etcd 3.5.16 in .debian
#     bash Tests/install.sh all      for the full test suite
#
# If everything is already installed, this doesn't need network access or root. Outside CI, the first two forms only insist on
# Python and its packages, protoc and two fonts. The last form requires Debian.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source Tutorials/scripts/macos.sh
leave_old_bash Tests/install.sh "$@"
export DEBIAN_FRONTEND=noninteractive
debian=${ETCD_DEBIAN:-$PWD/.debian} log=.build/tests/install.log

essential=(
    python3-venv      # pytest and grpcio
    protobuf-compiler # reads .proto files, and checks our encoding against its own
    iproute2          # per-test networks
    procps            # pgrep and ps
    xz-utils zstd     # recorded data
)
others=(
    etcd-client etcd-server           # etcd 3.4
    nghttp2-client                    # h2load, the benchmarks' load generator
    dnsmasq-base                      # DNS discovery
    prometheus postgresql vip-manager # programs that use etcd; PostgreSQL is for Patroni
    systemd buildah                   # the unit file and the images
    podman crun                       # run the image
    netavark aardvark-dns iptables    # Podman's networks, container names and published ports
    mmdebstrap                        # fresh Debian systems, and the base of the images
    systemd-container                 # boots the recipes' machines
    bubblewrap                        # the sandbox for students' programs
    gpg gpg-agent                     # signs a toolchain for the installer's tests
    chromium firefox-esr              # replays, the book, and the cluster in a browser tab
    python3-pil                       # the README's animation, which is redrawn for a release
    wasi-libc libclang-rt-dev-wasm32  # WebAssembly
    qemu-user libc6-dev-arm64-cross   # the C files on arm64
    git                               # the Swift examples depend on a Git tag
    strace valgrind                   # kill a process at a chosen system call, and count instructions
    lsof                              # the scripts' macOS branches
    rustc default-jdk-headless        # the course's Rust and Java templates
)

# quietly WHAT COMMAND...: shows the output only if the command fails.
quietly() {
    echo "Installing $1"
    "${@:2}" >"$log" 2>&1 </dev/null || { tail -n 15 "$log"; echo "Could not install $1. See $log."; exit 1; }
}

# optional COMMAND...: outside CI, carries on if the command fails.
optional() {
    ("$@") && return
    [[ -z ${CI:-} ]] || exit 1
    echo 'Trying to continue without it.'
}

apt_install() {
    local root=() policy=/usr/sbin/policy-rc.d ours= status=0
    if ((EUID != 0)); then root=(sudo DEBIAN_FRONTEND=noninteractive); fi
    # Debian starts services as soon as they're installed, unless a policy file forbids it. The tests start their own servers.
    if [[ ! -e $policy ]]; then
        ours=yes
        printf '#!/bin/sh\nexit 101\n' | "${root[@]}" tee "$policy" && "${root[@]}" chmod +x "$policy"
    fi
    "${root[@]}" apt-get update
    "${root[@]}" apt-get install -y --no-install-recommends "$@" || status=$?
    if [[ -n $ours ]]; then "${root[@]}" rm -f "$policy"; fi
    return $status
}

packages() {
    local name missing=()
    for name; do
        [[ $(dpkg-query -W -f='${Status}' "$name" 2>/dev/null) == 'install ok installed' ]] || missing+=("$name")
    done
    if ((${#missing[@]} > 0)); then quietly "${missing[*]}" apt_install "${missing[@]}"; fi
}

has_font() { [[ -n $(find /usr/share/fonts -name "$1.ttf" 2>/dev/null) ]]; }

# has DIR NAME...: whether all these packages have been installed in DIR.
has() {
    local name
    for name in "${@:2}"; do grep -qsxF "$name" "$1/installed" || return; done
}

# release NAME PACKAGE...: unpacks packages from another Debian release.
release() {
    has "$debian/$1" "${@:2}" && return
    quietly "${*:2} from Debian $1" bash Tests/debian.sh "$debian/$1" "$@"
    printf '%s\n' "${@:2}" >"$debian/$1/installed"
}

# python_packages LIST [DIR]: installs a dependency list from pyproject.toml into .venv, or into DIR without transitive dependencies.
python_packages() {
    local names folder=${2:-.venv}
    mapfile -t names < <(.venv/bin/python -c 'import sys, tomllib
project = tomllib.load(sys.stdin.buffer)["project"]
print(*(project | project["optional-dependencies"])[sys.argv[1]], sep="\n")' "$1" <Tests/pyproject.toml)
    has "$folder" "${names[@]}" && return
    quietly "${names[*]}" env -u PYTHONPATH .venv/bin/python -m pip install ${2:+--no-deps --upgrade --target "$2"} "${names[@]}"
    printf '%s\n' "${names[@]}" >>"$folder/installed"
}

mkdir -p .build/tests
bash Tutorials/scripts/install.sh
if command -v apt-get >/dev/null; then optional packages "${essential[@]}"; fi
# The harness generates its gRPC client with protoc, and the checked-in diagrams were laid out with these fonts.
if is_macos; then
    hash protoc 2>/dev/null || quietly protobuf brew install protobuf # The essential tests don't compare those diagrams.
elif ! hash protoc 2>/dev/null || ! has_font LiberationSans-Regular || ! has_font DejaVuSans; then
    echo 'The tests need protoc and the Liberation and DejaVu fonts. Install them, then run this command again:

    sudo apt-get install protobuf-compiler fonts-liberation fonts-dejavu-core                     # Debian, Ubuntu
    sudo dnf install protobuf-compiler protobuf-devel liberation-sans-fonts dejavu-sans-fonts     # Fedora'
    exit 1
fi
# Prefer the system's Python, because tests run Patroni as another user, who may not be able to read a private one.
if [[ ! -e .venv/bin/pip ]]; then
    for python in /usr/bin/python3 python3 python3.{14..11} ''; do "$python" -c 'import ensurepip, tomllib' 2>/dev/null && break; done
    [[ -n $python ]] || { echo 'The tests need Python 3.11 or later with venv (apt: python3-venv or python3.11-venv; dnf: python3).'; exit 1; }
    quietly 'a virtual environment for Python' "$python" -m venv .venv
fi
python_packages dependencies
(($# > 0)) || exit 0

python_packages debug
if [[ $1 != all ]]; then
    optional release trixie etcd-server etcd-client
    exit
fi

packages "${others[@]}"
python_packages all
for library in etcd3 aetcd; do python_packages $library .venv/clients/$library; done
release trixie etcd-server etcd-client golang-1.24-go golang-etcd-server-dev golang-github-stretchr-testify-dev # etcd's end-to-end tests
release forky etcd-server etcd-client docker-compose # etcd 3.5.30 or later
if ((EUID == 0)); then quietly "the recipes' machines" Tutorials/scripts/nodes/nodes image; fi
quietly mdbook bash Tutorials/book/tool.sh mdbook
quietly actionlint bash Tutorials/book/tool.sh actionlint
quietly Kubernetes bash Tutorials/scripts/kubernetes.sh --yes

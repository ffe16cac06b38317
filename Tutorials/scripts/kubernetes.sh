#!/usr/bin/env bash
# Tutorials/scripts/kubernetes.sh: prints the directory with the Kubernetes binaries, offering to download them if needed.
#
#     bash Tutorials/scripts/kubernetes.sh          asks before downloading 350 MB
#     bash Tutorials/scripts/kubernetes.sh --yes    doesn't ask, and prefers conda-forge if micromamba is installed (used by the tests)
#
# If all five binaries are on PATH, we use those. Downloads come from Kubernetes's own release site, and each file is kept only
# if it has the checksum that the site publishes for it.
#
# ENVIRONMENT  ETCD_TOOLS=DIR                  where the binaries are installed      (default: .build/tools)
#              ETCD_KUBERNETES_DOWNLOADS=URL   a mirror of the release site          (default: https://dl.k8s.io)
set -euo pipefail
version=1.34.3
programs=(kube-apiserver kube-controller-manager kube-scheduler kubeadm kubectl)
folder=${ETCD_TOOLS:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/.build/tools}/kubernetes
site=${ETCD_KUBERNETES_DOWNLOADS:-https://dl.k8s.io}

fail() {
    echo "Error: $* You can also put these binaries on your PATH yourself: ${programs[*]}." >&2
    exit 1
}

is_complete() { # is_complete DIR
    local name
    for name in "${programs[@]}"; do [[ -x $1/$name ]] || return 1; done
}

# Prints the binaries' directory if they're all on PATH. If they're spread over several directories, symlinks them into one.
from_path() {
    local name path
    for name in "${programs[@]}"; do path=$(command -v "$name") || return 1; done
    if ! is_complete "${path%/*}"; then
        mkdir -p "$folder-in-path"
        for name in "${programs[@]}"; do ln -sf "$(realpath "$(command -v "$name")")" "$folder-in-path/$name"; done
        path=$folder-in-path/
    fi
    echo "${path%/*}"
}

ask() {
    [[ -t 2 ]] || fail "the Kubernetes binaries are missing. Run \`bash ${BASH_SOURCE[0]}\` in a terminal to download them."
    local answer=
    read -r -p "Download Kubernetes $version (350 MB) from $site to $folder? [y/N] " answer </dev/tty || true
    [[ $answer == [yY]* ]] || fail 'nothing was downloaded.'
}

download() {
    local name url sum machine
    machine=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
    [[ $(uname -s) == Linux ]] || fail 'a control plane needs Linux.'
    mkdir -p "$folder/bin"
    for name in "${programs[@]}"; do
        [[ ! -x $folder/bin/$name ]] || continue
        url=$site/release/v$version/bin/linux/$machine/$name
        echo "Downloading $url" >&2
        sum=$(curl -fsSL "$url.sha256") && curl -fsSL -o "$folder/download" "$url" || fail "$url could not be downloaded."
        if [[ $(sha256sum <"$folder/download") != "${sum%% *} "* ]]; then
            rm "$folder/download"
            fail "$name has the wrong checksum, so it was deleted."
        fi
        chmod +x "$folder/download"
        mv "$folder/download" "$folder/bin/$name"
    done
}

from_conda() {
    command -v micromamba >/dev/null || return 1
    rm -rf "$folder"
    micromamba create --yes --quiet -p "$folder" -c conda-forge "kubernetes-server=$version" "kubernetes-client=$version" >&2
}

[[ $(uname -s) == Linux ]] || { echo 'Error: the Kubernetes control plane needs a Linux machine or container.' >&2; exit 1; }
from_path && exit
if ! is_complete "$folder/bin"; then
    case ${1:-} in
        --yes) from_conda || download ;;
        '') ask && download ;;
        *) sed -n 4,5p "${BASH_SOURCE[0]}" >&2; exit 2 ;;
    esac
fi
echo "$folder/bin"

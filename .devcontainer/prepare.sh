#!/usr/bin/env bash
# .devcontainer/prepare.sh: downloads or builds the binaries for a new dev container, then checks them with the quickstart.
#
# If the `origin` repository has a release, we use the binaries in its archive. Otherwise, we build them from source. The release
# image has the same contents as the archive, but it can't serve as the dev container because it has neither bash nor Python.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Downloads the archive for this machine, and prints its path.
download() {
    local release name folder=.build/downloads
    release=$(git remote get-url origin | sed -E 's|^git@([^:]+):|https://\1/|; s|\.git$||')/releases/latest/download
    [[ $release == http* ]] && mkdir -p "$folder" && curl -fsSL -o "$folder/SHA256SUMS" "$release/SHA256SUMS" || return
    name=$(grep -om 1 "etcd-swift-v[^ /]*-$(dpkg --print-architecture).tar.gz" "$folder/SHA256SUMS") || return
    curl -fsSL -o "$folder/$name" "$release/$name" && echo "$folder/$name"
}

# The labs need Python, and some tutorials need curl, jq or openssl.
if ! hash python3 curl jq openssl 2>/dev/null; then sudo apt-get update -qq && sudo apt-get install -y -qq python3 curl jq openssl; fi

if archive=$(download 2>/dev/null); then
    echo 'Using the binaries from the latest release. To build this checkout instead: bash Tutorials/quickstart.sh'
    bash Tutorials/quickstart.sh --archive "$archive"
else
    echo 'No release was found. Building from source.'
    bash Tutorials/quickstart.sh
fi

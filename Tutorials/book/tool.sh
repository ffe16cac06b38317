#!/usr/bin/env bash
# Tutorials/book/tool.sh: prints the path to mdbook or actionlint, installing it first if necessary.
#
#     bash Tutorials/book/tool.sh mdbook         builds the site
#     bash Tutorials/book/tool.sh actionlint     checks the GitHub Actions workflows
#
# Debian 12 doesn't package either tool. We use a binary from PATH if it's the right version. Otherwise we try conda-forge (if micromamba
# is installed) and fall back to the tool's official release, which is only unpacked if its checksum matches the table below.
#
# ENVIRONMENT  ETCD_TOOLS=DIR             where the tools are installed               (default: .build/tools)
#              ETCD_TOOL_DOWNLOADS=URL    a mirror of the releases                    (default: https://github.com)
set -euo pipefail
folder=${ETCD_TOOLS:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/.build/tools}

# tool and architecture | release | SHA-256
releases='
mdbook-x86_64      rust-lang/mdBook/releases/download/v0.5.2/mdbook-v0.5.2-x86_64-unknown-linux-musl.tar.gz  8e9d802bbecea34380aabfc65bec4fdba23c07453ef2c7e06fa34c282082e2c4
mdbook-aarch64     rust-lang/mdBook/releases/download/v0.5.2/mdbook-v0.5.2-aarch64-unknown-linux-musl.tar.gz fb229bfdc68dd6c93692e64c502a67a8d3d2fc35c37c61fc72768843e6476add
actionlint-x86_64  rhysd/actionlint/releases/download/v1.7.12/actionlint_1.7.12_linux_amd64.tar.gz           8aca8db96f1b94770f1b0d72b6dddcb1ebb8123cb3712530b08cc387b349a3d8
actionlint-aarch64 rhysd/actionlint/releases/download/v1.7.12/actionlint_1.7.12_linux_arm64.tar.gz           325e971b6ba9bfa504672e29be93c24981eeb1c07576d730e9f7c8805afff0c6'
name=${1:-}
case $name in
    mdbook) version=0.5.2 ;;
    actionlint) version=1.7.12 ;;
    *) sed -n 4,5p "${BASH_SOURCE[0]}" >&2; exit 2 ;;
esac

fail() {
    echo "Error: $* Install $name $version yourself, and put it in PATH." >&2
    exit 1
}

from_makers() {
    local release sum file=$folder/$name/download.tar.gz
    read -r _ release sum < <(grep "^$name-$(uname -m) " <<<"$releases") && [[ $(uname -s) == Linux ]] \
        || fail "this script has no download for $(uname -sm)."
    mkdir -p "$folder/$name/bin"
    curl -fsSL -o "$file" "${ETCD_TOOL_DOWNLOADS:-https://github.com}/$release" || fail "$release could not be downloaded."
    [[ $(sha256sum <"$file") == "$sum "* ]] || { rm "$file"; fail "$release has the wrong checksum, so it was deleted."; }
    tar -xzf "$file" -C "$folder/$name/bin" "$name"
    rm "$file"
}

installed=$folder/$name/bin/$name
for program in "$installed" "$(command -v "$name" || true)"; do
    if [[ -x $program && $("$program" --version) == *"$version"* ]]; then
        echo "$program"
        exit
    fi
done
echo "Installing $name $version in $folder" >&2
rm -rf "${folder:?}/$name"
if ! { command -v micromamba >/dev/null && micromamba create --yes --quiet -p "$folder/$name" -c conda-forge "$name=$version" >&2; }; then
    from_makers
fi
echo "$installed"

#!/usr/bin/env bash
# Tutorials/scripts/install.sh: installs what a build needs: Debian packages, and a Swift toolchain if it is missing.
#
#     bash Tutorials/scripts/install.sh        does nothing if everything is installed
#     rm -r .toolchain                 removes the toolchain again
#
# The toolchain is the official one, and only this checkout uses it. Nothing in the download is executed before its signature
# has been checked:
#
#     download.swift.org   swift-6.3.1-RELEASE-debian12.tar.gz  ---- signed with this key? ----> .toolchain/usr/bin/swift
#     www.swift.org        release-key-swift-6.x.asc            ---- this fingerprint? ----'
#
# On systems that it does not know, and without root rights, it explains how to continue without a build.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
version=6.3.1 # The tests run with this version.
# The variables name a mirror, or the server of a test.
downloads=${SWIFT_DOWNLOADS:-https://download.swift.org}
key=${SWIFT_KEY:-https://www.swift.org/keys/release-key-swift-6.x.asc}
fingerprint=${SWIFT_FINGERPRINT:-52BB7E3DE28A71BE22EC05FFEF80A866B47A981F} # as on https://www.swift.org/keys/active

packages=(libuv1-dev libnghttp2-dev libssl-dev zlib1g-dev libcrypt-dev libyaml-dev libgraphviz-dev pkg-config)
packages+=(fonts-liberation) # archive.sh needs it.
packages+=(curl jq openssl fonts-dejavu-core) # The pages of the tutorial use them.
# For a new toolchain: programs that download and check it, and what it uses itself.
toolchain_packages=(ca-certificates gpg git g++ libcurl4-openssl-dev libncurses-dev libsqlite3-dev libxml2-dev)

# fail REASON: explains how to continue without a build.
fail() {
    cat >&2 <<END

Error: $*

On Linux, you can also use programs that were built on another machine:

    bash Tutorials/quickstart.sh --archive FILE

FILE is an archive such as etcd-v3.7.1-linux-amd64.tar.gz. In a class, your teacher has it. To make one, run quickstart.sh and
then \`bash Tutorials/project/archive.sh\` on a machine with Debian 12 where you may install packages.

On macOS and Windows, use a container: open this folder in VS Code and choose "Reopen in Container". GitHub Codespaces does the
same in a browser.
END
    exit 1
}

# Whether Package.swift accepts the installed toolchain. OpenStack also has a program `swift`, which prints another text.
has_swift() {
    local wanted found
    wanted=$(sed -n 's|^// swift-tools-version: ||p' Package.swift)
    found=$(swift --version 2>/dev/null | sed -nE 's/.*Swift version ([0-9.]+).*/\1/p')
    [[ -n $found ]] && printf '%s\n' "$wanted" "$found" | sort --version-sort --check=quiet
}

install_packages() {
    local package missing=() root=()
    for package in "$@"; do
        [[ $(dpkg-query -W -f='${Status}' "$package" 2>/dev/null) == 'install ok installed' ]] || missing+=("$package")
    done
    if ((${#missing[@]} == 0)); then return; fi
    if ((EUID != 0)); then
        command -v sudo >/dev/null || fail "these packages are missing, and only root can install them: ${missing[*]}"
        root=(sudo)
    fi
    echo "Installing the packages ${missing[*]}"
    "${root[@]}" apt-get update -qq && "${root[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null \
        || fail "the package manager could not install ${missing[*]}"
}

# Prints the address of the toolchain for this system.
toolchain() {
    local system machine
    # Systems that are based on Ubuntu name its release in a field of its own.
    system=$(. /etc/os-release && echo "${UBUNTU_CODENAME:-${VERSION_CODENAME:-}}") || true
    case $system in
        bookworm) system=debian12 ;;
        jammy) system=ubuntu22.04 ;;
        noble) system=ubuntu24.04 ;;
        *) fail 'there is no Swift toolchain. This script can install one on Debian 12, Ubuntu 22.04 and Ubuntu 24.04.' ;;
    esac
    case $(uname -m) in
        x86_64) machine= ;;
        aarch64) machine=-aarch64 ;;
        *) fail "there is no Swift toolchain for $(uname -m)." ;;
    esac
    local release=swift-$version-RELEASE
    echo "$downloads/swift-$version-release/${system/./}$machine/$release/$release-$system$machine.tar.gz"
}

# install_toolchain URL: downloads, checks and unpacks a toolchain. The next call continues an interrupted download.
install_toolchain() {
    local work=.toolchain/download file=.toolchain/download/${1##*/} size gpg status
    mkdir -p "$work"
    size=$(curl -fsSIL "$1" | sed -nE 's/^content-length: *([0-9]+).*/\1/Ip' | tail -n 1) || fail "there is no answer from $1"
    echo "Downloading Swift $version ($((size / 1000000)) MB) from $1"
    echo "It will need about 3 GB in $PWD/.toolchain. To remove it, delete this folder."
    curl -fL --progress-bar --continue-at - -o "$file" "$1" \
        || fail 'the download was interrupted. Run the same command again to continue it.'
    curl -fsSL -o "$work/signature" "$1.sig" || fail "there is no signature at $1.sig"
    curl -fsSL --compressed -o "$work/key" "$key" || fail "there is no key at $key"

    # gpg accepts each key that it knows, so it gets a folder of its own, and the fingerprint is compared. When a key expires,
    # its signatures remain valid. When it is revoked, they do not.
    rm -rf "$work/gpg"
    mkdir -m 700 "$work/gpg"
    gpg=(gpg --homedir "$work/gpg" --batch --no-autostart --quiet)
    "${gpg[@]}" --import "$work/key" 2>"$work/reason" || fail "$key contains no key"
    status=$("${gpg[@]}" --status-fd 1 --verify "$work/signature" "$file" 2>"$work/reason") || true
    if [[ ! $status =~ VALIDSIG[^$'\n']*" $fingerprint" || $status == *REVKEYSIG* ]]; then
        cat "$work/reason" >&2
        rm -r "$work"
        fail "the signature of the toolchain is wrong. The download was deleted, and nothing in it was executed."
    fi

    echo 'The signature is correct. Unpacking it ...'
    mkdir -p "$work/unpacked"
    tar -xzf "$file" --strip-components=1 -C "$work/unpacked"
    rm -rf .toolchain/usr
    mv "$work/unpacked/usr" .toolchain/usr
    rm -r "$work"
    has_swift || fail "the new toolchain does not work: $(swift --version 2>&1)"
}

PATH=$PWD/.toolchain/usr/bin:$PATH
[[ $(uname -s) == Linux ]] || fail "this is $(uname -s), and the programs need Linux."
if ! has_swift; then
    url=$(toolchain) || exit 1
    install_packages "${packages[@]}" "${toolchain_packages[@]}"
    install_toolchain "$url"
elif command -v dpkg-query >/dev/null; then
    install_packages "${packages[@]}"
else
    echo 'This is not Debian, so the libraries that Tutorials/project/building.md lists must be installed already.'
fi
echo 'Everything is installed.'

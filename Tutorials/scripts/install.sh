#!/usr/bin/env bash
# Tutorials/scripts/install.sh: installs any missing build dependencies: system packages and a Swift toolchain.
#
#     bash Tutorials/scripts/install.sh        does nothing if everything is installed
#     rm -r .toolchain                         uninstalls the toolchain
#
# The script downloads the official toolchain and installs it for this checkout only. Nothing in the download is executed until its
# signature has been verified:
#
#     download.swift.org   swift-6.3.1-RELEASE-debian12.tar.gz  ---- signed with this key? ----> .toolchain/usr/bin/swift
#     www.swift.org        release-key-swift-6.x.asc            ---- this fingerprint? ----'
#
# Installing packages requires apt and either root or sudo. Without those, the script lists what's missing before anything is compiled.
# On macOS, the packages come from Homebrew and Swift comes with Xcode. That path has to work in bash 3.2.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
source Tutorials/scripts/macos.sh
version=6.3.1 # The tests run with this version.
# Set these environment variables to download from a mirror or a test server.
downloads=${SWIFT_DOWNLOADS:-https://download.swift.org}
key=${SWIFT_KEY:-https://www.swift.org/keys/release-key-swift-6.x.asc}
fingerprint=${SWIFT_FINGERPRINT:-52BB7E3DE28A71BE22EC05FFEF80A866B47A981F} # as on https://www.swift.org/keys/active

# Dependencies of the build and the tutorials. Each row has a command or pkg-config library, its apt package and its dnf package.
requirements='pkg-config  pkg-config       pkgconf-pkg-config
libuv       libuv1-dev       libuv-devel
libnghttp2  libnghttp2-dev   libnghttp2-devel
libssl      libssl-dev       openssl-devel
zlib        zlib1g-dev       zlib-devel
libxcrypt   libcrypt-dev     libxcrypt-devel
yaml-0.1    libyaml-dev      libyaml-devel
libgvc      libgraphviz-dev  graphviz-devel
dot         graphviz         graphviz
curl        curl             curl
jq          jq               jq
openssl     openssl          openssl
python3     python3          python3'
# The same for macOS, which already has zlib and curl, plus the tools that macos.sh puts on PATH.
homebrew_packages=(pkgconf libuv libnghttp2 openssl@3 libxcrypt libyaml graphviz jq python3 bash coreutils gnu-sed grep)
fonts=(fonts-liberation fonts-dejavu-core)
# Packages needed to download and verify a toolchain, plus the toolchain's own dependencies.
toolchain_packages=(ca-certificates gpg git g++ binutils-gold libcurl4-openssl-dev libncurses-dev libsqlite3-dev libxml2-dev)

# fail REASON: prints the error, explains how to continue without building here, and exits.
fail() {
    cat >&2 <<END

Error: $*

On Linux, you can also use binaries built on another machine:

    bash Tutorials/quickstart.sh --archive FILE

FILE is an archive such as etcd-swift-v0.1.0-linux-amd64.tar.gz. In a class, ask your teacher for it. To build one yourself, see
Tutorials/reference/setup.md.

On macOS and Windows, use a container: open this directory in VS Code and choose "Reopen in Container". GitHub Codespaces
gives you the same environment in a browser.
END
    exit 1
}

# Whether the installed toolchain is new enough for Package.swift. Matching "Swift version" rules out OpenStack's `swift` command.
has_swift() {
    local wanted found
    wanted=$(sed -n 's|^// swift-tools-version: ||p' Package.swift)
    found=$(swift --version 2>/dev/null | sed -nE 's/.*Swift version ([0-9.]+).*/\1/p')
    [[ -n $found ]] && printf '%s\n' "$wanted" "$found" | sort --version-sort --check=quiet
}

# A toolchain can report its version and still lack the libraries or the linker that a build needs.
can_build() {
    mkdir -p .build
    swift build --version >/dev/null && swiftc - -o .build/link-check <<<'import Glibc'
}

# Prints the rows of `requirements` that this machine lacks.
missing_requirements() {
    local name apt dnf
    while read -r name apt dnf; do
        if [[ $apt == *-dev ]]; then pkg-config --exists "$name"; else command -v "$name"; fi &>/dev/null || echo "$name $apt $dnf"
    done <<<"$requirements"
}

# missing COLUMN: prints one column of those rows on a single line.
missing() { missing_requirements | cut -d' ' -f"$1" | paste -sd' '; }

# Installs packages if this machine has apt and we can become root. The caller checks whether anything is still missing.
try_to_install() {
    local package wanted=() root=()
    if ((EUID != 0)); then root=(sudo DEBIAN_FRONTEND=noninteractive); fi
    hash apt-get "${root[@]:0:1}" 2>/dev/null || return 0
    for package in "$@"; do
        [[ $(dpkg-query -W -f='${Status}' "$package" 2>/dev/null) == 'install ok installed' ]] || wanted+=("$package")
    done
    if ((${#wanted[@]} == 0)); then return; fi
    echo "Installing packages: ${wanted[*]}"
    # One unreachable repository makes the update fail, but rarely matters for our packages.
    "${root[@]}" sh -c 'apt-get update -qq; apt-get install -y -qq --no-install-recommends "$@"' - "${wanted[@]}" >/dev/null || true
}

# Prints the toolchain's URL for this system.
toolchain() {
    local system machine
    # Ubuntu derivatives have their own codenames, and put the Ubuntu release they're based on in UBUNTU_CODENAME.
    system=$(. /etc/os-release && echo "${UBUNTU_CODENAME:-${VERSION_CODENAME:-}}") || true
    case $system in
        bookworm | trixie) system=debian12 ;; # Debian 12's toolchain also runs on 13.
        jammy) system=ubuntu22.04 ;;
        noble) system=ubuntu24.04 ;;
        *) fail "no working Swift $version was found, and this script can't install it on this distribution.
Install it with swiftly (https://www.swift.org/install/linux), then run this command again." ;;
    esac
    case $(uname -m) in
        x86_64) machine= ;;
        aarch64) machine=-aarch64 ;;
        *) fail "there is no Swift toolchain for $(uname -m)." ;;
    esac
    local release=swift-$version-RELEASE
    echo "$downloads/swift-$version-release/${system/./}$machine/$release/$release-$system$machine.tar.gz"
}

# install_toolchain URL: downloads, verifies and unpacks a toolchain. If the download is interrupted, the next call resumes it.
install_toolchain() {
    local work=.toolchain/download file=.toolchain/download/${1##*/} size gpg status
    mkdir -p "$work"
    size=$(curl -fsSIL "$1" | sed -nE 's/^content-length: *([0-9]+).*/\1/Ip' | tail -n 1) || fail "couldn't fetch $1"
    echo "Downloading Swift $version ($((size / 1000000)) MB) from $1"
    echo "It will need about 3 GB in $PWD/.toolchain. To remove it, delete that directory."
    curl -fL --progress-bar --continue-at - -o "$file" "$1" \
        || fail 'the download was interrupted. Run the same command again to resume it.'
    curl -fsSL -o "$work/signature" "$1.sig" || fail "couldn't download the signature from $1.sig"
    curl -fsSL --compressed -o "$work/key" "$key" || fail "couldn't download the signing key from $key"

    # gpg accepts a signature from any key in its keyring, so we give it a fresh home directory and check the fingerprint ourselves.
    # We accept signatures from an expired key, but not from a revoked one.
    rm -rf "$work/gpg"
    mkdir -m 700 "$work/gpg"
    gpg=(gpg --homedir "$work/gpg" --batch --no-autostart --quiet)
    "${gpg[@]}" --import "$work/key" 2>"$work/reason" || fail "$key doesn't contain a valid signing key."
    status=$("${gpg[@]}" --status-fd 1 --verify "$work/signature" "$file" 2>"$work/reason") || true
    if [[ ! $status =~ VALIDSIG[^$'\n']*" $fingerprint" || $status == *REVKEYSIG* ]]; then
        cat "$work/reason" >&2
        rm -r "$work"
        fail "the toolchain failed signature verification. The download was deleted, and nothing in it was executed."
    fi

    echo 'Signature verified. Unpacking the toolchain ...'
    mkdir -p "$work/unpacked"
    tar -xzf "$file" --strip-components=1 -C "$work/unpacked"
    rm -rf .toolchain/usr
    mv "$work/unpacked/usr" .toolchain/usr
    rm -r "$work"
}

install_on_macos() {
    local package release wanted=()
    echo "This project has never been run on macOS. If it fails, use the container (Tutorials/reference/setup.md)."
    release=$(sw_vers -productVersion)
    ((${release%%.*} >= 26)) || fail "a native build needs macOS 26 or later, but this is $release."
    [[ -n ${homebrew-} ]] || fail "a native build needs Homebrew (https://brew.sh) for these packages: ${homebrew_packages[*]}"

    for package in "${homebrew_packages[@]}"; do [[ -d $homebrew/$package ]] || wanted+=("$package"); done
    if ((${#wanted[@]} > 0)); then
        echo "Installing packages: ${wanted[*]}"
        brew install "${wanted[@]}" || fail "Homebrew couldn't install the packages, for the reason above."
    fi
    [[ -z $(missing 1) ]] || fail "these dependencies are still missing: $(missing 1). \`brew doctor\` may explain why."
    has_swift || fail "Swift ${version%.*} or later wasn't found. Install or update Xcode, then run this command again."
}

# Some tools drop the executable bit when they unpack a source ZIP, and our scripts run each other.
if [[ -e Tutorials/scripts/programs.sh && ! -x Tutorials/scripts/programs.sh ]]; then
    # A copy may lack the hidden directory, which isn't an error.
    { grep -rlIs --null --exclude='*.md' '^#!/' .github Tests Tutorials Visualizer || true; } | xargs -0 chmod +x
fi

if is_macos; then
    install_on_macos
    echo 'Everything is installed.'
    exit
fi
[[ $(uname -s) == Linux ]] || fail "this is $(uname -s), but the build needs Linux or macOS."
PATH=$PWD/.toolchain/usr/bin:$PATH

try_to_install $(missing 2) "${fonts[@]}"
[[ -z $(missing 1) ]] || fail "these dependencies are missing: $(missing 1). Install them, then run this command again:

    sudo apt-get install $(missing 2)     # Debian, Ubuntu
    sudo dnf install $(missing 3)     # Fedora"

# Newer releases of Debian and Ubuntu package the layout engine that our diagrams use separately.
has_neato() { dot -Kneato <<<'graph {}' &>/dev/null; }
has_neato || try_to_install libgvplugin-neato-layout8
has_neato || fail "Graphviz's neato layout plugin is missing. On Debian and Ubuntu: sudo apt-get install 'libgvplugin-neato-layout*'"

if ! { has_swift && can_build; } 2>/dev/null; then
    try_to_install "${toolchain_packages[@]}"
    if ! has_swift; then
        url=$(toolchain) || exit 1
        hash gpg g++ 2>/dev/null || fail "Swift needs more packages: sudo apt-get install ${toolchain_packages[*]}"
        install_toolchain "$url"
    fi
    can_build || fail "this Swift toolchain can't build a program, for the reason above. On Debian and Ubuntu, it needs:

    sudo apt-get install ${toolchain_packages[*]}

If you have those, it may have been built for another distribution. swiftly (https://www.swift.org/install/linux) installs a
matching toolchain and lists the packages it needs."
fi
echo 'Everything is installed.'

#!/usr/bin/env bash
# Tutorials/scripts/build.sh: runs `swift build` with the same arguments. Our scripts and labs build this way.
#
# SwiftPM has two build systems. Swift 6.3 uses the native one, and has a preview of Swift Build, which is the default
# from 6.4 on. Whichever one runs, the binaries end up in .build/debug or .build/release.
#
# ENVIRONMENT  USE_SWIFT_BUILD=1   use Swift 6.3's preview of Swift Build (Tutorials/project/building.md)
set -euo pipefail

# Swift Build occasionally crashes in libdispatch, whatever it's building (swiftlang/swift#87033). The exit status is then 139,
# for a segmentation fault, and a second run carries on where the first one stopped.
build() {
    local status=0
    swift build "$@" || status=$?
    if [[ $status == 139 ]]; then
        echo 'The Swift package manager crashed. Trying once more.' >&2
        swift build "$@"
    else
        return "$status"
    fi
}

if [[ ${USE_SWIFT_BUILD:-} != 1 ]]; then
    # In a debug build, the compiler repeats this harmless remark for every module.
    build "$@" 2>&1 | { grep --line-buffered -v '^remark: Incremental compilation has been disabled' || true; }
    exit
fi

build --build-system swiftbuild "$@"

# The preview puts the binaries in a directory such as .build/out/Products/Debug-linux, and doesn't link to it as 6.4 does.
products=$(build --build-system swiftbuild "$@" --show-bin-path)
scratch=${products%/out/Products/*}
case ${products##*/} in
    Debug*) link=$scratch/debug ;;
    *) link=$scratch/release ;;
esac
ln -sfn "${products#"$scratch"/}" "$link"

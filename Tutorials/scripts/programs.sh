#!/bin/sh
# Tutorials/scripts/programs.sh: prints the directory that contains our binaries. Tutorials, labs and tests all use it.
#
#     Tutorials/scripts/programs.sh                the first of these directories that contains etcd:
#                                                      bin                   in an unpacked archive
#                                                      .build/debug          the debug build: swift build
#                                                      .build/release        the release build: swift build -c release
#                                                      .build/archived/bin   from quickstart.sh --archive
#     Tutorials/scripts/programs.sh --optimized    .build/release; fails unless it contains a release build
#
# If nothing has been built yet, the first form prints the directory that `swift build` writes to.
#
# ENVIRONMENT  ETCD_PROGRAMS=DIR   use this directory instead
top=$(CDPATH='' cd "${0%programs.sh}../.." && pwd)

first_with_a_server() {
    for candidate in bin .build/debug .build/release .build/archived/bin; do
        if [ -x "$top/$candidate/etcd" ]; then echo "$top/$candidate" && return; fi
    done
    echo "$top/.build/debug"
}

refuse() {
    echo "$1 For benchmarks and deployment, run \`swift build -c release\` and use the binaries in .build/release." >&2
    exit 1
}

if [ "${1:-}" = --optimized ]; then
    folder=${ETCD_PROGRAMS:-$top/.build/release}
    [ -x "$folder/etcd" ] || refuse "There is no etcd binary in $folder."
    # Only a debug build suggests this command.
    case $("$folder/etcd" --version) in *'swift build -c release'*) refuse "The server in $folder was built without the optimizer." ;; esac
else
    folder=${ETCD_PROGRAMS:-$(first_with_a_server)}
fi
case $folder in
    /*) echo "$folder" ;;
    *) echo "$PWD/$folder" ;;
esac

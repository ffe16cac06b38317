#!/usr/bin/env bash
# Tests/Processes/Platforms/arm64.sh: cross-builds for Linux on arm64, then runs the quickstart and crash tests under QEMU.
#
#     bash Tests/Processes/Platforms/arm64.sh [PYTEST ARGUMENT...]     arguments replace the default selection of tests
#
# Run it on Debian, after `bash Tests/install.sh` and `sudo apt-get install qemu-user`. It installs nothing itself, and
# keeps its downloads and binaries in .build/arm64. Delete that directory after changing the toolchain or the package list.
#
# This check is optional and must not gate CI: the arm64 Swift runtime comes from Debian unstable, which can change any day.
# It can't find memory ordering bugs, because QEMU inherits the stronger ordering of an x86 host. It also skips EtcdClient
# and the Swift tests, which import Foundation. Debian's Foundation only works with Debian's own compiler.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
export LC_ALL=C.UTF-8 PATH=$PWD/.toolchain/usr/bin:$PATH
work=$PWD/.build/arm64 triple=aarch64-unknown-linux-gnu gcc=15
sysroot=$work/sysroot
libraries=$sysroot/usr/lib/aarch64-linux-gnu runtime=$sysroot/usr/lib/swift_static
products=(etcd etcdctl etcdutl playground visualizer examiner whole-server)
qemu=(qemu-aarch64 -cpu neoverse-n1 -L "$sysroot" -E "GVBINDIR=$libraries/graphviz")
flags=(-sdk "$sysroot" -resource-dir "$runtime" -use-ld=lld -Xclang-linker "--gcc-install-dir=$sysroot/usr/lib/gcc/aarch64-linux-gnu/$gcc")

begin() { printf '\n== arm64: %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }

for tool in swiftc qemu-aarch64 .venv/bin/pytest; do
    command -v $tool >/dev/null || { echo "$tool is missing. Run \`bash Tests/install.sh\` and install qemu-user." >&2; exit 1; }
done

if [[ ! -d $sysroot ]]; then
    begin 'download the sysroot'
    ETCD_DEBIAN_ARCH=arm64 bash Tests/debian.sh "$sysroot" sid libswiftlang swiftlang-dev "libstdc++-$gcc-dev" \
        libssl-dev zlib1g-dev libyaml-dev libcrypt-dev libuv1-dev libnghttp2-dev libgraphviz-dev graphviz libgvplugin-neato-layout8
fi

if [[ ! -e $sysroot/prepared ]]; then
    begin 'prepare the sysroot'
    # The packages were only unpacked, so /lib and Graphviz's plugin index don't exist yet.
    ln -sfn usr/lib "$sysroot/lib"
    "${qemu[@]}" "$sysroot/usr/bin/dot" -c

    # Combine Debian's Swift runtime with our compiler's built-in C headers.
    rm -rf "$runtime" "$work/modules"
    cp -al "$sysroot/usr/libexec/swift/lib/swift_static" "$runtime"
    ln -sfn "$(swiftc -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')/clang" "$runtime/clang"

    # A binary Swift module only loads in the compiler that wrote it. Importing the standard library makes our compiler
    # rebuild it from the textual interfaces, and we install the results in their place.
    rm "$runtime"/linux/*.swiftmodule/*.swiftmodule
    swiftc -target $triple "${flags[@]}" -static-stdlib -module-cache-path "$work/modules" -o "$work/modules/empty" - \
        <<<'import Glibc; import Synchronization'
    for module in "$work"/modules/*.swiftmodule; do
        name=${module##*/}
        directory=$runtime/linux/${name%-*}.swiftmodule
        cp "$module" "$directory/$triple.swiftmodule"
        rm "$directory"/*.swiftinterface
    done
    touch "$sysroot/prepared"
fi

begin build
export PKG_CONFIG_SYSROOT_DIR=${sysroot// /\\ } # SwiftPM splits pkg-config flags at unescaped spaces.
options=(--scratch-path "$work/build" --triple $triple --sdk "$sysroot" --static-swift-stdlib --pkg-config-path "$libraries/pkgconfig")
for flag in "${flags[@]}"; do options+=(-Xswiftc "$flag"); done
binaries=$work/debug # The tests recognize a debug build by this name.
mkdir -p "$binaries"
for product in "${products[@]}"; do
    ETCD_TEST_PROGRAMS=1 bash Tutorials/scripts/build.sh "${options[@]}" --product "$product"

    # A wrapper script starts each binary in QEMU, so we don't have to register QEMU with the kernel (binfmt_misc).
    # Both go in one directory, because `playground` looks for `etcd` next to its own binary.
    command=("${qemu[@]}")
    # Without this variable, whole-server would set it and re-execute itself, bypassing the wrapper.
    if [[ $product == whole-server ]]; then command+=(-E SWIFT_DETERMINISTIC_HASHING=1); fi
    ln -f "$work/build/debug/$product" "$binaries/$product.arm64"
    printf '#!/bin/sh\nexec %s -0 "$0" %s "$@"\n' "${command[*]@Q}" "${binaries@Q}/$product.arm64" >"$binaries/$product"
    chmod +x "$binaries/$product"
done
"$binaries/etcd" --version

begin quickstart
export ETCD_PROGRAMS=$binaries
bash Tutorials/quickstart.sh

begin test
(($# > 0)) || set -- -m 'essential or debug_build' Tests/Processes/{Storage,Cluster,WholeServer}
ETCD_TEST_SLOWER=${ETCD_TEST_SLOWER:-5} .venv/bin/pytest -v -ra --durations=10 "$@"
begin passed

#!/usr/bin/env bash
# Tutorials/deploy/archive.sh: packages the binaries and their shared libraries for machines that can't build them.
#
#     bash Tutorials/deploy/archive.sh            writes .build/archive/etcd-swift-vVERSION-linux-ARCH.tar.gz
#     bash Tutorials/deploy/archive.sh --class    writes etcd-swift-class-v..., without the book's answers or the challenges' hints
#
# You need a Git clone on Debian or Ubuntu. The script brings the release build up to date, and stamps its copies of the binaries
# with the commit. The checksums go in SHA256SUMS. An archive can be unpacked anywhere:
#
#     etcd-swift-v0.1.0-linux-amd64/
#       START-HERE.html         opens the rendered book in book/, which works without a network
#       bin/etcd, ...           wrapper scripts that start the binaries
#       lib/                    the binaries and all their shared libraries
#       lib/loader/             symlinks to the dynamic loader, one named after each binary
#       lib/graphviz/, fonts/   the Graphviz plugins and fonts that the visualizer loads
#       share/                  completion for bash, zsh and fish: `cp -r share /usr/local/`
#       etcd.service            a systemd unit file
#       THIRD-PARTY.txt         the version, source and license of everything in lib/ that isn't ours
#       Tutorials/              the book's Markdown, and the labs without their solutions. The labs use the binaries in bin/
#
# WHY SCRIPTS? A binary hardcodes the path to the dynamic loader, which is part of the system's C library. On older distributions,
# that library is too old for our binaries, so the archive ships its own. Each wrapper needs only a shell, and runs the bundled
# loader with the binary as its argument. Linux names a process after the file that was executed, so the wrapper runs the loader
# through a symlink named after the binary. Otherwise, `pidof etcd` wouldn't find the server.
#
# ENVIRONMENT  ETCD_PROGRAMS=DIR   package the release binaries in another directory. Their commit is unknown, so they won't report one
set -euo pipefail
cd -P "$(dirname "${BASH_SOURCE[0]}")/../.."
PATH=$PWD/.toolchain/usr/bin:$PATH
case $* in
    '') edition=etcd-swift handout=(--self-study) ;;
    --class) edition=etcd-swift-class handout=() ;;
    *) echo 'Usage: archive.sh [--class]' >&2; exit 2 ;;
esac

fail() {
    echo "Error: $*" >&2
    exit 1
}

# In a container, the checkout often belongs to another user. We're already running its code, so Git can trust it too.
git() { command git -c safe.directory="$PWD" "$@"; }

commit=
if [[ $(realpath -m "${ETCD_PROGRAMS:-.build/release}") == "$(realpath -m .build/release)" ]]; then
    [[ -e .git ]] || fail 'this is not a Git clone. The archive needs Git to name its commit and to keep your own files out.'
    commit=$(git rev-parse --short=12 HEAD)
    [[ -z $(git status --porcelain -- Package.swift Sources Visualizer) ]] || commit+=-dirty
    # Binaries left over from an older commit must not claim this one.
    bash Tutorials/scripts/build.sh -c release >&2
fi
programs=$(Tutorials/scripts/programs.sh --optimized)
machine=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
name=$edition-$(bash .github/release.sh tag)-linux-$machine
folder=.build/archive/$name
# Remove older versions too, because a Dockerfile would unpack all of them.
rm -rf .build/archive/"$edition"-v*
Tutorials/labs/labs handout "${handout[@]}" "$folder" >/dev/null
mkdir -p "$folder/bin" "$folder/lib/graphviz" "$folder/lib/fonts" "$folder/lib/loader"

# bundle DIRECTORY FILE...: copies third-party files into the archive, and remembers them for THIRD-PARTY.txt.
bundled=()
bundle() {
    cp -Lu "${@:2}" "$folder/$1/"
    bundled+=("${@:2}")
}

# bundle_libraries FILE...: bundles the shared libraries that these files load.
bundle_libraries() {
    local libraries
    mapfile -t libraries < <(ldd "$@" 2>/dev/null | sed -nE 's|^[^/]*(/.*) \(0x.*|\1|p' | sort -u)
    bundle lib "${libraries[@]}"
}

# stamp BINARY: writes the commit over the spaces that ProjectVersion.swift reserves for it, which keeps the file's layout intact.
stamp() {
    LC_ALL=C sed -i -E "s/(etcd-swift-commit:) {${#commit}}/\1$commit/g" "$1"
    [[ $("$1" --version) == *"$commit"* ]] || fail "$1 doesn't report its commit. Check the placeholder in ProjectVersion.swift."
}

for program in etcd etcdctl etcdutl playground visualizer examiner; do
    # Symbols take up more than half of the file, and only debuggers need them.
    strip -o "$folder/lib/$program.elf" "$programs/$program"
    stamp "$folder/lib/$program.elf"
    bundle_libraries "$programs/$program"
    cat >"$folder/bin/$program" <<'SCRIPT'
#!/bin/sh
# Runs the binary with the libraries bundled in this archive.
self=$0
while [ -L "$self" ]; do
    target=$(readlink "$self")
    case $target in /*) self=$target ;; *) self=${self%/*}/$target ;; esac
done
case $self in */*) ;; *) self=$(command -v "$self") ;; esac
lib=$(cd -P "${self%/*}/../lib" && pwd)
export GVBINDIR="$lib/graphviz" FONTCONFIG_FILE="$lib/fonts/fonts.conf"
exec "$lib/loader/${self##*/}" --library-path "$lib" --argv0 "$0" "$lib/${self##*/}.elf" "$@"
SCRIPT
    chmod +x "$folder/bin/$program"
    ln -s ../"$(basename "$folder"/lib/ld-linux*)" "$folder/lib/loader/$program"
    # When one binary starts another, it looks in the loader's directory, so link the wrapper there too.
    ln -s "../bin/$program" "$folder/lib/$program"
done

# complete SHELL FILE: writes the etcdctl and etcdutl completion scripts to share/FILE, replacing TOOL with each tool's name.
complete() {
    mkdir -p "$folder/share/${2%/*}"
    for tool in etcdctl etcdutl; do "$programs/$tool" completion "$1" >"$folder/share/${2/TOOL/$tool}"; done
}
complete bash bash-completion/completions/TOOL
complete zsh zsh/site-functions/_TOOL
complete fish fish/vendor_completions.d/TOOL.fish

# Graphviz loads its plugins at runtime, and they load fonts, so ldd finds neither.
# Its config file has a block for each plugin, which starts with the plugin's file name. Both names vary between versions.
plugins=$(pkg-config --variable=libdir libgvc)/graphviz
for config in "$plugins"/config[0-9]*; do
    awk '/^libgvplugin/ { kept = /_(core|neato_layout|pango)\./ } kept' "$config" >"$folder/lib/graphviz/${config##*/}"
done
for plugin in $(grep -oh '^libgvplugin[^ ]*' "$folder"/lib/graphviz/config*); do bundle lib/graphviz "$plugins/$plugin"; done
bundle_libraries "$folder"/lib/graphviz/*.so.*
bundle lib/fonts /usr/share/fonts/truetype/liberation/LiberationSans-{Regular,Bold}.ttf
cat >"$folder/lib/fonts/fonts.conf" <<'FONTS'
<?xml version="1.0"?>
<!DOCTYPE fontconfig SYSTEM "fonts.dtd">
<fontconfig>
  <dir prefix="relative">.</dir>
  <!-- Each user needs a cache they can write to. The second one is for a container user without a home directory. -->
  <cachedir prefix="xdg">etcd-fonts</cachedir>
  <cachedir>/tmp/etcd-fonts</cachedir>
</fontconfig>
FONTS

Tutorials/deploy/licenses.py "${bundled[@]}" >"$folder/THIRD-PARTY.txt"
cat >>"$folder/THIRD-PARTY.txt" <<'NOTICE'

================================================================================
The rendered book
================================================================================

The pages in book/ use the templates, styles and scripts of mdBook, which is
under the Mozilla Public License 2.0. Its source and the license are at
https://github.com/rust-lang/mdBook. The libraries and icons that come with it
name their licenses in comments, and the fonts' licenses are in book/fonts.
NOTICE
cp LICENSE Tutorials/deploy/{etcd.service,alerts.yml,dashboard.json} "$folder/"
tar -C .build/archive -czf ".build/archive/$name.tar.gz" "$name"
(cd .build/archive && sha256sum etcd-swift-*.tar.gz >SHA256SUMS)
echo ".build/archive/$name.tar.gz"

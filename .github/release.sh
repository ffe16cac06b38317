#!/usr/bin/env bash
# .github/release.sh: the release steps that .github/workflows/release.yml runs.
#
#     release.sh tag                 prints the tag for the version in ProjectVersion.swift
#     release.sh check [TAG]         fails unless that version matches the changelog and TAG
#     release.sh package DIR         puts this architecture's two archives and its image in DIR
#     release.sh assemble DIR        adds the checksums and release notes, and combines the images of all architectures in DIR
#     release.sh publish DIR IMAGE   pushes the combined image as IMAGE:TAG and IMAGE:latest, and creates or updates the GitHub release
#
# Only the last step changes anything outside this machine, so a dry run simply stops before it. To add another architecture to a
# release, put its files next to the others and repeat the last two steps.
#
# IMAGE is a destination in buildah's syntax, such as docker://ghcr.io/OWNER/REPOSITORY.
#
# ENVIRONMENT  GH_TOKEN, GITHUB_ACTOR   credentials for GitHub and its container registry
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
changelog=$top/Tutorials/project/changes.md
tag=v$(sed -n 's/.* let number = "\(.*\)"/\1/p' "$top/Sources/Base/ProjectVersion/ProjectVersion.swift")
combined=localhost/etcd-swift-release

fail() {
    echo "Error: $*" >&2
    exit 1
}

check() {
    local newest
    newest=$(awk '/^## / { print $2; exit }' "$changelog")
    [[ v$newest == "$tag" ]] || fail "ProjectVersion.swift says ${tag#v}, but the newest version in changes.md is $newest. Make them agree."
    [[ ${1:-$tag} == "$tag" ]] || fail "the tag is $1, but ProjectVersion.swift and changes.md say $newest. Update them, and move the tag."
}

package() {
    mkdir -p "$1"
    bash "$top/Tutorials/deploy/archive.sh"
    bash "$top/Tutorials/deploy/archive.sh" --class
    cp "$top"/.build/archive/etcd-swift-*.tar.gz "$1"

    # The workflow runs this step in a container, where buildah can't count on overlay mounts or a container runtime.
    export STORAGE_DRIVER=vfs BUILDAH_ISOLATION=chroot
    buildah build --layers=false -f "$top/Tutorials/deploy/Dockerfile" -t etcd-swift "$top/.build/archive"
    buildah push etcd-swift "oci:$1/image-$(dpkg --print-architecture)"
}

assemble() {
    local image
    cd "$1"
    sha256sum etcd-swift-*.tar.gz >SHA256SUMS
    # The changelog's links are relative to its own directory, so they wouldn't work on the release's page.
    awk '/^## / { part++; next } part == 1' "$changelog" | sed -zE 's/\[([^]]*)\]\([^):]*\)/\1/g' >notes.md

    buildah manifest rm "$combined" &>/dev/null || true
    buildah manifest create "$combined"
    for image in "$PWD"/image-*; do buildah manifest add "$combined" "oci:$image"; done
}

publish() {
    local name image=$2 files=("$1"/etcd-swift-*.tar.gz "$1/SHA256SUMS")
    if [[ $image == docker://* ]]; then
        # Image names must be lowercase, but a GitHub repository's name can contain capital letters.
        image=${image,,}
        buildah login --username "$GITHUB_ACTOR" --password-stdin "$(cut -d/ -f3 <<<"$image")" <<<"$GH_TOKEN"
    fi
    for name in "$tag" latest; do buildah manifest push --all "$combined" "$image:$name"; done

    if gh release view "$tag" &>/dev/null; then
        gh release upload "$tag" --clobber "${files[@]}"
    else
        gh release create "$tag" --verify-tag --title "$tag" --notes-file "$1/notes.md" "${files[@]}"
    fi
}

case $#${1:-} in
    1tag) echo "$tag" ;;
    [12]check | 2package | 2assemble | 3publish) "$@" ;;
    *) sed -n 4,8p "${BASH_SOURCE[0]}" >&2; exit 2 ;;
esac

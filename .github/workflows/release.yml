# Publishes a tag's archives and image. Starting it by hand is a dry run, which does everything except publish.
# Tutorials/project/publishing.md explains both.
#
#     version --+--> tests --+--> publish --+--> add-arm64
#               +--> amd64 --'              |
#               '--> arm64 -----------------'
#
# arm64 has never run on real hardware, so the release doesn't wait for it. Its files are added afterward if they pass their tests.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
env:
  IMAGE: docker://ghcr.io/${{ github.repository }}
jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - run: bash .github/release.sh check "$TAG"
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}

  tests:
    needs: version
    uses: ./.github/workflows/tests.yml
    with:
      prerelease: true

  amd64:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git zstd
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh all release
      - run: bash .github/release.sh package release
      - uses: actions/upload-artifact@v7
        with:
          name: package-amd64
          path: release
          if-no-files-found: error

  publish:
    needs: [tests, amd64]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          name: package-amd64
          path: release
      - run: bash .github/release.sh assemble release
      - if: github.event_name == 'push'
        run: bash .github/release.sh publish release "$IMAGE"
        env:
          GH_TOKEN: ${{ github.token }}

  arm64:
    needs: version
    continue-on-error: true
    outputs:
      artifact: ${{ steps.upload.outputs.artifact-id }}
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git zstd
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh all release
      - run: bash .github/release.sh package release
      - id: upload
        uses: actions/upload-artifact@v7
        with:
          name: package-arm64
          path: release
          if-no-files-found: error

  add-arm64:
    needs: [publish, arm64]
    if: needs.arm64.outputs.artifact
    continue-on-error: true
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          pattern: package-*
          merge-multiple: true
          path: release
      - run: bash .github/release.sh assemble release
      - if: github.event_name == 'push'
        run: bash .github/release.sh publish release "$IMAGE"
        env:
          GH_TOKEN: ${{ github.token }}

# Tests the other systems. These jobs have not run yet, so their failures don't fail the workflow or hold up a release.
name: platforms
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  # The runner's Xcode must have Swift 6.3.
  macos:
    runs-on: macos-26
    continue-on-error: true
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - run: bash Tutorials/quickstart.sh
      - run: bash Tests/run.sh
      # The pure layers don't need Homebrew, so they should work even if the steps above don't.
      - if: failure()
        run: ETCD_PURE_LAYERS=1 swift test

  arm64:
    runs-on: ubuntu-24.04-arm
    continue-on-error: true
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git zstd
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh

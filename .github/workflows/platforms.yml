# Tests the other systems and the newest Swift. These jobs have not run yet, so their failures don't fail the workflow or hold up a release.
name: platforms
on:
  push:
    branches: [main]
  pull_request:
  # A new toolchain can break us without any change of ours.
  schedule:
    - cron: "43 2 * * 1"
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

  # The image's `latest` tag is the newest released toolchain, and install.sh keeps any that is new enough.
  newest-swift:
    runs-on: ubuntu-24.04
    continue-on-error: true
    timeout-minutes: 60
    container:
      image: swift:latest
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git
      - uses: actions/checkout@v6
      # Build as a user would. With `CI` set, a new warning would stop the job before we learned whether anything works.
      - run: CI= bash Tutorials/quickstart.sh
      - run: CI= bash Tests/run.sh

# Runs the tests on Debian 12: CI for every change, the pre-release check when release.yml calls it, and a nightly soak test.
# The containers are privileged, because some tests create network namespaces or run an image.
# Each job installs git first, because the checkout action would otherwise download the files without a repository. The cache action
# needs zstd just as early, or it wouldn't find what it saved after the tests had installed zstd.
name: tests
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_call:
    inputs:
      prerelease:
        type: boolean
permissions:
  contents: read
jobs:
  essential:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git zstd
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh
      - run: bash Tests/run.sh debug
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results-essential
          path: |
            .build/tests
            .build/long
          include-hidden-files: true

  # Together with the first job, this is .ci/run.
  ci:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git zstd
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh ci
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results-ci
          path: |
            .build/tests
            .build/long
          include-hidden-files: true

  prerelease:
    if: inputs.prerelease
    strategy:
      fail-fast: false
      matrix:
        # release.yml runs the `release` part itself, once per architecture.
        part: [modules, server, tools, book, recipes, platforms, swiftbuild, workflow]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git zstd
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh all ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results-${{ matrix.part }}
          path: |
            .build/tests
            .build/long
          include-hidden-files: true

  night:
    if: github.event_name == 'schedule'
    strategy:
      fail-fast: false
      matrix:
        parts: [plain bench full, thread, address, seeds, fuzz]
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git zstd
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh night 4 ${{ matrix.parts }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results-${{ matrix.parts }}
          path: |
            .build/tests
            .build/long
          include-hidden-files: true

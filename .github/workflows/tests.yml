# Runs the three sizes of Tests/run.sh as a person would on Debian 12. release.yml calls this workflow, too.
# The containers are privileged, because some tests create network namespaces or run an image.
name: tests
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_call:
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
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results-essential
          path: |
            .build/tests
            .build/long
          include-hidden-files: true

  # Together with the first job, this is `Tests/run.sh all`.
  rest:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/prepare
      - run: bash Tests/run.sh rest
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results-rest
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

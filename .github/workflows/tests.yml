# Runs the tests as a person would on Debian 12. release.yml calls this workflow, too.
name: tests
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: debian:12
      # Some tests create network namespaces, or run an image.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
      - run: bash Tutorials/scripts/install.sh
      - run: bash .ci/run
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: .build/tests/*.log
          include-hidden-files: true

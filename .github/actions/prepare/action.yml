name: prepare
description: Gets the toolchain and the public conformance scripts for Raft, and restores what earlier runs have downloaded.
runs:
  using: composite
  steps:
    - uses: actions/checkout@v6
      with:
        repository: etcd-io/raft
        ref: cdfbeed3149e6dd1c7881853d8ed5993ffcd6be2
        path: .build/raft-scripts
    - run: echo "ETCD_RAFT_SCRIPTS=$PWD/.build/raft-scripts" >>"$GITHUB_ENV"
      shell: bash
    - uses: actions/cache@v4
      with:
        path: |
          .toolchain
          .venv
          .debian
          .build/tools
        key: ${{ github.job }}-${{ runner.arch }}-${{ hashFiles('Tests/install.sh', 'Tests/pyproject.toml', 'Tutorials/scripts/**/*.sh') }}
    - run: bash Tutorials/scripts/install.sh
      shell: bash

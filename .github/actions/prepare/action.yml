name: prepare
description: Gets the toolchain and the public conformance scripts for Raft, and restores what earlier runs have downloaded.
runs:
  using: composite
  steps:
    # The workspace belongs to the runner's user, but a container's steps run as root, so Git would refuse to read it.
    - run: git config --system --add safe.directory '*'
      shell: bash
    # Ubuntu's kernel restricts the user namespaces that the grader's sandbox needs, even in a privileged container.
    # The setting applies to the whole machine, so only change it on a disposable runner.
    - if: runner.environment == 'github-hosted'
      run: |
        setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
        if [[ -w $setting ]]; then echo 0 >$setting; fi
      shell: bash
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
        key: ${{ github.job }}-${{ runner.arch }}-${{ hashFiles('Tests/install.sh', 'Tests/pyproject.toml', 'Tutorials/scripts/**/*.sh', 'Tutorials/book/tool.sh') }}
    - run: bash Tutorials/scripts/install.sh
      shell: bash

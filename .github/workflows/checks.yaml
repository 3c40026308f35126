name: Checks

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # The tests take etcd from Debian's packages.
      image: rust:1.100-bookworm
      # Some tests create namespaces and mounts, and killed servers need a PID 1 that reaps them.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The lint and the compatibility tests read earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy rustfmt
      - run: .ci/run

  macos:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup default 1.100
      - run: .ci/macos

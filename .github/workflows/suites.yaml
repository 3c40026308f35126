name: Suites

on:
  schedule:
    - cron: "23 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  suites:
    strategy:
      fail-fast: false
      matrix:
        database: [cassandra, opensearch, elasticsearch, etcd, mongodb, mysql, postgresql]
        # A job may take six hours, which is too short for all suites of some databases.
        part: [0, 1, 2]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:1.100-bookworm
      # Power cuts need loop devices, and partitions need nftables.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Some suites build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/prerequisites
      - name: Run a third of the database's suites
        env:
          DATABASE: ${{ matrix.database }}
          PART: ${{ matrix.part }}
        run: |
          # The container cannot start a Kubernetes of its own.
          cargo e2e --list --database "$DATABASE" |
            awk -v part="$PART" '$2 == "e2e" && $1 !~ /^kubernetes-/ && count++ % 3 == part { print "--shard", $1 }' |
            xargs --no-run-if-empty cargo e2e

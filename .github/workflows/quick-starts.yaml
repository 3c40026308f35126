name: Quick starts

on:
  push:
    branches: [main]
  schedule:
    # The official images change without a commit here.
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  pilot:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup default 1.100
      - run: cargo build --locked --profile dist -p agent --bin pilot --target x86_64-unknown-linux-gnu
        env:
          RUSTFLAGS: -C target-feature=+crt-static
      - uses: actions/upload-artifact@v4
        with:
          name: pilot
          path: target/x86_64-unknown-linux-gnu/dist/pilot

  readme:
    strategy:
      fail-fast: false
      matrix:
        # With 0, Docker takes the builder that it falls back to without the buildx plugin.
        buildkit: [0, 1]
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    env:
      KUBECONFIG: ${{ github.workspace }}/kubeconfig
      DOCKER_BUILDKIT: ${{ matrix.buildkit }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Run the README's first commands as they are written
        run: |
          commands=$(awk '/^```/ { if (inside) exit; inside = 1; next } inside' README.md)
          grep '^helm ' <<<"$commands"
          bash -evo pipefail -c "$commands"
      - run: kubectl -n shop exec orders-0 -c pilot -- /pilot status
      - name: Show the pods and their logs
        if: failure()
        run: |
          kubectl -n shop describe pods
          kubectl -n shop logs statefulset/orders --all-pods --all-containers --ignore-errors --tail 200

  quick-start:
    needs: pilot
    strategy:
      fail-fast: false
      matrix:
        database: [cassandra, search, etcd, mongodb, mysql, postgresql]
    # This runner has kind, kubectl and Helm.
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    env:
      KUBECONFIG: ${{ github.workspace }}/kubeconfig
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: pilot
      - name: Create a cluster with a node for each member
        run: |
          sudo sysctl vm.max_map_count=262144 fs.inotify.max_user_instances=512
          kind create cluster --wait 5m --config - <<END
          apiVersion: kind.x-k8s.io/v1alpha4
          kind: Cluster
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          END
      - name: Install the CLI and load the pilot image
        run: |
          sudo install pilot /usr/local/bin
          pilot image "registry.example/pilot:$(pilot version | cut -d ' ' -f 2)" --output pilot.tar
          kind load image-archive pilot.tar
      - run: .ci/quick-start ${{ matrix.database }}
      - name: Show the pods and their logs
        if: failure()
        run: |
          kubectl -n shop describe pods
          kubectl -n shop logs statefulset/orders --all-pods --all-containers --ignore-errors --tail 200

  adopt:
    needs: pilot
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    env:
      KUBECONFIG: ${{ github.workspace }}/kubeconfig
      PILOT_E2E_PILOT_BINARY: /usr/local/bin/pilot
      PILOT_E2E_PILOT_IMAGE: registry.example/pilot:adopt
      PILOT_E2E_POSTGRESQL_IMAGE: postgres:18
      PILOT_E2E_POSTGRESQL_18_IMAGE: postgres:18
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: pilot
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: kind create cluster --wait 5m
      - name: Install the CLI and load the pilot image
        run: |
          sudo install pilot /usr/local/bin
          pilot image "$PILOT_E2E_PILOT_IMAGE" --output pilot.tar
          kind load image-archive pilot.tar
      - name: Adopt a server, undo that, and adopt it again
        run: |
          .ci/pytest --on-kubernetes adopt postgresql ordered_set | tee adopt.log
          if grep '^NOT SHOWN' adopt.log; then exit 1; fi

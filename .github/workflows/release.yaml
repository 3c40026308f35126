name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  # A host and a path, such as registry.example/pilotmesh.
  REGISTRY: ${{ vars.REGISTRY }}

jobs:
  checks:
    uses: ./.github/workflows/checks.yaml

  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: rustup default 1.100
      - name: Build the programs, the image and the chart
        run: |
          version=${GITHUB_REF_NAME#v}
          .ci/release --image "${REGISTRY:?set the repository variable REGISTRY}/pilot:$version"
          if [ ! -f "dist/pilotmesh-$version-linux-$(uname -m).tar.gz" ]; then
            echo "the tag $GITHUB_REF_NAME does not match the version in Cargo.toml" >&2
            exit 1
          fi
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ runner.arch }}
          path: dist

  macos:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup default 1.100
      - name: Build the CLI
        run: |
          name=pilotmesh-${GITHUB_REF_NAME#v}-macos-$(uname -m)
          cargo build --locked --release -p agent --bin pilot
          target/release/pilot version
          mkdir dist "$name"
          cp target/release/pilot LICENSE README.md CHANGELOG.md "$name"
          ln -s pilot "$name/kubectl-pilot"
          tar -czf "dist/$name.tar.gz" "$name"
      - uses: actions/upload-artifact@v4
        with:
          name: macos
          path: dist

  publish:
    needs: [checks, build, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
      - name: Collect the files
        run: |
          mkdir dist
          mv {X64,ARM64}/*-linux-* X64/*.tgz macos/* dist
          (cd dist && sha256sum -- *) >SHA256SUMS
      - name: Log in to the registry
        env:
          USERNAME: ${{ vars.REGISTRY_USERNAME }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          : "${PASSWORD:?set the repository secret REGISTRY_PASSWORD}"
          docker login "${REGISTRY%%/*}" --username "$USERNAME" --password-stdin <<<"$PASSWORD"
          helm registry login "${REGISTRY%%/*}" --username "$USERNAME" --password-stdin <<<"$PASSWORD"
      - name: Push the image and the chart
        run: |
          version=${GITHUB_REF_NAME#v}
          image=$REGISTRY/pilot:$version
          for machine in x86_64 aarch64; do
            skopeo copy "oci-archive:dist/pilot-image-$version-linux-$machine.tar" "docker://$image-$machine"
          done
          docker buildx imagetools create --tag "$image" "$image-x86_64" "$image-aarch64"
          helm push dist/*.tgz "oci://$REGISTRY/charts"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" dist/* SHA256SUMS --verify-tag --notes "CHANGELOG.md has the upgrade steps."

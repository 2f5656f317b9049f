# Runs each section of `.ci/run --all` as a job. That script holds all checks and installs the tools that they need.
#
# This workflow has not run on GitHub yet. It is only checked with actionlint, by .ci/run.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  sections:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "names=$(bash .ci/run --list | jq --raw-input --null-input --compact-output '[inputs]')" >>"$GITHUB_OUTPUT"

  ci:
    name: ${{ matrix.section }}
    needs: sections
    strategy:
      fail-fast: false
      matrix:
        section: ${{ fromJSON(needs.sections.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # .ci/run installs Debian's packages. A fixed Rust keeps new lints from failing an unrelated change.
      image: rust:1.95-bookworm
      # Tests create network namespaces and mount small disks, and they leave killed processes for init to reap.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility checks take the releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let git read the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # Keeps the downloaded and the compiled dependencies.
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.section }}
          save-if: ${{ github.ref == 'refs/heads/main' }}
      # With cgroup v2, only a cgroup without processes gives controllers to its children, and the kubelets need controllers.
      - name: Move the container's processes into a child cgroup
        if: matrix.section == 'kubernetes'
        run: |
          cd /sys/fs/cgroup
          mkdir job
          while read -r process < cgroup.procs; do echo "$process" > job/cgroup.procs || true; done
          echo '+cpu +cpuset +memory +pids' > cgroup.subtree_control
      - run: bash .ci/run --all "$SECTION"
        env:
          SECTION: ${{ matrix.section }}

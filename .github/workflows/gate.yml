# Runs the parts of the gate (.ci/run) side by side. docs/internals/testing.md describes them.
name: Gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [main, ui, process]
    runs-on: ubuntu-latest
    # .ci/run installs Debian's packages, which needs Debian and root. The project's own image has the same versions.
    container:
      image: node:26-bookworm
      # The tests kill processes, and an init process must collect their orphaned children.
      options: --init --shm-size 1g
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          # The upgrade tests build released commits, so they need the whole history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let git read a checkout that belongs to another user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install micromamba, with which the gate installs Consul, Traefik, Prometheus and nginx
        uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      # The builds of actions/setup-python are for Ubuntu, and this container has Debian.
      - name: Install Python
        run: |
          micromamba create -q -y -p /opt/python -c conda-forge "python=$(cat .python-version)" pip
          echo /opt/python/bin >>"$GITHUB_PATH"
      - run: .ci/run ${{ matrix.part }}

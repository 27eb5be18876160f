# Runs each night what is too costly for the gate. docs/internals/testing.md describes the long checks.
name: Long checks

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    runs-on: ubuntu-latest
    # .ci/run installs Debian's packages, which needs Debian and root. The project's own image has the same versions.
    container:
      image: node:26-bookworm
      # The tests kill processes, and an init process must collect their orphaned children.
      options: --init --shm-size 1g
    timeout-minutes: 180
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
      - run: .ci/run long

  searches:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        # Each run has new seeds, and a failure prints the seed that replays it.
        include:
          - name: simulator
            command: npm run simulate -- --from $((20000000 + GITHUB_RUN_NUMBER * 1200)) --seeds 1200 --jobs 2
          - name: fleet
            command: npm run simulate -- --world fleet --from $((GITHUB_RUN_NUMBER * 500)) --seeds 500 --jobs 2
          - name: Raft
            command: RAFT_FUZZ_SEED=$((GITHUB_RUN_NUMBER * 500)) RAFT_FUZZ_SEEDS=500 npx vitest run test/consensus/raft/fuzz.gate.test.ts
          - name: clients
            command: npm run tool -- simulate:clients 24 "$GITHUB_RUN_NUMBER"
          # Only a run without a time limit fails if a fault has not happened.
          - name: chaos, each fault once
            command: npm run chaos -- --seed "once-$GITHUB_RUN_NUMBER"
          - name: chaos
            command: npm run chaos -- --minutes 30 --seed "night-$GITHUB_RUN_NUMBER"
          - name: known bugs
            command: npm run tool -- mutations --jobs 3
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version-file: .node-version
      - uses: actions/setup-python@a309ff8b426b58ec0e2a45f0f869d46889d02405 # v6.2.0
        with:
          python-version-file: .python-version
      - name: Install promtool, with which the simulated fleet judges the alerts
        run: sudo apt-get update -q && sudo apt-get install -q -y --no-install-recommends prometheus
      - run: npm ci
      - run: ${{ matrix.command }}

# Builds and tests the packages and the container image of a tag. It publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    # This job runs without a container, because the test of the image needs the runner's Docker Engine.
    runs-on: ${{ matrix.runner }}
    # The .deb and the .tar.gz contain the Node.js of their build machine, so each architecture needs its own machine.
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version-file: .node-version
      - name: Check that the tag names the version of the packages
        run: |
          version=$(node --print 'require("./package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but package.json has the version $version." >&2
            exit 1
          fi
      - name: Install the tools that build the Python wheel and test the Linux packages
        run: sudo apt-get update -q && sudo apt-get install -q -y python3-pip python3-setuptools python3-wheel debootstrap lintian
      - run: npm ci
      - run: npm run build
      - run: npm run release -- --dry-run
      - name: Install the Linux packages into a root without Node.js
        run: >-
          sudo env "PATH=$PATH" "RELEASE_DIRECTORY=$PWD/release" TEST_TOOLS_REQUIRED=true
          npx vitest run test/process/linux-packages.test.ts
      - uses: actions/upload-artifact@v4
        with:
          name: release-${{ github.ref_name }}-${{ matrix.architecture }}
          path: release/
          if-no-files-found: error

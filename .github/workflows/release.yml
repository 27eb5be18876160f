# Builds, tests and attests the packages of a tag, and publishes them if the repository's variable PUBLISH is true.
# docs/internals/releasing.md describes the steps.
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
        # The npm packages and the wheel suit all architectures, so only one machine uploads them.
        include:
          - { architecture: amd64, runner: ubuntu-24.04, files: "chora*" }
          - { architecture: arm64, runner: ubuntu-24.04-arm, files: "chora*arm64*" }
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version-file: .node-version
      - uses: actions/setup-python@a309ff8b426b58ec0e2a45f0f869d46889d02405 # v6.2.0
        with:
          python-version-file: .python-version
      - name: Check that the tag names the version of the packages
        run: |
          version=$(node --print 'require("./package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but package.json has the version $version." >&2
            exit 1
          fi
      - name: Install the tools that build the Python wheel
        run: python3 -m pip install --constraint clients/python/tests/requirements.txt setuptools
      - name: Install the tools that test the Linux packages
        run: sudo apt-get update -q && sudo apt-get install -q -y debootstrap lintian
      - run: npm ci
      - run: npm run release -- --check
        env:
          PUBLISH: ${{ vars.PUBLISH }}
      - run: npm run build
      - run: npm run release -- --dry-run
      - name: Install the Linux packages into a root without Node.js
        run: >-
          sudo env "PATH=$PATH" "RELEASE_DIRECTORY=$PWD/release" TEST_TOOLS_REQUIRED=true
          npx vitest run test/process/packages/linux-packages.long.test.ts
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6
        with:
          name: built-${{ matrix.architecture }}
          path: release/${{ matrix.files }}
          if-no-files-found: error

  # The following jobs can sign or publish, so they install no dependency of the project.
  attest:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          pattern: built-*
          merge-multiple: true
          path: release
      - run: scripts/release/checksums.sh release
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with:
          subject-path: release/*
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6
        with:
          name: release
          path: release/
          if-no-files-found: error

  # A registry accepts a version only once. So each upload has its own job, which can be repeated alone.
  publish-npm:
    if: vars.PUBLISH == 'true'
    needs: attest
    strategy:
      fail-fast: false
      matrix:
        package: [chora-manifest, chora-manifest-client]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@6044e13b5dc448c55e2357c09f80417699197238 # v6.2.0
        with:
          node-version: 26
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          name: release
      - run: npm publish "./$PACKAGE-${GITHUB_REF_NAME#v}.tgz" --provenance --access public --tag "$CHANNEL"
        env:
          PACKAGE: ${{ matrix.package }}
          CHANNEL: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}

  publish-pypi:
    if: vars.PUBLISH == 'true'
    needs: attest
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          name: release
      - run: mkdir dist && mv ./*.whl dist/
      - uses: pypa/gh-action-pypi-publish@ed0c53931b1dc9bd32cbe73a98c7f6766f8a527e # v1.13.0

  publish-github:
    if: vars.PUBLISH == 'true'
    needs: attest
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          name: release
      - run: >-
          gh release create "$GITHUB_REF_NAME" ./* --verify-tag --prerelease="$IS_PRERELEASE"
          --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          IS_PRERELEASE: ${{ contains(github.ref_name, '-') }}

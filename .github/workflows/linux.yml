# Runs `.ci/run` for each change. Each night, further jobs run the other parts of `.ci/run all`.
name: Linux

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The script installs Debian's packages, and the tests create namespaces and mount disks.
    container: &debian
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - &checkout
        uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The last release is built from its commit.
      - run: chown -R root . && .ci/run # Git refuses a checkout that another user owns.

  all:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        part: [core, daemon, features, files, releases, testnet, sim, roaming, install, wine, root]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: *debian
    steps:
      - *checkout
      - run: chown -R root . && .ci/run ${{ matrix.part }}

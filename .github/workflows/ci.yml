# The checks of the README on each system. `.ci/run` has the other suites, for Linux.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The long tests build earlier releases from their commits.
      - uses: actions/setup-node@v7
        with:
          node-version: 20 # the oldest that can install Coterie; npm ci adds the pinned one
          cache: npm
      - run: npm ci
      - run: npm run lint
      - run: npm run types
      - run: npm test
        env:
          COTERIE_TEST_LONG: 1

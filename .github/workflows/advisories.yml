# A user's `npm audit` does not see the packages that Coterie bundles or installs on request, but the lockfiles have them all.
name: Advisories

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    strategy:
      fail-fast: false
      matrix:
        folder: [".", "packaging/hyperdht"]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm audit --package-lock-only --include=dev
        working-directory: ${{ matrix.folder }}

  # `npm audit` does not cover Node itself.
  node:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: curl --fail --silent --show-error --output index.json https://nodejs.org/dist/index.json
      - run: node scripts/node-advisories.ts index.json

# The tests that need no root, and the package. Not run yet: checked only with actionlint.
name: Pull request

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: npm ci && npm test
      - run: make test-processes
      - run: npm run lint
      - run: npm pack --pack-destination "$RUNNER_TEMP" ./components

  oldest-node:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 22.18.0
          cache: npm
      - run: npm ci
      # Not through npm, whose scripts run the checkout's own Node 24 from node_modules/.bin.
      - run: node node_modules/jest/bin/jest.js test/unit/components/etcdCluster.test.ts
      - run: node --test test/unit/cli/main/binary.test.ts

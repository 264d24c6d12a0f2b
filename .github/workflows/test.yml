name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests run the released programs from their commits.
          fetch-depth: 0
      # The oldest Node that the manual promises. The other jobs have that of their runner.
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: mamba-org/setup-micromamba@v2
      # Root installs the prerequisites, and has the privileges of every test.
      - run: sudo env "PATH=$PATH" CI=true TEST_SKIPS=optional .ci/run

  # The README's commands on the other platforms. The other real tests need Linux and its servers.
  core:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: ./hutch version
      - run: npx -y bun@1.5.0 run test

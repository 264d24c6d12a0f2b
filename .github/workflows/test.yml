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
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests run the released programs from their commits.
          fetch-depth: 0
      - run: .ci/run
        env:
          HUTCH_REQUIRE_BROWSER: "1"

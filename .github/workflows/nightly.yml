name: nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      # The drills need root for their namespaces, mounts and containers.
      - run: sudo env "PATH=$PATH" CI=true TEST_SKIPS=optional .ci/nightly
      - if: failure()
        run: sudo chown -R "$USER" .
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: nightly-logs
          include-hidden-files: true
          path: |
            build/nightly
            build/drill-deploy
            .hutch/sim

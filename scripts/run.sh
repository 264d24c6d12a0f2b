#!/bin/sh
# Runs a script of package.json: makes the checkout ready, and then becomes `bun ARGUMENTS`.
# No process stays in between, so signals, input and the exit code are the script's own.
bun "${0%/*}/setup.ts" && exec bun "$@"

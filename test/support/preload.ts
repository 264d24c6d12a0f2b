/** For every test file. */
import { setDefaultTimeout } from "bun:test";
import fc from "fast-check";
import { freshSeed } from "./fresh-seeds.ts";

// A slow machine is no failure. This reaches only the first file of a process, so the runner also passes `--timeout` (CONTRIBUTING.md).
setDefaultTimeout(Number(process.env["TEST_TIMEOUT_MS"] ?? 300_000));
fc.configureGlobal({ seed: freshSeed() });

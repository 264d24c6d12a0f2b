/** For every test file. */
import { setDefaultTimeout } from "bun:test";
import fc from "fast-check";
// Checksums in TypeScript would take a twentieth of the time of a simulation that writes much.
import "../../src/bun/native-kernels.ts";
import { STRETCHED_THRESHOLDS } from "../harness/timeouts.ts";
import { freshSeed } from "./fresh-seeds.ts";

// A slow machine is no failure. This reaches only the first file of a process, so the runner also passes `--timeout` (CONTRIBUTING.md).
setDefaultTimeout(Number(process.env["TEST_TIMEOUT_MS"] ?? 300_000));
Object.assign(process.env, STRETCHED_THRESHOLDS);
fc.configureGlobal({ seed: freshSeed() });

/** For every test file. */
import { setDefaultTimeout } from "bun:test";
import fc from "fast-check";
import { freshSeed } from "./fresh-seeds.ts";

// A slow machine is no failure. What must be quick says so itself.
setDefaultTimeout(30_000);
// Two runs of one commit try the same inputs.
fc.configureGlobal({ seed: freshSeed() });

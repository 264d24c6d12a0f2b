/** The built client and its adapters store what a call was given, whatever the caller does with it afterwards. */
// Needs real time.
import { describe } from "bun:test";
import { RUNTIMES, sharedNode, testScenes } from "./client-runner.ts";

for (const runtime of RUNTIMES)
  describe("with an empty node", () => {
    const node = sharedNode();
    testScenes("arguments.mjs", () => node, { runtimes: [runtime] });
  });

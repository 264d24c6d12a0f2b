/** Faults that need a second event, or a cluster of a certain shape. */
import { test } from "bun:test";
import { SECOND_FAULT_SCENARIOS } from "./second-fault.scenes.ts";

for (const [seed, [title, run]] of SECOND_FAULT_SCENARIOS.entries())
  test(title, () => void run(seed));

/** Quorum reads never step back during a layout change. */
import { test } from "bun:test";
import { MOVING_READ_SCENES } from "./moving-reads.scenes.ts";

for (const [title, scene] of Object.entries(MOVING_READ_SCENES)) test(title, scene);

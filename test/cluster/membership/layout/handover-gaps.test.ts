import { test } from "bun:test";
import { HANDOVER_GAP_SCENES } from "./handover-gap.scenes.ts";

test.each(Object.keys(HANDOVER_GAP_SCENES))("%s", (name) => HANDOVER_GAP_SCENES[name]());

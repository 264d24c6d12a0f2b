import { test } from "bun:test";
import { CUT_OFF_SCENES } from "./cut-off.scenes.ts";

for (const [title, scene] of Object.entries(CUT_OFF_SCENES)) test(title, () => scene(1));

import { test } from "bun:test";
import { LOSS_RECORD_SCENES } from "./loss-records.scenes.ts";

test.each(Object.entries(LOSS_RECORD_SCENES))("%s", (_title, scene) => scene());

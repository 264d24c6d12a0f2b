import { test } from "bun:test";
import { FALSE_ALARMS } from "./false-alarms.scenes.ts";

test.each(Object.entries(FALSE_ALARMS))("%s", (_title, scene) => scene());

import { test } from "bun:test";
import { CROSSING_SCENES } from "./crossings.scenes.ts";

test.each(Object.entries(CROSSING_SCENES))("%s", (_, scene) => scene());

import { test } from "bun:test";
import { CROWD_SCENES } from "./crowd.scenes.ts";

test.each(Object.keys(CROWD_SCENES))("%s", (name) => CROWD_SCENES[name]());

import { test } from "bun:test";
import { CROWD_SCENES } from "../support/scenarios/crowd-scenes.ts";

test.each(Object.keys(CROWD_SCENES))("%s", (name) => CROWD_SCENES[name]());

import { test } from "bun:test";
import { SCAN_SCENES } from "./scans.scenes.ts";

test.each(Object.keys(SCAN_SCENES))("%s", (name) => SCAN_SCENES[name](1));

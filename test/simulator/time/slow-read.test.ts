import { test } from "bun:test";
import { SLOW_READS } from "./slow-read.scenes.ts";

test.each(SLOW_READS)("%s", (_title, scene) => scene());

import { test } from "bun:test";
import { SUSPENDS } from "./suspend.scenes.ts";

test.each(SUSPENDS)("%s", (_title, scene) => scene());

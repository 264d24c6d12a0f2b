import { test } from "bun:test";
import { DISK_SPACE_SCENES } from "./disk-space.scenes.ts";

test.each(Object.entries(DISK_SPACE_SCENES))("%s", (_title, scene) => scene());

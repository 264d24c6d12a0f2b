import { test } from "bun:test";
import { CLIENT_PATH_SCENES } from "../support/scenarios/client-path-scenes.ts";

for (const [title, scene] of Object.entries(CLIENT_PATH_SCENES)) test(title, () => scene(1));

import { test } from "bun:test";
import { CONNECTION_SCENES } from "../support/scenarios/connection-scenes.ts";

for (const [title, scene] of Object.entries(CONNECTION_SCENES)) test(title, scene);

// Needs real time.
import { test } from "bun:test";
import { CONNECTION_SCENES } from "./connection.scenes.ts";

for (const [title, scene] of Object.entries(CONNECTION_SCENES)) test(title, scene);

import { test } from "bun:test";
import { CLAIM_SCENES } from "./claims.scenes.ts";
import { CONDITION_SCENES } from "./conditions.scenes.ts";

test.each(Object.entries(CLAIM_SCENES))("%s", (_, scene) => scene());
test.each(Object.entries(CONDITION_SCENES))("%s", (_, scene) => scene());

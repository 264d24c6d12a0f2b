import { test } from "bun:test";
import { CLAIM_SCENES } from "./claims.scenes.ts";

test.each(Object.entries(CLAIM_SCENES))("%s", (_, scene) => scene());

import { test } from "bun:test";
import { CLIENT_PATH_SCENES } from "./client-path.scenes.ts";
import { FAILOVER_RULE_SCENES } from "./failover-rule.scenes.ts";

for (const [title, scene] of Object.entries(CLIENT_PATH_SCENES)) test(title, () => scene(1));
for (const [title, scene] of Object.entries(FAILOVER_RULE_SCENES)) test(`rule: ${title}`, scene);

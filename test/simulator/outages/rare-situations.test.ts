import { expect, test } from "bun:test";
import { RARE_SCENARIOS } from "./rare-situations.scenes.ts";

test.each(RARE_SCENARIOS.map((scenario) => [scenario.name, scenario] as const))(
  "%s",
  (_, scenario) => expect(() => scenario(1)).not.toThrow(),
);

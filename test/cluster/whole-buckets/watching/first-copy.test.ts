import { expect, test } from "bun:test";
import { COPY_SCENARIOS } from "./first-copy.scenes.ts";

test.each(Object.entries(COPY_SCENARIOS))(
  "a watch from 0 meets a write on one replica: %s",
  (_, scene) => {
    expect(scene(1, 0)).toBe("");
  },
);

import { expect, test } from "bun:test";
import { runPointBeforeLowerN, runPointBeforeMove } from "./moving-point.scenes.ts";

// A strong bucket acknowledges no write that only one of three replicas has.
test.each(["siblings", "lww"])(
  "points save a late write whose replicas change: %s",
  (conflicts) => {
    expect([runPointBeforeMove({ conflicts }), runPointBeforeLowerN({ conflicts })]).toEqual([
      "",
      "",
    ]);
  },
);

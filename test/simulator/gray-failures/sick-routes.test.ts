import { expect, test } from "bun:test";
import {
  runRoutesAtBrokenPair,
  runRoutesBesideSick,
  runSlowPacking,
} from "./sick-routes.scenes.ts";

test.each([
  ["far", 5],
  ["25 % loss", 3],
  ["wrong MTU", 3],
])(
  "routes and jobs work beside a sick node, which the findings name: %s, %d nodes",
  (failure, nodes) => expect(runRoutesBesideSick(1, failure, nodes)).toBe(""),
);

test("a page that takes over ten seconds to pack is shipped", () =>
  expect(runSlowPacking(1)).toBe(""));

test("no route fails at a broken pair, which the findings name", () =>
  expect(runRoutesAtBrokenPair(1)).toBe(""));

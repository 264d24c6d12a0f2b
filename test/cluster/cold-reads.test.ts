import { expect, test } from "bun:test";
import { runColdPaths, runColdRaces } from "./cold-reads.scenes.ts";
import { freshSeed } from "../support/fresh-seeds.ts";

test.each([1, 4] as const)("no request to %d nodes blocks on a cold disk", (nodes) => {
  expect(runColdPaths(1, nodes)).toBe("");
});

test("a request from a node that gossip has not shown yet does not block, seed 773005874", () => {
  expect(runColdPaths(773005874, 4)).toBe("");
});

test.each([1, freshSeed()])(
  "no write is lost or reordered while others wait for the disk, seed %d",
  (seed) => {
    expect(runColdRaces(seed)).toBe("");
  },
);

import { describe, expect, test } from "bun:test";
import { freshSeeds } from "../../../support/fresh-seeds.ts";
import {
  anotherRing,
  givenUp,
  givenUpUnawares,
  littleMemory,
  roomAndShortage,
  smallBesideFull,
} from "./cache-scenarios.ts";
import { runCaches } from "./cache.scenes.ts";
import { sliced } from "../../../support/long-run.ts";

describe("a cache shows nothing that an acknowledged write came after", () => {
  test.each(freshSeeds(sliced(5, 2)))("seed %d", (seed) => {
    expect(runCaches(seed)).toBe("");
  });
});

describe("what was replaced is not shown again", () => {
  test("by a node that was cut off, when the one that had its keys meanwhile is dead", () => {
    expect(givenUp("given up")).toBe("");
  });

  test("by a node that only the others know to have been replaced", () => {
    expect(givenUpUnawares("unawares")).toBe("");
  });

  test("by a node that took a write when others still went by an older ring", () => {
    expect(anotherRing("ring")).toBe("");
  });
});

test("caches evict within their share of the memory limit, and return it after expiry", () => {
  expect(littleMemory("little memory")).toBe("");
});

test("caches reach their size while the node has room, and give way only in a shortage", () => {
  expect(roomAndShortage("room")).toBe("");
});

test("a small cache gets its part of the share beside a large one that is full", () => {
  expect(smallBesideFull("beside")).toBe("");
});

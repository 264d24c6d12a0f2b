import { expect, test } from "bun:test";
import { runFullManifest } from "./full-manifest.scenes.ts";

test.each([1, 2])("a store outlasts a disk that is full before its manifest (seed %d)", (seed) =>
  expect(runFullManifest(seed)).toBe(""),
);

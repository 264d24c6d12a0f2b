import { expect, test } from "bun:test";
import { runLinkGroup } from "./link-group.scenes.ts";

test("a missing pair is a finding, and needs no merge unless its cluster has left the group", () => {
  expect(runLinkGroup(1)).toBe("");
});

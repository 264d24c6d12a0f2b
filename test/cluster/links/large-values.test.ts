import { expect, test } from "bun:test";
import { runLargeLink } from "./large-link.scenes.ts";

test("links: a large value refuses a new link, and makes an existing one incomplete until it is deleted", () => {
  expect(runLargeLink("large")).toBe("");
});

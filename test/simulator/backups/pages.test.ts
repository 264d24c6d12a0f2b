import { test } from "bun:test";
import { PAGE_SCENES, playPageScene, runPagesWithFaults } from "./pages.scenes.ts";

test.each(Object.keys(PAGE_SCENES))("pages: %s", (name) => playPageScene(name));

test.each([1, 2, 3, 4])(
  "pages: keys are loaded and deleted while nodes join and fail (seed %d)",
  (seed) => runPagesWithFaults(seed),
);

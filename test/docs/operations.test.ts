/** docs/operations.md: its commands in their order on one cluster, and a section for every alert. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { withDirectory } from "../harness/node-process.ts";
import { anchorsOf, blocksOf, pageText } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

/** Whole programs start and stop here, on a machine that may be busy. */
setDefaultTimeout(180_000);

const page = pageText("docs/operations.md");

describe("docs/operations.md", () => {
  testUnless(WHY_NO_WALK)(
    "every command in its order: add, weigh, leave, replace, lost disk, scrub, repair",
    async () => {
      await withDirectory(async (directory) => {
        const walk = new Walk(directory, { HUTCH_PRESET: "local" });
        try {
          const imports = blocksOf(pageText("docs/import.md")).filter(
            ({ language }) => language === "console",
          );
          // The last block stops the cluster.
          await walk.run(blocksOf(page).toSpliced(-1, 0, ...imports));
          expect(walk.count).toBeGreaterThan(12);
        } finally {
          await walk.close();
        }
      });
    },
  );

  test("docs/runbooks.md has the section that each alert names", () => {
    const links = pageText("ops/prometheus/rules.yml").matchAll(
      /runbook_url: docs\/runbooks\.md#(.*)$/gm,
    );
    const named = new Set([...links].map(([, anchor]) => anchor!));
    expect(named.size).toBeGreaterThan(10);
    const sections = anchorsOf(pageText("docs/runbooks.md"));
    expect([...named].filter((anchor) => !sections.includes(anchor))).toEqual([]);
  });
});

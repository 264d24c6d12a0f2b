/** `bun run docs` writes these pages from the code, and `test/docs/reference.test.ts` keeps them current. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withHeadline, withReadmeTable } from "../../bench/headline/readme-block.ts";
import { readResults } from "../../bench/headline/results.ts";
import { ratios } from "./draw-ratios.ts";
import { withRedisSummary } from "./redis-summary.ts";
import { bucketPropertiesPage } from "./reference/bucket-properties.ts";
import { commandsPage } from "./reference/commands.ts";
import { exitCodesPage } from "./reference/exit-codes.ts";
import { findingsPage } from "./reference/findings.ts";
import { limitsPage } from "./reference/limits.ts";
import { settingsPage } from "./reference/settings.ts";
import { restPage } from "./rest-doc.ts";
import { systemdModule } from "./systemd-files.ts";

const ROOT = join(import.meta.dir, "..", "..");

export const GENERATED_PAGES: Readonly<Record<string, () => string>> = {
  "README.md": () =>
    withRedisSummary(
      withReadmeTable(readFileSync(join(ROOT, "README.md"), "utf8"), readResults("results.json")),
      readFileSync(join(ROOT, "bench/README.md"), "utf8"),
    ),
  "docs/reference/figures.md": () =>
    withHeadline(
      readFileSync(join(ROOT, "docs/reference/figures.md"), "utf8"),
      readResults("results.json"),
      readResults("one-node.json"),
    ),
  "docs/images/ratios.svg": () => ratios(readResults("results.json")).toString(),
  "docs/reference/bucket-properties.md": bucketPropertiesPage,
  "docs/reference/commands.md": commandsPage,
  "docs/reference/exit-codes.md": exitCodesPage,
  "docs/reference/findings.md": findingsPage,
  "docs/reference/limits.md": limitsPage,
  "docs/reference/rest.md": restPage,
  "docs/reference/settings.md": settingsPage,
  "src/cli/init/systemd.generated.ts": systemdModule,
};

if (import.meta.main)
  for (const [path, generate] of Object.entries(GENERATED_PAGES))
    writeFileSync(join(ROOT, path), generate());

/**
 * Imported before all else by what a checkout starts with: an older Bun fails somewhere behind it, with words that say nothing of the reason.
 */

import { readFileSync } from "node:fs";

const { packageManager, engines } = JSON.parse(
  readFileSync(new URL("../package.json", import.meta.url), "utf8"),
) as { readonly packageManager: string; readonly engines: { readonly bun: string } };
const oldest = engines.bun.replace(">=", "");

if (!Bun.semver.satisfies(Bun.version, engines.bun)) {
  const script = process.env["npm_lifecycle_event"] ?? "setup";
  process.stderr.write(
    `hutch needs Bun ${oldest} or newer, and this is ${Bun.version}; for this time: npx -y ${packageManager} run ${script}\n`,
  );
  process.exit(69);
}

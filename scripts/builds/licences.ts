/**
 * The licence texts of all that a build is made of besides hutch's own code: their terms come with the code of others.
 *
 * What that is the bundler says: every package of which a file goes into the program, the client or the dashboard. A package without a text, and
 * nobody here who says where it is, fails the build.
 */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { LOADED_BY_ADDRESS, MAIN } from "../../src/bun/own-files.ts";

const root = join(import.meta.dir, "..", "..");
const packages = join(root, "node_modules");

const PROGRAM = [MAIN, ...LOADED_BY_ADDRESS, "index.ts"];
const DASHBOARD = ["ui/main.tsx", "ui/style.css"];

const TEXT_FILE = /^(licen[cs]e|copying|notice)/i;
const PACKAGE_OF = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)\//;
const RULE = `\n\n${"-".repeat(80)}\n\n`;

/** Packages that come without a text, and the one of the same authors and under the same terms that has it. */
const TEXT_IS_WITH: Readonly<Record<string, string>> = { "@hono/zod-validator": "hono" };

/** For what is bundled; for an executable those of hutch and of Bun as well, which are in it. */
export async function licenceTexts({ isExecutable = false } = {}): Promise<string> {
  const own = isExecutable ? [hutchText(), bunText()] : [];
  const bundled = [
    ...(await packagesIn(PROGRAM, "bun")),
    ...(await packagesIn(DASHBOARD, "browser")),
  ];
  return [...own, ...textsOf(bundled)].join(RULE) + "\n";
}

/** Of the dashboard alone, which is committed as it is built. */
export async function dashboardLicences(): Promise<string> {
  return textsOf(await packagesIn(DASHBOARD, "browser")).join(RULE);
}

const textsOf = (packageNames: readonly string[]): string[] =>
  [...new Set(packageNames)].sort().map(packageText);

/** Names of the packages that these files below `src` lead to. */
async function packagesIn(
  entries: readonly string[],
  target: "bun" | "browser",
): Promise<string[]> {
  const { metafile } = await Bun.build({
    entrypoints: entries.map((path) => join(root, "src", path)),
    target,
    splitting: true,
    metafile: true,
  });
  return Object.keys(metafile!.inputs).flatMap((path) => PACKAGE_OF.exec(path)?.[1] ?? []);
}

function packageText(name: string): string {
  const { version, license } = JSON.parse(
    readFileSync(join(packages, name, "package.json"), "utf8"),
  ) as { readonly version: string; readonly license: string };
  const from = join(packages, TEXT_IS_WITH[name] ?? name);
  const files = readdirSync(from).filter((file) => TEXT_FILE.test(file));
  if (files.length === 0)
    throw new Error(
      `Cannot tell the licence of ${name} ${version}: it has no text; see TEXT_IS_WITH`,
    );
  const texts = files.map((file) => readFileSync(join(from, file), "utf8").trim());
  return [`${name} ${version} (${license})`, ...texts].join("\n\n");
}

const hutchText = (): string => readFileSync(join(root, "LICENSE"), "utf8").trim();

/** Its types come with the page on its licence, and on those of what it is made of. */
function bunText(): string {
  const page = readFileSync(join(packages, "bun-types", "docs", "project", "license.mdx"), "utf8");
  return `Bun ${Bun.version}\n\n${page.replace(/^---\n[\s\S]*?\n---\n/, "").trim()}`;
}

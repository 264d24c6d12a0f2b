/**
 * Bundles the dashboard (`src/ui`) into `src/http/admin/ui-assets.generated.ts`: one page, one script, one style sheet, compressed once
 * here so that a node only hands bytes out, also from a single-file executable and from a package. The script and the style sheet
 * have the hash of their content in their names; the page names them. The file is committed, for those who install from git. It is written beside
 * and renamed, so that two builds at once do no harm.
 */

import { createHash } from "node:crypto";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync } from "node:zlib";
import { BundleSources } from "./build-sources.ts";
import { dashboardLicences } from "./licences.ts";

const root = join(import.meta.dir, "..", "..");
const sourceFolder = join(root, "src", "ui");
const generatedFile = join(root, "src", "http", "admin", "ui-assets.generated.ts");
const FIRST_LINE =
  "// Made by scripts/builds/build-ui.ts, which settles a conflict of a merge here, too\n\n";

const sources = new BundleSources("ui");

export const isUiCurrent = (): boolean => sources.areUnchanged();

/** Adds the files that it reads to `inputs`. */
async function bundle(entry: string, inputs: string[]): Promise<Uint8Array> {
  const { outputs, metafile } = await Bun.build({
    entrypoints: [join(sourceFolder, entry)],
    root: sourceFolder,
    target: "browser",
    format: "esm",
    minify: true,
    metafile: true,
    sourcemap: "none",
    define: { "process.env.NODE_ENV": '"production"' },
  });
  inputs.push(...Object.keys(metafile!.inputs)); // asked for above
  const [output] = outputs;
  if (output === undefined) throw new Error(`Cannot bundle src/ui/${entry}: it has no output`);
  return new Uint8Array(await output.arrayBuffer());
}

interface Asset {
  readonly path: string;
  readonly type: string;
  readonly bytes: Uint8Array;
}

const shortHash = (bytes: Uint8Array): string =>
  createHash("sha256").update(bytes).digest("hex").slice(0, 16);

async function assets(inputs: string[]): Promise<readonly Asset[]> {
  const [script, style] = await Promise.all([
    bundle("main.tsx", inputs),
    bundle("style.css", inputs),
  ]);
  const scriptPath = `/ui/main-${shortHash(script)}.js`;
  const stylePath = `/ui/style-${shortHash(style)}.css`;
  inputs.push(join(sourceFolder, "icon.svg"), join(sourceFolder, "index.html"));
  const icon = readFileSync(join(sourceFolder, "icon.svg"));
  const page = readFileSync(join(sourceFolder, "index.html"), "utf8")
    .replace("./main.tsx", scriptPath)
    .replace("./style.css", stylePath)
    .replace("./icon.svg", "/ui/icon.svg");
  return [
    { path: "/ui", type: "text/html; charset=utf-8", bytes: new TextEncoder().encode(page) },
    { path: scriptPath, type: "text/javascript; charset=utf-8", bytes: script },
    { path: stylePath, type: "text/css; charset=utf-8", bytes: style },
    { path: "/ui/icon.svg", type: "image/svg+xml", bytes: icon },
  ];
}

/** All of an asset but its bytes, which the tag stands for. */
function headOf({ path, type, bytes }: Asset): string {
  return JSON.stringify({ path, type, etag: `"${shortHash(bytes)}"` }).slice(0, -1);
}

function literalOf(asset: Asset): string {
  const brotli = Buffer.from(brotliCompressSync(asset.bytes)).toString("base64");
  return `${headOf(asset)},"brotli":"${brotli}"}`;
}

/** Bundles and writes the generated file; returns its size. */
export async function buildUi(): Promise<number> {
  // The generated file is on the list too, so that an edit or a merge of it is noticed.
  const inputs = [import.meta.path, generatedFile];
  const rows = (await assets(inputs)).map((asset) => `  ${literalOf(asset)},\n`).join("");
  const licences = (await dashboardLicences()).replace(/^(?=.)/gm, " ").replace(/^/gm, "//");
  const text = `${FIRST_LINE}${licences}\n\nexport const UI_ASSETS = [\n${rows}] as const;\n`;
  const temporary = `${generatedFile}.${process.pid}`;
  writeFileSync(temporary, text);
  renameSync(temporary, generatedFile);
  sources.record(inputs);
  return text.length;
}

if (import.meta.main) console.log(`built the dashboard: ${await buildUi()} bytes`);

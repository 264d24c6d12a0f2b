/** Every example of the pages of the client, run as it stands against a node. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcess } from "../../harness/node-process.ts";
import { pageText } from "../../harness/pages.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const root = join(import.meta.dir, "..", "..", "..");
const page = pageText("docs/clients.md") + pageText("docs/reference/client.md");
/** An example that makes no client uses that of the first one. */
const withClient = (code: string): string =>
  code.includes("new HutchClient")
    ? code
    : `${/^import \{ HutchClient[\s\S]*?^const client.*$/m.exec(page)![0]}\n${code}`;
const counts = new Map<string, number>();
/** By their heading; where one has several, on either page, the second is `heading 2`. */
const examples = page.split(/^#+ /m).flatMap((section) => {
  const title = section.split("\n")[0]!;
  return [...section.matchAll(/^```ts\n([\s\S]*?)^```$/gm)].map(([, code]) => {
    const count = (counts.get(title) ?? 0) + 1;
    counts.set(title, count);
    return { heading: count === 1 ? title : `${title} ${count}`, code: withClient(code!) };
  });
});

/** What each prints, where the page says so or a reader would expect it. */
const PRINTED: Readonly<Record<string, string>> = {
  "The TypeScript client": "world\nundefined\n",
  "Sliding expiry": "true\nada\n",
  "Cached values": "<h1>About</h1>\n",
  "Cached values 2": "true\n",
  "Many keys": "u/1 Ada\nu/2 Grace\n",
  "Batches and listings": '[ "written", "written", "absent" ]\nu/1\nu/2\nu/1 Ada\nu/2 Grace\n',
  "Files as streams": "23 of 23 bytes\nvideo/webm 23 true\nfilm\n",
  "Unique names": "true false\n",
  Watches: "ada has changed\n",
  "Watches 2": "2026/17 42\n",
  "Read-modify-write": '[ "new" ] 1\n',
  Siblings: "undefined\n",
  "Web forms": "",
  "Consistency levels and sessions": "mine\n",
  "Tokens and certificates": "undefined\n",
};

// An application of its own, in which "hutch/client" and "zod" are installed.
const directory = mkdtempSync(join(tmpdir(), "hutch-client-guide-"));
mkdirSync(join(directory, "node_modules"));
symlinkSync(root, join(directory, "node_modules", "hutch"));
symlinkSync(join(root, "node_modules", "zod"), join(directory, "node_modules", "zod"));
let node: NodeProcess;
beforeAll(async () => {
  node = await NodeProcess.start(join(directory, "n1"));
});
afterAll(async () => {
  await node.end("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

async function run(code: string): Promise<{ output: string; errors: string; exitCode: number }> {
  const path = join(directory, `${Bun.hash(code)}.ts`);
  writeFileSync(path, code.replaceAll(/http:\/\/127\.0\.0\.1:700\d/g, node.url));
  const child = Bun.spawn([process.execPath, path], {
    env: { ...process.env, BUN_BE_BUN: "1", NO_COLOR: "1" },
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  return { output, errors, exitCode: await child.exited };
}

describe("docs/clients.md", () => {
  test("has an example for each expected output", () => {
    expect(examples.map(({ heading }) => heading)).toEqual(
      expect.arrayContaining(Object.keys(PRINTED)),
    );
  });

  test.each(examples)("$heading", async ({ heading, code }) => {
    const { output, errors, exitCode } = await run(code);
    expect([exitCode, errors]).toEqual([0, ""]);
    const expected = PRINTED[heading];
    if (expected !== undefined) expect(output).toBe(expected);
    if (heading === "Values") expect(output).toMatch(/^\[ "apple" \] Zoë 20\d\d-\S+Z\n$/);
    if (heading === "Errors") expect(output).toMatch(/^bad-ttl no\n400 \S+\n$/);
  });
});

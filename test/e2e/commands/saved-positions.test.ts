/** What was cut short goes on only into what it was meant for: a saved position names all that it depends on. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { NodeProcess, hutch, startCommand } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

const RECORD_COUNT = 4000;
const LAST_KEY = "k03999";
/** An export has written a bookmark long before these last bytes. */
const HELD_BYTES = 1000;
let directory = "";
let here: NodeProcess;
let elsewhere: NodeProcess;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "hutch-e2e-"));
  [here, elsewhere] = await Promise.all([
    NodeProcess.start(join(directory, "here")),
    NodeProcess.start(join(directory, "elsewhere")),
  ]);
});

afterAll(async () => {
  await Promise.all([here?.end("SIGKILL"), elsewhere?.end("SIGKILL")]);
  rmSync(directory, { recursive: true, force: true });
});

const run = (node: NodeProcess, ...args: readonly string[]) =>
  hutch(args, { environment: { HUTCH_URL: node.url } });

/** A proxy that holds the last page of an import and the end of an export, so that neither can finish. */
function holdingProxy(): Bun.Server<undefined> {
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { method, headers } = request;
      const body = method === "GET" ? null : await request.text();
      if (body?.includes(LAST_KEY)) return new Promise(() => undefined);
      const answer = await fetch(here.url + pathname + search, { method, headers, body });
      if (!pathname.startsWith("/v1/export/")) return answer;
      const passed = (await answer.bytes()).subarray(0, -HELD_BYTES);
      const endless = new ReadableStream({ start: (controller) => controller.enqueue(passed) });
      return new Response(endless, { headers: { "X-Node": "n1" } });
    },
  });
}

/** Starts a command, and kills it when it has written its bookmark. */
async function cutShort(bookmark: string, args: readonly string[]): Promise<void> {
  using proxy = holdingProxy();
  const command = startCommand([...args, "--url", proxy.url.origin]);
  try {
    await until(`${bookmark} is written`, () => existsSync(bookmark));
  } finally {
    await command.end("SIGKILL");
  }
}

describe("an import that was cut short", () => {
  const lines = (value: string): string =>
    Array.from(
      { length: RECORD_COUNT },
      (_, index) => `{"key":"k${String(index).padStart(5, "0")}","value":"${value}"}\n`,
    ).join("");
  let file = "";
  let position = "";

  beforeAll(async () => {
    file = join(directory, "records.ndjson");
    writeFileSync(file, lines("1"));
    utimesSync(file, 1, 1);
    await cutShort(`${file}.hutch-progress`, ["import", "first", file]);
    position = readFileSync(`${file}.hutch-progress`, "utf8");
  });

  /** What the next import says, with the position as it was left. */
  async function next(node: NodeProcess, ...args: readonly string[]): Promise<string> {
    writeFileSync(`${file}.hutch-progress`, position);
    const { exitCode, stderr } = await run(node, "import", ...args);
    expect(exitCode).toBe(0);
    expect(existsSync(`${file}.hutch-progress`)).toBe(false);
    return stderr;
  }
  const all = `imported ${RECORD_COUNT}, failed 0`;

  test("goes on where it was in the same cluster and bucket", async () => {
    const said = await next(here, "first", file);
    expect(said).toContain("resuming at line ");
    expect(said).not.toContain(all);
  });

  test("still fails for a record that was refused before the interruption", async () => {
    const bad = join(directory, "bad.ndjson");
    writeFileSync(bad, `no record\n${lines("1")}`);
    await cutShort(`${bad}.hutch-progress`, ["import", "bad", bad]);
    const { exitCode, stderr } = await run(here, "import", "bad", bad);
    expect([exitCode, stderr]).toEqual([78, expect.stringMatching(/resuming at[^]*, failed 1\n/)]);
  });

  test("begins anew in another cluster, in another bucket, and where it is read in another way", async () => {
    expect(await next(elsewhere, "first", file)).toContain(all);
    expect(await next(here, "second", file)).toContain(all);
    expect(await next(here, "first", file, "--mode", "write")).toContain(all);
    expect(await next(here, "first", file, "--format", "ndjson")).toContain(all);
  });

  test("begins anew where the file has changed, whatever its size and date say", async () => {
    writeFileSync(file, lines("2"));
    utimesSync(file, 1, 1);
    expect(await next(here, "first", file)).toContain(all);
    expect((await run(here, "get", "first/k00000")).stdout).toBe("2");
  });
});

describe("an export", () => {
  let source = "";

  beforeAll(async () => {
    source = join(directory, "source.ndjson");
    // Nothing that gzip makes much smaller: a bookmark is written after so many bytes of the file.
    const value = () => randomBytes(375).toString("base64");
    const lines = Array.from(
      { length: RECORD_COUNT },
      (_, index) => `{"key":"k${String(index).padStart(5, "0")}","value":"${value()}"}\n`,
    );
    writeFileSync(source, lines.join(""));
    for (const node of [here, elsewhere]) await run(node, "import", "large", source);
  });

  const contentOf = (file: string): string => {
    const bytes = readFileSync(file);
    return (/\.gz$/i.test(file) ? gunzipSync(bytes) : bytes).toString();
  };
  const exported = async (node: NodeProcess, bucket: string): Promise<string> =>
    (await fetch(`${node.url}/v1/export/${bucket}`)).text();

  test.each(["backup.ndjson", "backup.csv"])("into the finished %s makes it anew", async (name) => {
    const file = join(directory, name);
    const fresh = join(directory, `fresh-${name}`);
    await run(here, "put", "small/a", "1");
    await run(here, "put", "small/b", "1");
    await run(here, "put", "other/c", "1");
    expect((await run(here, "export", "small", file)).exitCode).toBe(0);
    chmodSync(file, 0o640);
    await run(here, "put", "small/a", "2");
    await run(here, "delete", "small/b");
    for (const bucket of ["small", "other"]) {
      expect((await run(here, "export", bucket, file)).exitCode).toBe(0);
      expect((await run(here, "export", bucket, fresh, "--fresh")).exitCode).toBe(0);
      expect(readFileSync(file, "utf8")).toBe(readFileSync(fresh, "utf8"));
    }
    expect(statSync(file).mode & 0o777).toBe(0o640);
    expect(readdirSync(directory).filter((left) => left.startsWith(`${name}.`))).toEqual([]);
  });

  test.each(["large.ndjson", "large.ndjson.gz"])(
    "into %s that was cut short leaves the file that was there, and goes on only with the same bucket of the same cluster",
    async (name) => {
      const file = join(directory, name);
      const [part, bookmark] = [`${file}.hutch-part`, `${file}.hutch-part.json`];
      writeFileSync(file, "of last night\n");
      await cutShort(bookmark, ["export", "large", file]);
      expect(readFileSync(file, "utf8")).toBe("of last night\n");
      const place = readFileSync(bookmark);
      const written = readFileSync(part);
      for (const [node, bucket, goesOn] of [
        [here, "large", true],
        [here, "small", false],
        [elsewhere, "large", false],
      ] as const) {
        writeFileSync(bookmark, place);
        // The last line was not written to its end.
        writeFileSync(part, Buffer.concat([written, Buffer.from('{"key":"k0')]));
        const { exitCode, stderr } = await run(node, "export", bucket, file);
        expect([exitCode, stderr.includes("resuming the export")]).toEqual([0, goesOn]);
        expect(contentOf(file)).toBe(await exported(node, bucket));
        expect([existsSync(part), existsSync(bookmark)]).toEqual([false, false]);
      }
    },
  );

  test("has the form that its name says, and comes back from each", async () => {
    await run(here, "put", "forms/a", 'tab\t, comma and "quotes"');
    const texts: Record<string, string> = {};
    for (const name of ["f.csv", "f.csv.gz", "f.tsv", "f.TSV.GZ", "f.ndjson", "f.ndjson.gz"]) {
      const file = join(directory, name);
      expect((await run(here, "export", "forms", file)).exitCode).toBe(0);
      texts[name] = contentOf(file);
      const into = name.toLowerCase();
      expect((await run(here, "import", into, file)).stderr).toBe("imported 1, failed 0\n");
      expect((await run(here, "get", `${into}/a`)).stdout).toBe('tab\t, comma and "quotes"');
    }
    expect(texts["f.csv"]).toStartWith("key,keyB64,value,valueB64,");
    expect(texts["f.tsv"]).toStartWith("key\tkeyB64\tvalue\tvalueB64\t");
    expect(texts["f.ndjson"]).toStartWith('{"key":"a",');
    for (const [plain, packed] of [
      ["f.csv", "f.csv.gz"],
      ["f.tsv", "f.TSV.GZ"],
      ["f.ndjson", "f.ndjson.gz"],
    ])
      expect(texts[packed!]).toBe(texts[plain!]!);
  });

  test("follows a link to the file that it names", async () => {
    const file = join(directory, "linked.ndjson");
    const link = join(directory, "link.ndjson");
    writeFileSync(file, "");
    symlinkSync(file, link);
    await run(here, "export", "small", link);
    expect(readFileSync(file, "utf8")).toBe(await exported(here, "small"));
  });

  test("a snapshot that was cut short goes on only with the same cluster", async () => {
    const saved = join(directory, "saved");
    await cutShort(join(saved, "snapshot.hutch-progress"), ["snapshot", "save", saved]);
    await run(elsewhere, "put", "small/a", "there");
    // Has come from here, too.
    const film = join(saved, "small.large", "0123.json");
    mkdirSync(dirname(film));
    writeFileSync(film, '{"key":"film","values":[]}');
    expect((await run(elsewhere, "snapshot", "save", saved)).exitCode).toBe(0);
    expect(existsSync(film)).toBe(false);
    for (const bucket of ["large", "small"])
      expect(readFileSync(join(saved, `${bucket}.ndjson`), "utf8")).toBe(
        await exported(elsewhere, bucket),
      );
  });
});

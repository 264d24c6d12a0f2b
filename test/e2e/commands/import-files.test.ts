/** Files as people save them, by the command line and by HTTP: the same records, or the same refusal. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcess, hutch } from "../../harness/node-process.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

let directory = "";
let node: NodeProcess;
let count = 0;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "hutch-e2e-"));
  node = await NodeProcess.start(join(directory, "data"));
});

afterAll(async () => {
  await node?.end("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

const run = (...args: readonly string[]) => hutch(args, { environment: { HUTCH_URL: node.url } });

/** `key=value type` of every key, with how long it lives in hours. */
async function contentOf(bucket: string): Promise<string[]> {
  const { keys } = (await (await fetch(`${node.url}/v1/kv/${bucket}?values=1`)).json()) as any;
  return keys.map(({ key, value, contentType, expiresAt }: any) => {
    const hours =
      expiresAt === null ? "" : ` ${Math.round((Date.parse(expiresAt) - Date.now()) / 3_600_000)}h`;
    return `${key}=${value}${contentType === "application/octet-stream" ? "" : ` ${contentType}`}${hours}`;
  });
}

const older = (text: string): Uint8Array => Buffer.from(text, "latin1");

test.each<[name: string, content: string | Uint8Array, expected: string[], refused: string]>([
  ["semicolons.csv", 'key;value;ttl\r\na;1,25;3600\r\nb;"2;3";\r\n', ["a=1,25 1h", "b=2;3"], ""],
  ["TABS.TXT", "Key\tContent Type\tValue\na\ttext/html\t<b>\n", ["a=<b> text/html"], ""],
  [
    "times.csv",
    "key,value,ttl\na,1,60m\nb,2,3600.0\nc,3,120 min\n",
    ["a=1 1h", "b=2 1h", "c=3 2h"],
    "",
  ],
  ["one-bad-row.csv", "key,value\na,Hello, world\nb,2\n", ["b=2"], "line 2"],
  ["open-quote.csv", 'key,value\na,1\nb,"two\nc,3\n', ["a=1"], "line 3"],
  ["windows.csv", older("key,value\na,1\nb,M\xfcller\n"), [], "--encoding windows-1252"],
  [
    "array.json",
    '[{"key":"a","value":"1"},\n {"key":"b","value":{"n":1.10,"m":[]}}]',
    ["a=1", 'b={"n":1.10,"m":[]} application/json'],
    "",
  ],
  [
    "pretty.json",
    '[\n  {\n    "key": "a",\n    "value": [\n      1\n    ]\n  }\n]',
    ["a=[\n      1\n    ] application/json"],
    "",
  ],
  ["nulls.jsonl", '{"key":"a","value":"1","ttl":null,"meta":null}\n', ["a=1"], ""],
  [
    "bad-line.jsonl",
    '{"key":"a","value":"1"\n{"key":"b","value":"2"}\n{"key":"c","value":null}\n',
    ["b=2"],
    "line 3",
  ],
  ["sheet.csv", older("PK\x03\x04 \xa7 sheet"), [], "save it as CSV"],
  ["packed.csv.gz", Bun.gzipSync("key,value\na,1\n"), ["a=1"], ""],
])("%s", async (name, content, expected, refused) => {
  const file = join(directory, name);
  writeFileSync(file, content);
  const [typed, sent] = [`typed-${++count}`, `sent-${count}`];
  const { exitCode, stderr } = await run("import", typed, file);
  expect([exitCode, stderr]).toEqual([refused === "" ? 0 : 78, expect.stringContaining(refused)]);
  // Settings of the node help with none of these.
  expect(stderr).not.toContain("hutch config print");
  const answer = await fetch(`${node.url}/v1/import/${sent}`, { method: "POST", body: content });
  const { imported } = (await answer.json()) as { imported: number };
  // What can be read in part is taken in part; what is no text changes nothing.
  expect([answer.ok, imported]).toEqual([expected.length > 0, expected.length]);
  expect([await contentOf(typed), await contentOf(sent)]).toEqual([expected, expected]);
});

test("an option of an import is refused under the name that was typed", async () => {
  const file = join(directory, "one.csv");
  writeFileSync(file, "key,value\na,1\n");
  const { exitCode, stderr } = await run("import", "refused", file, "--from-line", "2,500");
  expect([exitCode, stderr]).toEqual([78, expect.stringContaining('--from-line "2,500": want a')]);
});

test("files of a folder that cannot be taken are refused alone, by their names", async () => {
  const folder = join(directory, "folder");
  mkdirSync(join(folder, "sub"), { recursive: true });
  writeFileSync(join(folder, "a.txt"), "1");
  writeFileSync(join(folder, "sub", "large.bin"), "v".repeat(1024 * 1024 + 1));
  writeFileSync(join(folder, "z.txt"), "2");
  // The ü of an older system, which no name that is text leads to.
  writeFileSync(Buffer.concat([Buffer.from(join(folder, "m")), Buffer.from([0xfc])]), "3");
  writeFileSync(join(folder, "sub", ".hidden"), "4");
  for (const [name, to] of [
    ["linked.txt", "a.txt"],
    ["lost.txt", "nowhere"],
    ["back", "."],
    ["loop", "loop"],
  ] as const)
    symlinkSync(to, join(folder, name));
  const { exitCode, stderr } = await run("import", "folder", folder);
  expect([exitCode, stderr]).toEqual([78, expect.stringContaining("imported 3, failed 4")]);
  expect(stderr).toMatch(/^lost\.txt: bad-request: .*no such file or directory$/m);
  expect(stderr).toMatch(/^left out 2 .*: back, sub\/\.hidden$/m);
  expect(stderr).toMatch(/^loop: bad-request: .*symbolic link/m);
  expect(stderr).toMatch(/^m\ufffd: bad-request: .*no such file or directory$/m);
  expect(stderr).toMatch(/^sub\/large\.bin: value-too-large: Cannot store 1048577 bytes/m);
  expect((await run("list", "folder")).stdout).toBe("a.txt\nlinked.txt\nz.txt\n");
});

test("a pipe, and a file beside which nothing can be written, are imported to the end", async () => {
  const lines = Array.from({ length: 2500 }, (_, index) => `{"key":"k${index}","value":"v"}`);
  const file = join(directory, "many.ndjson");
  writeFileSync(file, lines.join("\n"));
  // A folder in the place of the file that would take the position.
  mkdirSync(`${file}.hutch-progress.tmp`);
  const kept = await run("import", "unwritable", file);
  const main = join(import.meta.dir, "..", "..", "..", "src", "cli", "main.ts");
  const command = `${process.execPath} ${main} import piped <(cat ${file}) --url ${node.url}`;
  const piped = Bun.spawnSync(["bash", "-c", command], {
    env: { ...process.env, BUN_BE_BUN: "1" },
  });
  for (const [exitCode, said] of [
    [kept.exitCode, kept.stderr],
    [piped.exitCode, piped.stderr.toString()],
  ] as const) {
    expect([exitCode, said]).toEqual([0, expect.stringContaining("imported 2500, failed 0")]);
    expect(said.match(/an interrupted run cannot be resumed/g)).toHaveLength(1);
  }
});

test("a repeated key is refused however far apart the rows are, by the command and by HTTP", async () => {
  const rows = Array.from({ length: 1200 }, (_, at) => `{"id":${2n ** 60n + BigInt(at % 1199)}}`);
  const file = join(directory, "repeated.ndjson");
  writeFileSync(file, rows.join("\n"));
  const { exitCode, stderr } = await run("import", "repeated", file, "--key", "id");
  expect([exitCode, stderr]).toEqual([78, expect.stringContaining("imported 1199, failed 1")]);
  expect(stderr).toMatch(/^line 1200: .*an earlier row has the key "1152921504606846976"/m);
  const answer = await fetch(`${node.url}/v1/import/repeated?key=id`, {
    method: "POST",
    body: rows.join("\n"),
  });
  expect(await answer.json()).toMatchObject({
    imported: 1199,
    failed: 1,
    errors: [{ line: 1200 }],
  });
});

test("a dump that is cut short keeps its first keys", async () => {
  const dump = await Bun.file(join(import.meta.dir, "../../redis/dump.rdb")).bytes();
  const file = join(directory, "cut.rdb");
  writeFileSync(file, dump.subarray(0, -9));
  const { exitCode, stderr } = await run("import", "cut", file);
  expect([exitCode, stderr]).toEqual([78, expect.stringContaining("imported 14, failed 1")]);
  expect(stderr).toContain("its end is missing");
});

test("numbers in a Redis command over HTTP keep their digits", async () => {
  const post = async (body: string): Promise<unknown> =>
    (await fetch(`${node.url}/redis/digits/pipeline`, { method: "POST", body })).json();
  const words = ["12345678901234567890", "1.10", '{"id":[9007199254740993]}'];
  expect(await post(`[["RPUSH","n",${words.join()}],["LRANGE","n",0,2.0]]`)).toEqual([
    { result: 3 },
    { result: words },
  ]);
});

test("a key of a dump that is far above the bucket's limit is skipped before it is decoded", async () => {
  const large = `\0\x01a\x80\0\x50\0\0${"x".repeat(0x50_0000)}`;
  const body = older(`REDIS0012${large}\0\x01z\x011\xff${"\0".repeat(8)}`);
  const answer = await fetch(`${node.url}/v1/import/large-key`, { method: "POST", body });
  expect(await answer.json()).toMatchObject({
    imported: 1,
    errors: [{ code: "value-too-large", detail: expect.stringContaining('"a" is longer than 4') }],
  });
});

test("--quoting none keeps the quotes of a TSV file, by the command and by HTTP", async () => {
  const body = 'key\tvalue\na\t"Tea\nb\tSingle 12"\n';
  const file = join(directory, "titles.tsv");
  writeFileSync(file, body);
  await run("import", "titles-typed", file, "--quoting", "none");
  await fetch(`${node.url}/v1/import/titles-sent?quoting=none`, { method: "POST", body });
  for (const bucket of ["titles-typed", "titles-sent"])
    expect(await contentOf(bucket)).toEqual(['a="Tea', 'b=Single 12"']);
});

/**
 * How long another client waits while a node receives the worst bodies that it allows, and sends its largest responses:
 *
 *   bun bench/worst-bodies.ts [--only TEXT] [--rounds 5] [--seconds 5] [--short-lines-kib 2048]
 *
 * One node on loopback has the default limits. curl sends each shape as large as its route allows, while this process
 * reads a small key again and again. A round sends the shapes of one group in turn, each at least once, for at least
 * `--seconds`. Its figure is the longest wait. The goal is 100 ms for the median of the rounds.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { DEFAULT_HTTP_LIMITS } from "../src/http/request/limits.ts";
import { WHOLE_VALUE_BYTES_MAX } from "../src/quorum/whole-value.ts";
import { removeDirectory, temporaryDirectory } from "./support/cleanup.ts";
import { inMs, median, printTable, rangeText } from "./support/figures.ts";
import { startHutch } from "./support/servers.ts";

const { values: options } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "5" },
    "short-lines-kib": { type: "string", default: "2048" },
    seconds: { type: "string", default: "5" },
  },
});
const GOAL_MS = 100;
const ANSWER_SECONDS_MAX = 60;
const MIB = 1024 * 1024;
const SIBLINGS = 16;
/** An import may have any number of lines; with the default it takes seconds. */
const MANY_LINES_BYTES = Number(options["short-lines-kib"]) * 1024;
const { batchBytesMax, importLineBytesMax, jsonBytesMax } = DEFAULT_HTTP_LIMITS;
/** A larger value is streamed in chunks, which `bench large` measures. */
const valueBytesMax = WHOLE_VALUE_BYTES_MAX;

interface Shape {
  readonly name: string;
  /** `METHOD /path`. */
  readonly line: string;
  readonly body?: () => string | Uint8Array;
  readonly headers?: () => Readonly<Record<string, string>>;
}

/** `before`, as many `pieces` as fit into `bytes`, `after`. */
function filled(bytes: number, before: string, piece: string, after: string): string {
  const room = bytes - before.length - after.length;
  return before + piece.repeat(Math.floor(room / Buffer.byteLength(piece))) + after;
}

/** As many names as fit, no two alike. */
function names(bytes: number, before: string, after: string): string {
  const room = Math.floor((bytes - before.length - after.length) / '"0000000":"",'.length);
  const members = Array.from({ length: room }, (_, i) => `"${i.toString(36).padStart(7, "0")}":""`);
  return before + members.join(",") + after;
}

const PUT = '{"ops":[{"op":"put","bucket":"big","key":"k"';
const batch = (name: string, body: () => string): Shape => ({
  name: `batch: ${name}`,
  line: "POST /v1/batch",
  body,
});
const batchOf = (name: string, before: string, piece: string, after: string): Shape =>
  batch(name, () => filled(batchBytesMax, before, piece, after));
const lines = (name: string, mode: string, body: () => string): Shape => ({
  name: `import: ${name}`,
  line: `POST /v1/import/big?mode=${mode}`,
  body,
});
const lineOf = (name: string, mode: string, before: string, piece: string, after: string): Shape =>
  lines(name, mode, () => filled(importLineBytesMax, before, piece, after));
const properties = (name: string, body: () => string): Shape => ({
  name: `bucket: ${name}`,
  line: "PUT /v1/buckets/other",
  body,
});

const RECORD =
  '{"key":"k","record":{"v":1,"entries":[{"actor":"aaaaaaaaaaaaaaaaaaaaaaaa","counterMax":9,"values":[{"counter":9';
const NOTHING_MUCH: Shape = { name: "nothing much", line: "GET /v1/kv/small" };
const VALUE: Shape = {
  name: "value: zeros",
  line: "PUT /v1/kv/big/value",
  body: () => new Uint8Array(valueBytesMax),
  // A key that the node has seen would get the first response again, without a write.
  headers: () => ({ "Idempotency-Key": crypto.randomUUID() }),
};
const BATCHES: readonly Shape[] = [
  batchOf("empty objects", '{"ops":[', "{},", "{}]}"),
  batchOf("empty lists", '{"ops":[', "[],", "[]]}"),
  batchOf("numbers", '{"ops":[', "1,", "1]}"),
  batchOf("lists 30 deep", '{"ops":[', `${"[".repeat(30)}${"]".repeat(30)},`, "1]}"),
  batchOf("one long number", '{"ops":[', "1", "]}"),
  batchOf("spaces", '{"ops":[', " ", "]}"),
  batch("names", () => names(batchBytesMax, '{"ops":[{', "}]}")),
  batchOf("one long name", '{"ops":[{"', "\\n", '":1}]}'),
  batchOf("escaped quotes", `${PUT},"value":"`, '\\"', '"}]}'),
  batchOf("line ends", `${PUT},"value":"`, "\\n", '"}]}'),
  batchOf("backslashes", `${PUT},"value":"`, "\\\\", '"}]}'),
  batchOf("letters by number", `${PUT},"value":"`, "\\u00e9", '"}]}'),
  batchOf("emoji", `${PUT},"value":"`, "😀", '"}]}'),
  batchOf("base64 of +", `${PUT},"valueB64":"`, "++++", '"}]}'),
  batchOf("a long condition", `${PUT},"value":"","ifMatch":"`, " ", '*"}]}'),
  batchOf("a long context", `${PUT},"value":"","context":"`, "AAAA", '"}]}'),
  batchOf("a long key", '{"ops":[{"op":"get","bucket":"big","key":"', "k", '"}]}'),
  batch("1,000 values", () => {
    const value = "\\n".repeat(Math.floor(batchBytesMax / 2000) - 50);
    const ops = Array.from(
      { length: 1000 },
      (_, i) => `{"op":"put","bucket":"big","key":"many-${i}","value":"${value}"}`,
    );
    return `{"ops":[${ops.join()}]}`;
  }),
  batch("1,000 reads", () => {
    const ops = Array.from({ length: 1000 }, () => '{"op":"get","bucket":"pages","key":"0"}');
    return `{"ops":[${ops.join()}]}`;
  }),
];
const IMPORTS: readonly Shape[] = [
  lines("metadata", "write", () =>
    names(importLineBytesMax, '{"key":"k","value":"","meta":{', "}}"),
  ),
  lineOf("escaped quotes", "write", '{"key":"k","value":"', '\\"', '"}'),
  lineOf("a record's value", "merge", `${RECORD},"valueB64":"`, "AAAA", '"}]}]}}'),
  lineOf("a record's text", "merge", `${RECORD},"value":"`, "\\n", '"}]}]}}'),
  lineOf("a record's metadata", "merge", `${RECORD},"meta":[`, '["a",""],', '["a",""]]}]}]}}'),
  lines("empty lines", "write", () => filled(MANY_LINES_BYTES, "", "\n", "")),
  lines("lines of a letter", "write", () => filled(MANY_LINES_BYTES, "", "x\n", "")),
  lines("lines of an empty object", "write", () => filled(MANY_LINES_BYTES, "", "{}\n", "")),
  lineOf("one line of spaces", "write", "", " ", ""),
  lineOf("one line that is too long", "write", "", "x", "xxxxxxxxxx".repeat(10)),
];
const JSON_BODIES: readonly Shape[] = [
  properties("names", () => names(jsonBytesMax, "{", "}")),
  properties("anything", () => filled(jsonBytesMax, '{"cache":[', "{},", "{}]}")),
  properties("a long level", () => filled(jsonBytesMax, '{"consistency":"', "r=1,", '"}')),
  {
    name: "layout: empty changes",
    line: "POST /v1/cluster/layout/preview",
    body: () => filled(jsonBytesMax, '{"changes":[', "{},", "{}]}"),
  },
];
const PAGES: readonly Shape[] = [
  { name: "page of 16 MiB", line: "GET /v1/kv/pages?values=1" },
  {
    name: "page of 16 MiB, as lines",
    line: "GET /v1/kv/pages?values=1",
    headers: () => ({ Accept: "application/x-ndjson" }),
  },
  { name: "export", line: "GET /v1/export/pages" },
  { name: "a long cursor", line: `GET /v1/kv/pages?cursor=${"A".repeat(4096)}` },
];
const SIBLING_READS: readonly Shape[] = [
  { name: `${SIBLINGS} siblings of 1 MiB`, line: "GET /v1/kv/siblings/k" },
  {
    name: "the same as multipart",
    line: "GET /v1/kv/siblings/k",
    headers: () => ({ Accept: "multipart/mixed" }),
  },
  { name: "export of the same", line: "GET /v1/export/siblings" },
];
const GROUPS: Readonly<Record<string, readonly Shape[]>> = {
  "a value of 16 MiB": [VALUE],
  "batches of 16 MiB": BATCHES,
  "JSON bodies of 1 MiB": JSON_BODIES,
  "imports: a line of 32 MiB, or many short lines": IMPORTS,
  "pages and exports of 16 values of 1 MiB": PAGES,
  [`a key with ${SIBLINGS} siblings of 1 MiB, and its export`]: SIBLING_READS,
};

async function send(url: string, line: string, body?: string | Uint8Array): Promise<void> {
  const [method = "", path = ""] = line.split(" ");
  const answer = await fetch(url + path, { method, body: (body ?? null) as string | null });
  if (!answer.ok) throw new Error(`${line}: ${answer.status} ${await answer.text()}`);
}

/** Buckets that take what the shapes write and have what they read. */
async function prepare(url: string): Promise<void> {
  await send(url, "PUT /v1/kv/small/key", "value");
  await send(url, "PUT /v1/buckets/big", JSON.stringify({ valueBytesMax }));
  await send(url, "PUT /v1/buckets/siblings", JSON.stringify({ blindPut: "sibling" }));
  const text = new Uint8Array(MIB).fill(0x0a);
  for (let i = 0; i < 16; i++) await send(url, `PUT /v1/kv/pages/${i}`, text);
  for (let i = 0; i < SIBLINGS; i++) {
    text[0] = 0x30 + i;
    await send(url, "PUT /v1/kv/siblings/k", text);
  }
}

interface Sending {
  readonly status: string;
  readonly waitedMs: number;
  readonly tookMs: number;
}

/** `file` holds the body. curl is a process of its own, so nobody but the node can hold up the other client. */
async function sendShape(url: string, { line, headers }: Shape, file: string): Promise<Sending> {
  const [method = "", path = ""] = line.split(" ");
  const startMs = performance.now();
  const sending = Bun.spawn([
    "curl",
    ...["--silent", "--output", "/dev/null", "--write-out", "%{http_code}"],
    ...["--max-time", String(ANSWER_SECONDS_MAX), "--request", method],
    ...[
      "Expect:",
      ...Object.entries(headers?.() ?? {}).map(([name, value]) => `${name}: ${value}`),
    ].flatMap((header) => ["--header", header]),
    ...(method === "GET" ? [] : ["--data-binary", `@${file}`]),
    url + path,
  ]);
  let waitedMs = 0;
  while (sending.exitCode === null) {
    const askedMs = performance.now();
    await (await fetch(`${url}/v1/kv/small/key`)).text();
    waitedMs = Math.max(waitedMs, performance.now() - askedMs);
    await Bun.sleep(1);
  }
  const status = await new Response(sending.stdout).text();
  return { status, waitedMs, tookMs: performance.now() - startMs };
}

/** Returns the sendings of each shape. The body of a shape is the file in `directory` that its index names. */
async function runRound(
  url: string,
  shapes: readonly Shape[],
  directory: string,
): Promise<Sending[][]> {
  const sendings = shapes.map((): Sending[] => []);
  const endMs = performance.now() + Number(options.seconds) * 1000;
  for (let count = 0; count < shapes.length || performance.now() < endMs; count++) {
    const at = count % shapes.length;
    sendings[at]!.push(await sendShape(url, shapes[at]!, join(directory, `${at}`)));
  }
  return sendings;
}

function waitsOf(rounds: readonly (readonly Sending[])[]): object {
  const waits = rounds.map((round) => Math.max(...round.map(({ waitedMs }) => waitedMs)));
  const goal = median(waits) <= GOAL_MS ? "reached" : "MISSED";
  return { "longest wait, ms": rangeText(waits, inMs), goal };
}

/** Prints a row for each shape, and returns the figures of the group. */
async function measureGroup(url: string, group: string, shapes: readonly Shape[]): Promise<object> {
  const directory = temporaryDirectory("bodies");
  for (const [at, { body }] of shapes.entries())
    if (body !== undefined) await Bun.write(join(directory, `${at}`), body());
  // A collection of these bodies during a round would count as a wait.
  Bun.gc(true);
  const rounds: Sending[][][] = [];
  while (rounds.length < Number(options.rounds))
    rounds.push(await runRound(url, shapes, directory));
  removeDirectory(directory);
  const rows = shapes.map(({ name }, at) => {
    const own = rounds.map((round) => round[at]!);
    return {
      shape: name,
      sent: own.flat().length,
      status: [...new Set(own.flat().map(({ status }) => status))].join(),
      "took ms": Math.round(median(own.flat().map(({ tookMs }) => tookMs))),
      ...waitsOf(own),
    };
  });
  printTable(group, rows);
  return { group, shapes: shapes.length, ...waitsOf(rounds.map((round) => round.flat())) };
}

const node = await startHutch(["--log-level", "error"]);
const rows: object[] = [];
try {
  await prepare(node.url);
  // Code is compiled while it runs first.
  for (let i = 0; i < 3; i++) await sendShape(node.url, NOTHING_MUCH, "");
  for (const [group, all] of Object.entries(GROUPS)) {
    const shapes = all.filter(({ name }) => name.includes(options.only));
    if (shapes.length > 0) rows.push(await measureGroup(node.url, group, shapes));
  }
} finally {
  await node.stop();
}
printTable(`how long another client waited; the goal is ${GOAL_MS} ms`, rows);

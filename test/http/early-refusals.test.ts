/** Clients that send a whole body before they read hear why it was refused: over real connections, in the programs that people use. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { startHttpServer } from "../../src/bun/socket/http-server.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { createApp } from "../../src/http/app.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { type Front, startBehindSidecar } from "../sidecar/through.ts";
import { FakeAdmin } from "../support/fakes/fake-admin.ts";
import { KvSpy } from "../support/kv-spy.ts";
import { lacking, testUnless } from "../harness/skips.ts";

const clock = new BunClock();
const spy = await KvSpy.start();
const { kv } = spy;
const directory = mkdtempSync(join(tmpdir(), "hutch-early-refusals-"));
const SIZES = [1_200_000, 5_000_000];
/** What is refused before its body is read, and as what. */
const REFUSED: readonly (readonly [line: string, type: string, status: number])[] = [
  ["PUT /v1/kv/demo/large", "text/plain", 413],
  ["PUT /v1/kv/demo/%zz", "text/plain", 400],
  ["PUT /v1/nowhere", "text/plain", 404],
  ["POST /v1/kv/demo/a", "text/plain", 405],
  ["POST /v1/batch", "text/plain", 415],
  ["POST /v1/batch?consistancy=ALL", "application/json", 400],
];

beforeAll(async () => {
  for (const size of SIZES) await Bun.write(join(directory, String(size)), new Uint8Array(size));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** Each reads lines of `METHOD URL TYPE SIZE`, sends them, and prints the statuses. */
const PROGRAMS = {
  node: [
    "node",
    "--input-type=module",
    "-e",
    `import { readFileSync } from "node:fs";
     for (const line of readFileSync(0, "utf8").trim().split("\\n")) {
       const [method, url, type, size] = line.split(" ");
       const init = { method, body: new Uint8Array(Number(size)), headers: { "Content-Type": type } };
       console.log(await fetch(url, init).then(async (a) => (await a.json()).status, (e) => e.cause?.code));
     }`,
  ],
  "node, as a stream": [
    "node",
    "--input-type=module",
    "-e",
    `import { readFileSync } from "node:fs";
     for (const line of readFileSync(0, "utf8").trim().split("\\n")) {
       const [method, url, type, size] = line.split(" ");
       const body = new Blob([new Uint8Array(Number(size))]).stream();
       const init = { method, body, duplex: "half", headers: { "Content-Type": type } };
       console.log(await fetch(url, init).then(async (a) => (await a.json()).status, (e) => e.cause?.code));
     }`,
  ],
  python: [
    "python3",
    "-c",
    `import json, sys, urllib.request, urllib.error
for line in sys.stdin:
    method, url, kind, size = line.split()
    request = urllib.request.Request(url, bytes(int(size)), {"Content-Type": kind}, method=method)
    try: urllib.request.urlopen(request); print("accepted")
    except urllib.error.HTTPError as error: print(json.load(error)["status"])
    except Exception as error: print(error)`,
  ],
  curl: [
    "sh",
    "-c",
    `while read method url type size; do
       curl -s -g -X $method -H "Content-Type: $type" -H Expect: --data-binary @${directory}/$size "$url" | sed 's/.*"status":\\([0-9]*\\).*/\\1/'
     done`,
  ],
} as const;

describe.each([
  ["at a node", startHttpServer, 6],
  ["through a sidecar", startBehindSidecar, 2],
])("an early refusal %s", (_, start, filmCount) => {
  let server: Front;
  beforeAll(() => {
    const [admin, random, logger] = [new FakeAdmin(), new BunRandom(), silentLogger];
    const app = createApp({ kv, admin, random, clock, logger });
    server = start({ app, hostname: "127.0.0.1", port: 0, logger });
  });
  afterAll(() => server.stop(0));

  for (const [name, command] of Object.entries(PROGRAMS))
    testUnless(lacking(command[0]))(`reaches ${name}`, async () => {
      const cases = SIZES.flatMap((size) => REFUSED.map((refused) => [...refused, size] as const));
      const lines = cases.map(([line, type, , size]) => {
        const [method, path] = line.split(" ");
        return `${method} http://127.0.0.1:${server.port}${path} ${type} ${size}`;
      });
      const input = new TextEncoder().encode(`${lines.join("\n")}\n`);
      const program = Bun.spawn([...command], { stdin: input, stdout: "pipe", stderr: "inherit" });
      const statuses = (await new Response(program.stdout).text()).trim().split("\n");
      expect(cases.map(([line, , , size], i) => `${line} ${size} ${statuses[i]}`)).toEqual(
        cases.map(([line, , status, size]) => `${line} ${size} ${status}`),
      );
      expect(spy.writeCount).toBe(0);
    });

  test("reaches curl in the middle of a film, from a file and from a pipe", async () => {
    const film = join(directory, "film");
    await Bun.write(film, "");
    truncateSync(film, 200_000_000);
    const url = `http://127.0.0.1:${server.port}/v1/kv/demo/film`;
    for (const upload of [`curl -sS -T ${film}`, `cat ${film} | curl -sS -T -`])
      for (const expects of ["", "-H Expect:"]) {
        // What is lost is lost by chance.
        const command = `for i in $(seq ${filmCount}); do ${upload} ${expects} ${url}; done`;
        const program = Bun.spawn(["sh", "-c", command], { stdout: "pipe", stderr: "pipe" });
        const said = (await program.stdout.text()).trim().split("\n");
        expect(`${upload} ${expects}: ${await program.stderr.text()}`).toEndWith(": ");
        expect(said).toHaveLength(filmCount);
        for (const line of said)
          expect(JSON.parse(line).detail).toContain(
            "`hutch buckets set demo --value-bytes-max SIZE`",
          );
      }
  });

  test("leaves the connection as it was: the next request on it is the next one", async () => {
    const replies: string[] = [];
    const socket = await Bun.connect({
      hostname: "127.0.0.1",
      port: server.port,
      socket: { data: (_, data) => void replies.push(data.toString()) },
    });
    const inner = "DELETE /v1/kv/demo/a HTTP/1.1\r\nHost: localhost\r\n\r\n";
    const head = `PUT /v1/nowhere HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${inner.length}\r\n\r\n`;
    socket.write(`${head}${inner}GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    await clock.sleep(200);
    const statuses = [...replies.join("").matchAll(/HTTP\/1\.1 (\d{3})/g)].map(([, code]) => code);
    expect(statuses).toEqual(["404", "200"]);
    socket.end();
  });
});

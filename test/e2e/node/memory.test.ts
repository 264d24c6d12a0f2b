/** A node with little memory refuses large bodies before they fill it, through whichever door they come. */
// Needs real time.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { type NodeProcess, hutch, withDirectory, withNode } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

const LIMIT_MIB = 256;
const WRITERS = 32;
const FOR_MS = 2000;
/** A slow machine goes on until enough writes were accepted. */
const OVERTIME_MS_MAX = 90_000;
const VALUE = Buffer.alloc(675_000, 7).toString("base64"); // 0.9 MB

/** What the kernel cannot take back, in MiB. */
function heldBy(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const held = [...status.matchAll(/Rss(?:Anon|Shmem):\s+(\d+) kB/g)];
  return held.reduce((sum, [, kib]) => sum + Number(kib), 0) / 1024;
}

const value = (writer: number, turn: number): string => `${writer}-${turn}-${VALUE}`;
const DOORS: Readonly<Record<string, (writer: number, turn: number) => [string, RequestInit]>> = {
  "single writes": (writer, turn) => [
    `/v1/kv/b/${writer}-${turn}`,
    { method: "PUT", body: value(writer, turn) },
  ],
  batches: (writer, turn) => {
    const ops = [0, 1].map((i) => ({
      op: "put",
      bucket: "b",
      key: `${writer}-${turn}-${i}`,
      value: value(writer, turn),
    }));
    return ["/v1/batch", { method: "POST", body: JSON.stringify({ ops }) }];
  },
  imports: (writer, turn) => {
    const lines = [0, 1, 2].map((i) =>
      JSON.stringify({ key: `${writer}-${turn}-${i}`, value: value(writer, turn) }),
    );
    const headers = { "Content-Type": "application/x-ndjson" };
    return ["/v1/import/b", { method: "POST", headers, body: lines.join("\n") }];
  },
};

test.each(Object.keys(DOORS))(
  `${WRITERS} writers of 0.9 MB and ${LIMIT_MIB} MiB: %s`,
  async (door) => {
    await withNode(
      async ({ url, child }) => {
        const statuses = new Map<number, number>();
        let heldMax = 0;
        const look = setInterval(() => (heldMax = Math.max(heldMax, heldBy(child.pid))), 5);
        const endMs = performance.now() + FOR_MS;
        const accepted = (): number => (statuses.get(200) ?? 0) + (statuses.get(204) ?? 0);
        const isOver = (): boolean =>
          performance.now() >= endMs + (accepted() > WRITERS / 4 ? 0 : OVERTIME_MS_MAX);
        const write = async (writer: number): Promise<void> => {
          for (let turn = 0; !isOver(); turn++) {
            const [path, init] = DOORS[door]!(writer, turn);
            const { status } = await fetch(url + path, init);
            statuses.set(status, (statuses.get(status) ?? 0) + 1);
            if (status === 503) await Bun.sleep(100);
          }
        };
        const writers = Array.from({ length: WRITERS }, (_, writer) => write(writer));
        await Promise.all(writers).finally(() => clearInterval(look));
        expect(heldMax).toBeLessThan(LIMIT_MIB);
        expect([...statuses.keys()].filter((each) => ![200, 204, 503].includes(each))).toEqual([]);
        // It goes on taking what fits.
        expect(accepted()).toBeGreaterThan(WRITERS / 4);
      },
      ["--memory-limit", `${LIMIT_MIB}MiB`],
    );
  },
);

const LIMITED = ["--memory-limit", `${LIMIT_MIB}MiB`];
const put = async (url: string, body: string, headers = {}): Promise<number> =>
  (await fetch(url, { method: "PUT", body, headers })).status;

const PAGE = "p".repeat(60_000);

async function fillCache(node: NodeProcess, count: number): Promise<void> {
  expect(await put(`${node.url}/v1/buckets/c`, `{"cache":{"bytesMax":"200MiB"}}`)).toBe(200);
  for (let at = 0; at < count; at++) expect(await put(node.key("c", `${at}`), PAGE)).toBe(204);
}

test("a cache of 200 MiB and decoded collections leave room for durable buckets", async () => {
  await withNode(async (node) => {
    await fillCache(node, 3600);
    expect(await put(node.key("durable", "first"), VALUE)).toBe(204);
    const type = { "Content-Type": "application/vnd.hutch.zset+json" };
    for (let set = 0; set < 150; set++) {
      const members = Array.from({ length: 3000 }, (_, at) => `"${set}:${at}":${at}`);
      expect(await put(node.key("app", `z${set}`), `{${members}}`, type)).toBe(204);
      const first = await fetch(`${node.url}/redis/app/zrange/z${set}/0/0`);
      expect(await first.json()).toEqual({ result: [`${set}:0`] });
    }
    expect(await put(node.key("durable", "second"), VALUE)).toBe(204);
  }, LIMITED);
});

test("a cache returns the memory of expired entries to the system", async () => {
  await withNode(
    async (node) => {
      const emptyMiB = heldBy(node.child.pid);
      await fillCache(node, 1500);
      expect(heldBy(node.child.pid)).toBeGreaterThan(emptyMiB + 70);
      for (let at = 1; at < 1500; at++) {
        const headers = { Authorization: "Bearer x" };
        expect((await fetch(`${node.url}/redis/c/pexpire/${at}/1`, { headers })).ok).toBe(true);
      }
      await until(
        "the memory is returned",
        () => heldBy(node.child.pid),
        (mib) => mib <= emptyMiB + 50,
      );
      expect(await (await fetch(node.key("c", "0"))).text()).toBe(PAGE);
    },
    ["--memory-limit", "450MiB"],
  );
});

const MIB = 1024 * 1024;

/** Adds siblings of control characters, which a backup spells in six bytes each. Returns the refusal, if any. */
async function addSiblings(node: NodeProcess, key: string, count: number): Promise<string> {
  expect(await put(`${node.url}/v1/buckets/b`, '{"blindPut":"sibling"}')).toBe(200);
  for (let at = 0; at < count; at++) {
    const send = () =>
      fetch(node.key("b", key), { method: "PUT", body: `${at}`.padEnd(MIB, "\0") });
    const response = await until("the node has room", send, ({ status }) => status !== 503);
    if (!response.ok) return response.text();
  }
  return "";
}

test("siblings stay within the memory limit, and a node restores those that it has accepted", () =>
  withDirectory(async (place) => {
    await withNode(async (node) => {
      let heldMax = 0;
      const look = setInterval(() => (heldMax = Math.max(heldMax, heldBy(node.child.pid))), 5);
      const refusal = await addSiblings(node, "k", 38).finally(() => clearInterval(look));
      expect(heldMax).toBeLessThan(LIMIT_MIB);
      expect(JSON.parse(refusal)).toMatchObject({
        code: "too-many-siblings",
        key: "k",
        siblings: 7,
      });
      expect(refusal).toContain("memory-limit");
      expect((await hutch(["snapshot", "save", place, "--url", node.url])).exitCode).toBe(0);
      const limit = '{"strong":true,"valueBytesMax":16777216}';
      expect(await put(`${node.url}/v1/buckets/s`, limit)).toBe(200);
      const send = () => put(node.key("s", "k"), "v".repeat(7 * MIB));
      expect(await until("the node has room", send, (status) => status !== 503)).toBe(413);
    }, LIMITED);
    await withNode(async (node) => {
      const { stdout } = await hutch(["snapshot", "restore", place, "--yes", "--url", node.url]);
      expect(stdout).toBe("restored 1 key\n");
      const { siblings } = await (await fetch(node.key("b", "k"))).json();
      const sent = [0, 1, 2, 3, 4, 5].map((at) => Bun.hash(`${at}`.padEnd(MIB, "\0")));
      expect(new Set(siblings.map(({ value }) => Bun.hash(value)))).toEqual(new Set(sent));
    }, LIMITED);
  }));

test("a key that can never fit fails at once, and the others are restored and imported", () =>
  withDirectory(async (place) => {
    await withNode(async (node) => {
      expect(await addSiblings(node, "big", 4)).toBe("");
      for (const key of ["a", "z"]) expect(await put(node.key("b", key), "v")).toBe(204);
      expect((await hutch(["snapshot", "save", place, "--url", node.url])).exitCode).toBe(0);
    });
    await withNode(
      async ({ url }) => {
        const run = await hutch(["snapshot", "restore", place, "--yes", "--url", url]);
        expect([run.exitCode, run.stdout]).toEqual([78, "restored 2 keys\n"]);
        expect(run.stderr).toMatch(/key "big": .*memory-limit/);
        expect(run.stderr).not.toContain("trying again");
        const values = { big: "v".repeat(5 * MIB), small: "v" };
        const lines = Object.entries(values).map(([key, value]) => JSON.stringify({ key, value }));
        const headers = { "Content-Type": "application/x-ndjson" };
        const request = { method: "POST", headers, body: lines.join("\n") };
        expect(await (await fetch(`${url}/v1/import/c`, request)).json()).toMatchObject({
          imported: 1,
          errors: [{ key: "big", detail: expect.stringContaining("memory-limit") }],
        });
      },
      ["--memory-limit", "170MiB"],
    );
  }));

test("doctor names a lasting lack of memory", async () => {
  await withNode(
    async (node) => {
      expect(await put(node.key("b", "k"), "v")).toBe(503);
      while (!(await (await fetch(`${node.url}/v1/admin/facts`)).text()).includes("memoryShortage"))
        await Bun.sleep(100);
      const { exitCode, stdout } = await hutch(["doctor", "--url", node.url]);
      expect([exitCode, stdout]).toEqual([1, expect.stringContaining("lack of memory")]);
    },
    ["--memory-limit", "4MiB"],
  );
});

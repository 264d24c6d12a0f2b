/** Values that lie in chunks, through any node of a simulated cluster, over HTTP and while everything goes wrong. */
import { describe, expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import "../../src/bun/native-kernels.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { sliced } from "../support/long-run.ts";
import {
  LONG_UPLOADS,
  LargeRun,
  chunksIn,
  lastChunks,
  lateMark,
  missedTicket,
  staleTicket,
  onlyCopyOfKeys,
  readRequest,
} from "./large.scenes.ts";

const MIB = 1024 * 1024;
/** No part of it looks like another one. */
const textOf = (length: number, mark = "film"): string => {
  let text = "";
  for (let at = 0; text.length < length; at++) text += `${mark} ${at}\n`;
  return text.slice(0, length);
};

function filmCluster(seed: string, nodes = 3, flags = {}) {
  const cluster = new SimCluster(seed, { nodes, flags }).form();
  const body = `{"valueBytesMax":"1GiB"}`;
  expect(cluster.request(0, "/v1/buckets/films", { method: "PUT", body }).status).toBe(200);
  const send = (node: number, key: string, init: RequestInit = {}) =>
    cluster.request(node, `/v1/kv/films/${key}`, init);
  const put = (node: number, key: string, sent: string, headers = {}) =>
    send(node, key, { method: "PUT", body: sent, headers });
  return { cluster, send, put };
}

describe("a value in chunks", () => {
  const text = textOf(1.3 * MIB);

  test("comes back whole and in parts, through any node, with all that belongs to it", () => {
    const { cluster, send, put } = filmCluster("parts");
    const headers = { "Content-Type": "video/mp4", "X-Meta-Title": "Alice" };
    expect(put(0, "a", text, headers).status).toBe(204);
    for (const node of [0, 1, 2]) {
      const whole = send(node, "a");
      expect([whole.status, whole.headers.get("content-type")]).toEqual([200, "video/mp4"]);
      expect(whole.headers.get("x-meta-title")).toBe("Alice");
      expect([...whole.headers.keys()].filter((name) => name.includes("chunks"))).toEqual([]);
      expect(whole.text === text).toBe(true);
      const part = send(node, "a", { headers: { Range: "bytes=262140-262149" } });
      expect([part.status, part.text]).toEqual([206, text.slice(262140, 262150)]);
      expect(part.headers.get("content-range")).toBe(`bytes 262140-262149/${text.length}`);
      const end = send(node, "a", { headers: { Range: "bytes=-5" } });
      expect(end.text).toBe(text.slice(-5));
    }
    expect(send(1, "a", { headers: { Range: "bytes=99999999-" } }).status).toBe(416);
    const head = send(2, "a", { method: "HEAD" });
    expect(head.headers.get("content-length")).toBe(String(text.length));
    const page = cluster.request(1, "/v1/kv/films?values=1").text;
    expect(JSON.parse(page).keys).toMatchObject([{ key: "a", size: text.length, large: true }]);
  });

  test("leaves others their turn while it is read, though all of it is on this node", () => {
    const { cluster, put } = filmCluster("turns", 1);
    put(0, "a", text);
    const { clients } = cluster.clusterOf(0);
    let partsAtTurn = Infinity;
    let parts = 0;
    const readAll = async (): Promise<void> => {
      const { siblings } = await clients.keys.read("films", utf8("a"), readRequest(clients));
      const large = siblings[0]!.large!;
      const { clock } = cluster.machines[0]!;
      void clock.sleep(0).then(() => (partsAtTurn = parts));
      // The simulator shuffles events of one instant, whereas a real turn follows those asked for earlier.
      const sleep = clock.sleep.bind(clock);
      clock.sleep = (ms) => sleep(Math.max(ms, 0.001));
      for await (const _ of clients.keys.readLarge("films", large, 0, large.sizeBytes)) parts++;
    };
    cluster.world.runUntil(readAll());
    expect(parts).toBe(6);
    expect(partsAtTurn).toBeLessThan(3);
  });

  test("is nothing that a batch, a change or a command gives or takes", () => {
    const { cluster, send, put } = filmCluster("whole only");
    put(0, "a", text);
    const body = `{"ops":[{"op":"get","bucket":"films","key":"a"}]}`;
    const batch = cluster.request(1, "/v1/batch", { method: "POST", body });
    expect(JSON.parse(batch.text).results[0].problem.code).toBe("value-too-large");
    expect(send(1, "a", { method: "PATCH", body: `{"increment":1}` }).status).toBe(409);
    expect(cluster.request(2, "/redis/films/get/a").text).toContain("use a GET");
    const exported = cluster.request(2, "/v1/export/films").text;
    expect(exported).toContain(`"large":{"size":${text.length}}`);
    const taken = cluster.request(0, "/v1/import/films", { method: "POST", body: exported });
    expect(taken.text).toContain("exports have no values that lie in chunks");
    expect(send(1, "a", { method: "HEAD" }).headers.get("content-length")).toBe(`${text.length}`);
  });

  test("is replaced, deleted, refused and repeated as every value is", () => {
    const { send, put } = filmCluster("as others");
    const retried = { "Idempotency-Key": "k1" };
    const first = put(0, "a", text, retried);
    const again = put(1, "a", text, retried);
    expect([again.status, again.headers.get("etag")]).toEqual([204, first.headers.get("etag")]);
    expect(put(1, "a", `${text}!`, retried).status).toBe(422);
    expect(put(2, "a", text, { "If-None-Match": "*" }).status).toBe(412);
    const match = { "If-Match": first.headers.get("etag")! };
    expect(put(2, "a", textOf(1.1 * MIB, "other"), match).status).toBe(204);
    expect(send(0, "a").text.startsWith("other 0")).toBe(true);
    expect(put(0, "a", "short").status).toBe(204);
    expect(send(1, "a").text).toBe("short");
    put(0, "a", text);
    expect(send(1, "a", { method: "DELETE" }).status).toBe(204);
    expect(send(2, "a").status).toBe(404);
  });

  test("two that are equal are one, others siblings that tell their size", () => {
    const { cluster, send, put } = filmCluster("siblings");
    const body = `{"blindPut":"sibling"}`;
    cluster.request(0, "/v1/buckets/films", { method: "PATCH", body });
    put(0, "a", text);
    put(1, "a", text);
    expect(send(2, "a").text === text).toBe(true);
    put(1, "a", textOf(1.1 * MIB, "other"));
    const both = send(2, "a");
    expect(both.status).toBe(300);
    const { siblings } = JSON.parse(both.text);
    const sizes = siblings.map(({ size }: { size: number }) => size);
    expect(sizes.toSorted()).toEqual([Math.floor(1.1 * MIB), text.length]);
    expect(send(0, `a?dot=${siblings[1].dot}`).text === text).toBe(true);
  });

  test("above what the bucket takes is refused, and nothing is there", () => {
    const { cluster, send, put } = filmCluster("too much");
    const body = `{"valueBytesMax":"17MiB"}`;
    cluster.request(0, "/v1/buckets/films", { method: "PATCH", body });
    const refused = put(0, "a", "x", { "Content-Length": `${17 * MIB + 1}` });
    expect([refused.status, refused.text]).toEqual([413, expect.stringContaining("hutch buckets")]);
    expect(send(1, "a").status).toBe(404);
  });

  test("is there on a node alone, after a restart, too", () => {
    const { cluster, send, put } = filmCluster("alone", 1);
    expect(put(0, "a", text).status).toBe(204);
    cluster.powerLoss(0);
    cluster.restart(0);
    cluster.world.run(5000);
    expect(send(0, "a").text === text).toBe(true);
  });
});

test("a node that has missed how many chunks there are deletes them all", () => {
  expect(missedTicket(1)).toBe("");
});

test("so does one whose copy of the ticket no repair brings up to date", () => {
  expect(staleTicket(1)).toBe("");
});

test("the room of an old value comes back, though deletions that came after it are long forgotten", () => {
  const delays = { requestTimeoutMaxMs: "2s", hintTtlMs: "3s", driftMaxMs: "1s", gcDelayMs: "7s" };
  const { cluster, send, put } = filmCluster("old", 3, delays);
  put(0, "old", textOf(1.1 * MIB));
  cluster.world.run(20_000);
  for (let number = 0; number < 100; number++) {
    cluster.request(0, `/v1/kv/others/${number}`, { method: "PUT", body: "x" });
    cluster.request(0, `/v1/kv/others/${number}`, { method: "DELETE" });
  }
  cluster.world.run(20_000);
  expect(chunksIn(cluster).size).toBe(1);
  send(0, "old", { method: "DELETE" });
  cluster.world.run(40_000);
  expect(chunksIn(cluster).size).toBe(0);
});

test("a value is acknowledged when its last chunks are stored, and not before", () => {
  expect(lastChunks(1)).toBe("");
});

for (const [name, scene] of Object.entries(LONG_UPLOADS)) test(name, scene);

test("chunks stay while an owner that may have the only key is cut off", () => {
  expect(onlyCopyOfKeys(1)).toBe("");
});

test("a node whose disk hangs gives a new value from the others' copies", () => {
  const { cluster, send, put } = filmCluster("hanging");
  const text = textOf(1.3 * MIB);
  cluster.machines[1]!.disk.faults.syncDelayMs = "never";
  expect(put(0, "a", text).status).toBe(204);
  const startMs = cluster.nowMs;
  expect(send(1, "a").text === text).toBe(true);
  expect(cluster.nowMs - startMs).toBeLessThan(10_000);
});

test("a disk that fills in the middle: 507, nothing is there, and the room comes back at once", () => {
  const { cluster, send, put } = filmCluster("full", 1);
  put(0, "before", "x");
  const { disk } = cluster.machines[0]!;
  disk.faults.quotaBytes = disk.image.usedBytes() + 900_000;
  // Nothing that compression could make smaller.
  const refused = put(0, "a", new Prng("film").bytes(MIB).toBase64());
  expect([refused.status, JSON.parse(refused.text).code]).toEqual([507, "disk-full"]);
  expect(send(0, "a").status).toBe(404);
  cluster.world.run(5000);
  expect(chunksIn(cluster).size).toBe(0);
  expect(send(0, "before").text).toBe("x");
});

describe("every reader who reads to the end has one value as it was sent, and what nobody needs goes", () => {
  test.each(freshSeeds(sliced(2, 1)))("seed %d", (seed) => {
    expect(new LargeRun(seed).run()).toBe("");
  });
});

test("chunks that came while the sweep wrote their ticket anew go with the others", () => {
  expect(lateMark(1)).toBe("");
});

/** The route of a write, through every kind of bucket. */
import { describe, expect, test } from "bun:test";
import { ScriptedCluster, codeOf, every } from "../../../support/scripted-cluster.ts";
import { SpanBook } from "../../../support/span-book.ts";

const KINDS = {
  ordinary: { strong: false },
  strong: { strong: true },
  cache: { cache: { bytesMax: 4 * 1024 * 1024, policy: "lru" } },
};
const PATH = "/v1/kv/demo/k";
const ONCE = { "Idempotency-Key": "once" };
const TRACED = { traceparent: `00-${"1".repeat(32)}-${"2".repeat(16)}-01` };
const LARGE = "v".repeat(100_000);

/** `first` decides the key `k`, and `entry` is no replica of it. */
function start(kind: string) {
  const books = new Map();
  const cluster = new ScriptedCluster(4, {
    ports: ({ name }) => ({ tracer: books.getOrInsert(name, new SpanBook()) }),
  });
  cluster.nodes[0].setBucket("demo", KINDS[kind]);
  cluster.pass(3000);
  const [first, second, , entry] = cluster.walk("k");
  const send = (path, sent) => cluster.sim.send(entry.index, path, sent);
  const put = (body, headers = {}) => send(PATH, { method: "PUT", body, headers });
  expect(cluster.run(put("old")).status).toBe(204);
  return { cluster, books, first, second, entry, send, put };
}

describe.each(Object.keys(KINDS))("%s", (kind) => {
  test("a refusal is no answer to a write that a silent node may have stored", () => {
    const { cluster, first, entry, put } = start(kind);
    cluster.intercept = every("coordinate", "mute", first);
    const writing = put("new", ONCE);
    cluster.pass(50);
    cluster.intercept = undefined;
    const { gate } = first.clients.strong;
    // A cache cannot be read-only, so its primary begins to shut down.
    if (kind === "cache") gate.isClosed = true;
    else entry.setBucket("demo", { ...KINDS[kind], readOnly: true });
    const { status } = cluster.run(writing);
    gate.isClosed = false;
    expect(cluster.countSent("coordinate")).toBeGreaterThan(2);
    expect([status, cluster.sim.request(entry.index, PATH).text]).toEqual([504, "new"]);
  });

  test("only a candidate after a silent one hears that the write may be stored", () => {
    for (const fault of ["mute", "refused"]) {
      const { cluster, first, put } = start(kind);
      cluster.sent.length = 0;
      const isFirst = () => cluster.countSent("coordinate") === 1;
      cluster.intercept = (sent) =>
        isFirst() ? every("coordinate", fault, first)(sent) : undefined;
      expect(cluster.run(put("new", ONCE)).status).toBe(204);
      const offers = cluster.sent.filter(({ request }) => request.kind === "coordinate");
      expect(offers.slice(0, 2).map(({ request }) => request.mayBeStored)).toEqual([
        false,
        fault === "mute",
      ]);
    }
  });

  test("the reply to a write does not bring a large value back", () => {
    const { cluster, entry, send, put } = start(kind);
    const redis = (...words) =>
      send("/redis/demo", { method: "POST", body: JSON.stringify(words) });
    const { counters } = entry.local.peers;
    const shown = { Prefer: "return=representation" };
    const before = counters.bytesIn;
    expect(cluster.run(put(LARGE, shown)).text).toBe(LARGE);
    cluster.run(redis("DEL", "k"));
    cluster.run(redis("HSET", "k", "large", LARGE));
    expect(cluster.run(redis("HSET", "k", "small", "1")).text).toContain('"result":1');
    expect(counters.bytesIn - before).toBeLessThan(LARGE.length / 10);
  });

  test.each([
    ["late", 1300, "accepted"],
    ["silent", "mute", "write-indeterminate"],
  ])("the wait for a %s node is reported with its name", (_, fault, code) => {
    const { cluster, first, entry } = start(kind);
    const heard = [];
    const waits = { tellingMs: 1000, waited: (phase, _ms, node) => heard.push([phase, node]) };
    cluster.intercept = every("coordinate", fault, first);
    const condition = { kind: "if-match", etags: "*" };
    expect(codeOf(() => entry.put("k", "new", { waits, condition, timeoutMs: 2000 }))).toBe(code);
    expect(heard).toEqual([["forward", first.name]]);
  });

  test("a traced write has a span on both nodes", () => {
    const { cluster, books, first, entry, put } = start(kind);
    for (const book of books.values()) book.spans.length = 0;
    cluster.run(put("new", TRACED));
    const namesAt = (node) => books.get(node.name).spans.map(({ name }) => name);
    expect(namesAt(entry)).toContain("peer coordinate");
    expect(namesAt(first)).toContain("answer coordinate");
  });
});

test("a touch that a silent node may have stored is not refused", () => {
  const { cluster, first, entry } = start("ordinary");
  cluster.intercept = every("coordinate", "mute", first);
  const touch = { kind: "touch", expiry: { kind: "after", ttlMs: 60_000 } };
  const touching = entry.begin.put("k", "", touch);
  cluster.pass(50);
  for (const node of cluster.nodes) node.fault = "refused";
  cluster.intercept = undefined;
  expect(codeOf(() => cluster.run(touching))).toBe("write-indeterminate");
});

test("a large strong write that a replica passes to the leader gets the leader's whole response", () => {
  const { cluster, first, second, entry, put } = start("strong");
  cluster.intercept = (sent) =>
    sent.from === entry ? every("coordinate", "refused", first)(sent) : undefined;
  const written = cluster.run(put(LARGE, { Prefer: "return=representation" }));
  expect(cluster.sent.findLast(({ request }) => request.kind === "coordinate").from).toBe(second);
  const read = cluster.sim.request(first.index, PATH);
  const shown = ({ text, headers }) => [text, headers.get("ETag"), headers.get("X-Fencing-Token")];
  expect(shown(written)).toEqual(shown(read));
  expect(shown(written)).not.toContain(null);
});

/** The holder of a lease, with the client's own code, on simulated nodes: answers that are lost, and a return at a bad moment. */
import { expect, test } from "bun:test";
import type { Lease } from "../../src/client/operations/lease.ts";
import { HutchClient } from "../../src/client/index.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { clientBeside } from "../support/client-beside.ts";

/** Three nodes with a strong bucket, and one client. */
function leaseCluster(seed: string, options: { readonly timeoutMs: number }) {
  const cluster = new SimCluster(seed, { nodes: 3 }).form();
  cluster.request(0, "/v1/buckets/locks", { method: "PUT", body: `{"strong":true}` });
  const network = { isDown: false, isCut: false, isLosingAnswers: false, delayMs: 0, sleptMs: 0 };
  const send = async (url: string, init: RequestInit): Promise<Response> => {
    const { pathname } = new URL(url);
    if (network.isDown) throw Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
    if (network.isCut) return new Promise(() => undefined);
    const heard = await cluster.send(0, pathname, init);
    if (network.isLosingAnswers) return new Promise(() => undefined);
    if (network.delayMs > 0) await cluster.sleep(network.delayMs);
    if (typeof heard === "string") throw new Error(heard);
    const { status, headers, text } = heard;
    return new Response(status === 204 ? null : text, { status, headers });
  };
  const alarm = (ms: number, ring: () => void): (() => void) => {
    let isWanted = true;
    cluster.after(ms, () => isWanted && ring());
    return () => void (isWanted = false);
  };
  let keys = 0;
  const newIdempotencyKey = (): string => `key-${++keys}`;
  const nowMs = (): number => cluster.nowMs;
  const wallMs = (): number => cluster.nowMs + network.sleptMs;
  const platform = { send, alarm, nowMs, wallMs, newIdempotencyKey, random: () => 0.5 };
  const locks = new HutchClient({ urls: ["http://n1"], platform, ...options }).bucket("locks");
  const take = (ttl = "30s") => cluster.world.runUntil(locks.lease("job", { ttl }));
  const release = (lease: Lease) => cluster.world.runUntil(lease.release());
  return { cluster, locks, network, take, release };
}

test("a lease whose renewal was done, and not answered, is still held", () => {
  const { cluster, network, take } = leaseCluster("renewal", { timeoutMs: 2000 });
  const lease = take()!;
  cluster.world.run(9000);
  network.isLosingAnswers = true;
  cluster.world.run(4000);
  network.isLosingAnswers = false;
  cluster.world.run(60_000);
  expect(lease.signal.reason?.message).toBeUndefined();
  expect(take()).toBeUndefined();
});

test("a lease that is released while it is being renewed is free at once", () => {
  const { cluster, network, take, release } = leaseCluster("release", { timeoutMs: 10_000 });
  const lease = take()!;
  network.delayMs = 500;
  cluster.world.run(10_200);
  release(lease);
  expect(take()?.fencingToken).toBeGreaterThan(lease.fencingToken);
});

test("a lease is free at once when nobody has answered its last renewal, too", () => {
  const { cluster, network, take, release } = leaseCluster("unanswered", { timeoutMs: 1000 });
  const lease = take()!;
  network.isLosingAnswers = true;
  cluster.world.run(11_200);
  network.isLosingAnswers = false;
  release(lease);
  expect(take()?.fencingToken).toBeGreaterThan(lease.fencingToken);
});

test("who could not renew a lease in time has lost it, and takes nothing from the next holder", () => {
  const { cluster, network, take, release } = leaseCluster("lost", { timeoutMs: 2000 });
  const lease = take()!;
  network.isCut = true;
  cluster.world.run(26_000);
  expect(lease.signal.aborted).toBe(false);
  cluster.world.run(1100);
  expect(lease.signal.reason.message).toContain("not renewed in time");
  cluster.world.run(5000);
  network.isCut = false;
  const next = take()!;
  expect(next.fencingToken).toBeGreaterThan(lease.fencingToken);
  release(lease);
  expect(take()).toBeUndefined();
});

test("a lease whose time was over before its answer came is nobody's", () => {
  const { network, take } = leaseCluster("late", { timeoutMs: 10_000 });
  network.delayMs = 4800;
  expect(() => take("5s")).toThrow("use a longer ttl");
  network.delayMs = 0;
  expect(take()?.signal.aborted).toBe(false);
});

test("a holder whose machine has slept for longer than the TTL sees at once that the lease is lost", () => {
  const { network, take } = leaseCluster("sleep", { timeoutMs: 2000 });
  const lease = take()!;
  network.sleptMs = 60_000;
  expect(lease.signal.reason).toMatchObject({ code: "lease-lost" });
});

test.each([0, 400, 800, 1200, 1600])(
  "leases of 5 s outlast a leader that hangs after %d ms, at replicas and at other nodes",
  (afterMs) => {
    const cluster = new SimCluster(`hang/${afterMs}`, {
      nodes: 5,
      flags: { preset: "lan" },
    }).form();
    cluster.request(0, "/v1/buckets/locks", { method: "PUT", body: `{"strong":true}` });
    const keys = Array.from({ length: 100 }, (_, at) => `job${at}`);
    const leases = [1, 2, 3, 4].map((node) => {
      const key = keys.find((each, at) => {
        const owners = cluster.ownersOf("locks", each);
        return at % 4 === node - 1 && owners[0] === 0;
      })!;
      const locks = clientBeside(cluster, node).bucket("locks");
      return cluster.world.runUntil(locks.lease(key, { ttl: "5s" }))!;
    });
    cluster.world.run(afterMs);
    cluster.machines[0]!.pause(20_000);
    cluster.world.run(30_000);
    expect(leases.filter(({ signal }) => signal.aborted).map(({ key }) => key)).toEqual([]);
  },
);

test.each(["isDown", "isCut", "isLosingAnswers"])("a standby waits while its node %s", (fault) => {
  const { cluster, locks, network, take } = leaseCluster("standby", { timeoutMs: 2000 });
  const standby = (options) => cluster.world.runUntil(locks.lease("job", options));
  // With the long TTL, a take without a response must be recognised as the standby's own.
  for (const ttl of ["5s", "1h"]) {
    network[fault] = true;
    cluster.after(6000, () => (network[fault] = false));
    const lease = standby({ ttl, wait: "1m" })!;
    expect([lease.signal.aborted, take()]).toEqual([false, undefined]);
    cluster.world.runUntil(lease.release());
  }
  network[fault] = true;
  const startMs = cluster.nowMs;
  expect(() => standby({ wait: "20s" })).toThrow("Cannot");
  expect(cluster.nowMs - startMs).toBeWithin(20_000, 23_000);
  const stop = new AbortController();
  cluster.after(5000, () => stop.abort(new Error("enough")));
  expect(() => standby({ wait: "10m", signal: stop.signal })).toThrow("enough");
});

test("a standby does not wait where the bucket is not strong", () => {
  const { cluster } = leaseCluster("ordinary", { timeoutMs: 2000 });
  const startMs = cluster.nowMs;
  const taking = clientBeside(cluster, 0).bucket("plain").lease("job", { wait: "10m" });
  expect(() => cluster.world.runUntil(taking)).toThrow("strong");
  expect(cluster.nowMs - startMs).toBeLessThan(2000);
});

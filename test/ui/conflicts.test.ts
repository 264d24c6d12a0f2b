/** The look for conflicts: what it finds, where it stops, and that it goes on from there. */
import { afterEach, expect, test } from "bun:test";
import { type Looked, coverageOf, isComplete, look } from "../../src/ui/conflicts/look.ts";

const realFetch = globalThis.fetch;
afterEach(() => {
  globalThis.fetch = realFetch;
});

interface Stored {
  readonly count: number;
  readonly size?: number;
  /** Every so many keys have two values. */
  readonly conflictEvery?: number;
  readonly status?: number;
  readonly cache?: { readonly bytesMax: number };
}

const json = (body: unknown, status = 200): Response =>
  Response.json(body, { status, headers: { "X-Node": "n1" } });

/** A node with these buckets; gives the limits that it was asked for. */
function serve(buckets: Readonly<Record<string, Stored>>): number[] {
  const limits: number[] = [];
  globalThis.fetch = (async (path: string) => {
    const url = new URL(path, "http://node.invalid");
    if (url.pathname === "/v1/buckets")
      return json({
        buckets: Object.entries(buckets).map(([name, { cache = null }]) => ({ name, cache })),
      });
    const stored = buckets[url.pathname.slice("/v1/kv/".length)]!;
    if (stored.status !== undefined) return json({}, stored.status);
    const limit = Number(url.searchParams.get("limit"));
    limits.push(limit);
    const from = Number(url.searchParams.get("cursor") ?? 0);
    const to = Math.min(stored.count, from + limit);
    const keys = Array.from({ length: to - from }, (_, i) => ({
      key: `k${from + i}`,
      size: stored.size ?? 10,
      expiresAt: null,
      siblings: (from + i) % (stored.conflictEvery ?? Infinity) === 1 ? 2 : 1,
    }));
    const cursor = to === stored.count ? "" : String(to);
    return json({ keys, prefixes: [], cursor, partial: false });
  }) as unknown as typeof fetch;
  return limits;
}

const { signal } = new AbortController();

async function lookToTheEnd(): Promise<readonly Looked[]> {
  const looks = [await look(undefined, signal)];
  while (looks.at(-1)!.next !== undefined && looks.length < 100)
    looks.push(await look(looks.at(-1), signal));
  return looks;
}

test("look() ends at its bound, and further looks find every conflict once", async () => {
  serve({ b: { count: 12_000, conflictEvery: 1000 }, a: { count: 50, conflictEvery: 25 } });
  const looks = await lookToTheEnd();
  expect(looks.length).toBeGreaterThan(1);
  expect(looks[0]!.keyCount).toBeLessThan(7000);
  const { keyCount, conflicts } = looks.at(-1)!;
  expect(keyCount).toBe(12_050);
  expect(conflicts.map(({ bucket, key }) => `${bucket}/${key.text}`)).toEqual([
    "a/k1",
    "a/k26",
    ...Array.from({ length: 12 }, (_, i) => `b/k${i * 1000 + 1}`),
  ]);
});

test("look() asks for few keys where values are large", async () => {
  const limits = serve({ big: { count: 1000, size: 1024 * 1024 } });
  const { keyCount, next } = await look(undefined, signal);
  expect([keyCount, Math.max(...limits), next?.bucket]).toEqual([32, 32, "big"]);
});

test("look() names a bucket that it may not read, and reads the others", async () => {
  serve({ closed: { count: 1, status: 403 }, open: { count: 3, conflictEvery: 2 } });
  const { unread, conflicts, next } = await look(undefined, signal);
  expect([unread, conflicts.length, next]).toEqual([["closed"], 1, undefined]);
});

test("look() leaves out caches, which have no list and no conflicts", async () => {
  serve({ fast: { count: 1, status: 400, cache: { bytesMax: 65_536 } }, open: { count: 3 } });
  const { unread, buckets, keyCount } = await look(undefined, signal);
  expect([unread, buckets, keyCount]).toEqual([[], ["open"], 3]);
});

test("many empty buckets are many requests, and one look sends only some of them", async () => {
  const names = Array.from({ length: 100 }, (_, i) => `b${String(i).padStart(3, "0")}`);
  const limits = serve(Object.fromEntries(names.map((name) => [name, { count: 0 }])));
  const looks = await lookToTheEnd();
  expect([looks.length, limits.length]).toEqual([3, 100]);
});

test("what could not be read counts neither as looked at nor as absent", async () => {
  serve({ away: { count: 3, status: 503 } });
  expect(coverageOf(await look(undefined, signal))).toBe("Scanned: 0 keys in 1 bucket.");
  serve({ away: { count: 3, status: 503 }, there: { count: 2 } });
  expect(coverageOf(await look(undefined, signal))).toBe("Scanned: 2 keys in 2 buckets.");
  serve({ there: { count: 2 } });
  expect(coverageOf(await look(undefined, signal))).toBe(
    "All keys were scanned: 2 keys in 1 bucket.",
  );
  serve({ empty: { count: 0 } });
  expect(coverageOf(await look(undefined, signal))).toBe("The store has no keys.");
});

test("only a scan that has seen every key is complete, and one bucket can be scanned alone", async () => {
  serve({ large: { count: 12_000, conflictEvery: 1 }, small: { count: 3, conflictEvery: 2 } });
  const first = await look(undefined, signal);
  expect([first.conflicts, isComplete(first)]).toEqual([[], false]);
  const alone = await look(undefined, signal, "small");
  expect([alone.conflicts.length, isComplete(alone)]).toEqual([1, true]);
  expect(coverageOf(alone)).toBe("All keys were scanned: 3 keys in bucket small.");
});

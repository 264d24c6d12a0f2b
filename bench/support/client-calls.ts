/**
 * Calls of one client, bundled for Node and Bun: PROGRAM CLIENT URLS KIND COUNT AT-A-TIME. CLIENT is the path of a bundle
 * of `hutch/client`, and KIND is `put`, `get` or `hot`. It prints their `Cost` as JSON.
 */
import type * as Client from "../../src/client/index.ts";

export interface Cost {
  readonly rate: number;
  /** Of this process, for one call. */
  readonly cpuUs: number;
}

const KEY_COUNT = 10_000;
const VALUE = "x".repeat(100);

const [path, urls, kind, count, atATime] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
  string,
];
const { HutchClient, text }: typeof Client = await import(path);
const bucket = new HutchClient({ urls: urls.split(",") }).bucket("calls", { codec: text() });

async function call(index: number): Promise<void> {
  const key = `key-${kind === "hot" ? 0 : index % KEY_COUNT}`;
  if (kind === "put") return void (await bucket.put(key, VALUE));
  const value = await bucket.get(key, { maxStalenessMs: kind === "hot" ? 60_000 : 0 });
  if (value !== VALUE) throw new Error(`${key} holds ${value}`);
}

async function run(callCount: number): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < callCount) await call(next++);
  };
  await Promise.all(Array.from({ length: Math.min(Number(atATime), callCount) }, work));
}

// A burst meets a new process. A steady load has warmed up.
if (atATime !== count) await run(Number(count) / 2);
const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()];
await run(Number(count));
const { user, system } = process.cpuUsage(cpuBefore);
const rate = (1000 * Number(count)) / (performance.now() - startMs);
console.log(JSON.stringify({ rate, cpuUs: (user + system) / Number(count) } satisfies Cost));

/**
 * The CPU time of each family of calls on three nodes, with the worst gaps first: bun run bench families
 *
 *   --only rest,client,sidecar,redis   the interfaces
 *   --like PATTERN                     the calls whose names match this regular expression
 *
 * Eight callers run closed loops, each on its own key. A figure is the time of the main threads of all servers for one
 * call, so it hardly depends on other load. It includes the sidecar, or for the client this process. On the Redis port,
 * the gap is the ratio to Valkey with two replicas (`redis/stores.ts`). Elsewhere it is the ratio to the nearest plain
 * call of the same interface. A call that fails ends the bench.
 */
import { HutchClient } from "../../src/client/index.ts";
import { STEADY_AFTER_MS } from "../../src/cluster/local/node/steadiness.ts";
import { startSidecar } from "../../test/harness/sidecar-process.ts";
import { BUCKETS, HTTP_ROWS, type HttpRow } from "../families/http-rows.ts";
import { REDIS_ROWS, type RedisRow } from "../families/redis-rows.ts";
import { rateOf } from "../redis/closed-loop.ts";
import { type Store, connectTo, startHutchNodes, startValkey } from "../redis/stores.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import type { Driver, Suite } from "../support/driver.ts";
import { asRatio, median } from "../support/figures.ts";
import { mainThreadMicrosOf } from "../support/process-costs.ts";

const CALLERS = 8;

/** One caller's next call. */
type Call = (count: number) => Promise<unknown>;

interface Result {
  readonly call: string;
  readonly micros: number;
  readonly baselineMicros: number;
}

export const suite: Suite = {
  rows: ["rest", "client", "sidecar", "redis"],
  defaults: { like: "", rounds: 3, seconds: 0.5, warmup: 1 },
  quick: { seconds: 0.05, warmup: 0 },
  measure,
};

async function measure(driver: Driver): Promise<void> {
  await using ends = new AsyncDisposableStack();
  const nodes = await startHutchNodes(3, temporaryDirectory("families"));
  ends.defer(() => nodes.stop());
  const client = new HutchClient({ urls: nodes.urls });
  await client.ensure(BUCKETS);
  await Bun.sleep(2 * STEADY_AFTER_MS);
  const overHttp = async (name: string, pids: number[], callOf: CallOf): Promise<void> => {
    if (driver.wants(name))
      print(driver, name, await measureHttp(driver, client, [...nodes.pids(), ...pids], callOf));
  };
  await overHttp("rest", [], fetching(nodes.urls));
  await overHttp(
    "client",
    [process.pid],
    (row, key) => () => row.call(client.bucket(row.bucket), key),
  );
  if (driver.wants("sidecar")) {
    const sidecar = ends.use(await startSidecar(nodes.urls));
    await overHttp("sidecar", [sidecar.pid], fetching([sidecar.url]));
  }
  if (!driver.wants("redis")) return;
  const valkey = await startValkey();
  ends.defer(() => valkey.stop());
  const rows = REDIS_ROWS.filter(({ name }) => isWanted(driver, name));
  const own = await mediansOf(driver, rows, (row, seconds) => measureRedis(nodes, row, seconds));
  const peer = await mediansOf(driver, rows, (row, seconds) => measureRedis(valkey, row, seconds));
  const results = rows.map(({ name }) => ({
    call: name,
    micros: own.get(name)!,
    baselineMicros: peer.get(name)!,
  }));
  print(driver, "redis", results);
}

const isWanted = (driver: Driver, name: string): boolean =>
  new RegExp(driver.text("like")).test(name);

type CallOf = (row: HttpRow, key: string) => Call;

/** The requests go to the URLs in turn, as from a load balancer. */
function fetching(urls: readonly string[]): CallOf {
  return (row, key) => async (count) => {
    const { path, ...init } = row.request(key);
    const response = await fetch(urls[count % urls.length] + path, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`Cannot measure "${row.name}": ${response.status} ${text}`);
  };
}

async function measureHttp(
  driver: Driver,
  client: HutchClient,
  pids: readonly number[],
  callOf: CallOf,
): Promise<Result[]> {
  const wanted = HTTP_ROWS.filter(({ name }) => isWanted(driver, name));
  const needed = new Set(wanted.flatMap(({ name, nearest }) => [name, nearest[0]]));
  const rows = HTTP_ROWS.filter(({ name }) => needed.has(name));
  const micros = await mediansOf(driver, rows, async (row, seconds) => {
    const keys = Array.from({ length: CALLERS }, () => crypto.randomUUID());
    for (const key of keys) await row.fill(client.bucket(row.bucket), key);
    const calls = keys.map((key) => callOf(row, key));
    return microsOf(pids, calls, seconds);
  });
  return wanted.map(({ name, nearest: [nearest, count] }) => ({
    call: name,
    micros: micros.get(name)!,
    baselineMicros: count * micros.get(nearest)!,
  }));
}

async function measureRedis(store: Store, row: RedisRow, seconds: number): Promise<number> {
  const connections = await connectTo(store, CALLERS);
  const after = row.isWrite ? store.afterWrite : [];
  const calls: Call[] = [];
  for (const [index, connection] of connections.entries()) {
    const key = `family-${index}`;
    await rateOf([connection], () => row.fill(key), { countMax: 1 });
    calls.push((count) =>
      rateOf([connection], () => [...row.call(key, count), ...after], { countMax: 1 }),
    );
  }
  const micros = await microsOf(store.pids(), calls, seconds);
  for (const connection of connections) connection.close();
  return micros;
}

/** Each round goes through all rows, so that the first ones get the same compiled code as the last. */
async function mediansOf<Row extends { readonly name: string }>(
  driver: Driver,
  rows: readonly Row[],
  measureRow: (row: Row, seconds: number) => Promise<number>,
): Promise<Map<string, number>> {
  await driver.warmUp(rows, measureRow);
  const rounds = await driver.inRounds(rows, measureRow);
  return new Map(rows.map((row) => [row.name, median(rounds.get(row)!)]));
}

async function microsOf(
  pids: readonly number[],
  calls: readonly Call[],
  seconds: number,
): Promise<number> {
  const usedMicros = (): number => pids.reduce((sum, pid) => sum + mainThreadMicrosOf(pid), 0);
  const [endMs, startMicros] = [performance.now() + 1000 * seconds, usedMicros()];
  let count = 0;
  const loops = calls.map(async (call) => {
    do await call(count++);
    while (performance.now() < endMs);
  });
  await Promise.all(loops);
  return (usedMicros() - startMicros) / count;
}

function print(driver: Driver, name: string, results: readonly Result[]): void {
  const gapOf = ({ micros, baselineMicros }: Result): number => micros / baselineMicros;
  const rows = results
    .toSorted((a, b) => gapOf(b) - gapOf(a))
    .map((result) => ({
      call: result.call,
      µs: Math.round(result.micros),
      baseline: Math.round(result.baselineMicros),
      gap: asRatio(gapOf(result)),
    }));
  driver.print(`${name}: CPU time of a call`, rows);
}

/** Moments in the life of a cache that random runs seldom meet, each made by hand. Each says what is wrong, "" for nothing. */
import { utf8 } from "../../../../src/base/bytes.ts";
import type { CacheReport } from "../../../../src/administration/reports.ts";
import { CachePrimary } from "../../../../src/cluster/keys/cache/cache-primary.ts";
import { CacheReports } from "../../../../src/cluster/keys/cache/cache-reports.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../../src/simulator/operator.ts";

const BUCKET = "c";
const MIB = 1024 * 1024;
const SHARE_BYTES = 4 * MIB;
/** By then all have heard who is first in line, and let go of what was written before. */
const NEWS_MS = 8000;
/** That far apart they hear of a new ring, each write is decided before. */
const JITTER_MS = 60;
const WAIT_MS_MAX = 60_000;
/** The ring changes until some key had two nodes. */
const CHANGES_MAX = 10;
const NAMES = Array.from({ length: 300 }, (_, number) => `k${number}`);

class Scene {
  readonly cluster: SimCluster;

  constructor(name: string) {
    this.cluster = new SimCluster(name, { nodes: 5 }).form();
    this.cluster.request(0, `/v1/buckets/${BUCKET}`, { method: "PUT", body: `{"cache":{}}` });
    this.cluster.world.run(NEWS_MS);
  }

  /** Was it acknowledged? */
  async put(node: number, key: string, body: string): Promise<boolean> {
    const sent = { method: "PUT", body, headers: { "X-Timeout": "1s" } };
    const heard = await this.cluster.send(node, `/v1/kv/${BUCKET}/${key}`, sent);
    return typeof heard !== "string" && heard.status === 204;
  }

  putAll(node: number, keys: readonly string[], body: string): void {
    for (const key of keys)
      if (!this.cluster.world.runUntil(this.put(node, key, body)))
        throw this.cluster.broken(`${key} cannot be written at node ${node}`);
  }

  get(node: number, key: string): string | undefined {
    const { status, text } = this.cluster.request(node, `/v1/kv/${BUCKET}/${key}`);
    return status === 200 ? text : undefined;
  }

  /** What was replaced is nowhere any more, though what came after it may be lost. */
  judge(replaced: readonly string[]): string {
    const { cluster } = this;
    if (replaced.length === 0) return "nothing was replaced";
    cluster.quiesce();
    cluster.world.run(NEWS_MS);
    const back = replaced.filter((key) =>
      cluster.present.some((index) => this.get(index, key) === "earlier"),
    );
    return back.length === 0 ? "" : `${back.join()} are what they were before they were replaced`;
  }

  /** The nodes that may have a key, as this one knows the ring. */
  lineOf(key: string, asked: number): readonly number[] {
    const { view, local } = this.cluster.clusterOf(asked);
    const { partition } = local.buckets.placeOf(local.buckets.served(BUCKET), utf8(key));
    return view.walk(partition).map((id) => this.cluster.names.indexOf(view.nameOf(id)));
  }

  /** Keys that two nodes believe to have, the one by an older ring than the other. */
  torn(): readonly { key: string; before: number; after: number }[] {
    const { present } = this.cluster;
    const versionOf = (index: number): number =>
      this.cluster.clusterOf(index).view.readLayout.version;
    if (new Set(present.map(versionOf)).size === 1) return [];
    return NAMES.flatMap((key) => {
      const having = present.filter((index) => this.lineOf(key, index)[0] === index);
      const [before, after] = having.toSorted((a, b) => versionOf(a) - versionOf(b));
      return before === undefined || after === undefined ? [] : [{ key, before, after }];
    });
  }
}

/** The primary of some keys is cut off, and the second node in their list takes later writes. */
function replaceFirst(scene: Scene) {
  const { cluster } = scene;
  const { names, world } = cluster;
  const [first, second, third] = scene.lineOf("k0", 0) as [number, number, number];
  const keys = NAMES.filter((key) => `${scene.lineOf(key, 0)}` === `${scene.lineOf("k0", 0)}`);
  scene.putAll(first, keys, "earlier");
  const heal = world.network.isolate(names[first]!, names);
  const { id } = cluster.clusterOf(first).local;
  const others = cluster.present.filter((index) => index !== first);
  const isGivenUp = (): boolean => others.every((other) => !cluster.clusterOf(other).view.isUp(id));
  cluster.waitFor("the others have given it up", isGivenUp, WAIT_MS_MAX);
  scene.putAll(third, keys, "later");
  return { second, keys, heal };
}

/** While a node was cut off, another one had its keys, and is dead before it can say so. */
export function givenUp(name: string): string {
  const scene = new Scene(name);
  const { second, keys, heal } = replaceFirst(scene);
  scene.cluster.crash(second);
  heal();
  scene.cluster.restart(second);
  return scene.judge(keys);
}

/** The node draws no conclusion from gossip, as if it had refuted its suspicion long before the later writes. */
export function givenUpUnawares(name: string): string {
  const scene = new Scene(name);
  const [{ begin }, { answer }] = [CachePrimary.prototype, CacheReports.prototype];
  const ignore = (): void => undefined;
  CachePrimary.prototype.begin = ignore;
  CacheReports.prototype.answer = function (body) {
    CachePrimary.prototype.begin = begin;
    const answering = answer.call(this, body);
    CachePrimary.prototype.begin = ignore;
    return answering;
  };
  try {
    const { keys, heal } = replaceFirst(scene);
    heal();
    return scene.judge(keys);
  } finally {
    CachePrimary.prototype.begin = begin;
    CacheReports.prototype.answer = answer;
  }
}

/** With a new ring another node has the key. It and the one that had it both take a write, because that one has not heard of it yet. */
export function anotherRing(name: string): string {
  const scene = new Scene(name);
  const { cluster } = scene;
  const operator = new SimOperator(cluster);
  cluster.world.network.disturb({ jitterMs: JITTER_MS });
  /** Written at the old place when the new one had been written to. */
  const replaced = new Set<string>();
  let isOver = false;
  const write = async (): Promise<void> => {
    while (!isOver) {
      await cluster.sleep(1);
      for (const { key, before, after } of scene.torn().filter((torn) => !replaced.has(torn.key))) {
        await scene.put(after, key, "earlier");
        if (await scene.put(before, key, "later")) replaced.add(key);
      }
    }
  };
  const writing = write();
  for (let change = 0; change < CHANGES_MAX && (change < 3 || replaced.size === 0); change++) {
    const weight = change < cluster.names.length ? 3 : 1;
    cluster.world.runUntil(operator.reweigh(change % cluster.names.length, weight), WAIT_MS_MAX);
    cluster.quiesce();
  }
  isOver = true;
  cluster.world.runUntil(writing);
  return scene.judge([...replaced]);
}

/** A node with a limit of 64 MiB, whose caches have a share of 4 MiB. The rest of the process holds `otherBytes`. */
class SmallNode {
  otherBytes = 20 * MIB;
  readonly cluster: SimCluster;
  readonly #releases: (() => void)[] = [];

  constructor(name: string) {
    const memory = {
      isOver: false,
      limitBytes: 16 * SHARE_BYTES,
      onShortage: (release: () => void) => void this.#releases.push(release),
      hasRoomFor: (bytes: number) =>
        this.otherBytes + this.committedBytes + bytes <= 0.8 * memory.limitBytes,
    };
    this.cluster = new SimCluster(name, { nodes: 1, ports: () => ({ memory }) }).form();
    this.cluster.world.run(NEWS_MS);
  }

  get committedBytes(): number {
    return this.cluster.node(0).inside.cluster.clients.buckets.cacheCommittedBytes();
  }

  put(path: string, body: string, headers = {}): number {
    return this.cluster.request(0, `/v1/${path}`, { method: "PUT", body, headers }).status;
  }

  create(bucket: string, bytesMax: string, policy = "lru"): void {
    const status = this.put(`buckets/${bucket}`, JSON.stringify({ cache: { bytesMax, policy } }));
    if (status >= 300) throw this.cluster.broken(`${bucket} cannot be created`);
  }

  /** Writes 6 MB, and returns the number of values that were taken. */
  fill(bucket: string, headers = {}): number {
    const value = "v".repeat(20_000);
    return NAMES.filter((key) => this.put(`kv/${bucket}/${key}`, value, headers) === 204).length;
  }

  countIn(bucket: string, keys = NAMES): number {
    return keys.filter((key) => this.cluster.request(0, `/v1/kv/${bucket}/${key}`).status === 200)
      .length;
  }

  runShort(): void {
    this.otherBytes = 41 * MIB;
    for (const release of this.#releases) release();
  }
}

/** Caches on a node without spare memory fill one after the other, and then expire. */
export function littleMemory(name: string): string {
  const node = new SmallNode(name);
  node.otherBytes = 41 * MIB;
  node.create("small", "64KiB");
  node.put("kv/small/kept", "v");
  for (const bucket of ["first", "second"]) {
    node.create(bucket, "8MiB");
    if (node.fill(bucket, { "X-TTL": "20s" }) < NAMES.length) return `${bucket} refuses writes`;
    if (node.countIn(bucket) < 90) return `${bucket} lacks its half of the share`;
    // The first has given way, and fills its own half again.
    node.fill("first", { "X-TTL": "20s" });
    const bytes = node.committedBytes;
    // Each cache has the smallest size in any case.
    if (bytes > SHARE_BYTES + 64 * 1024 || bytes < 0.9 * SHARE_BYTES)
      return `full caches hold ${bytes} bytes`;
  }
  node.put("kv/second/kept", "v");
  node.cluster.world.run(30_000);
  // A cache does not move its entries to return less than 1 MiB.
  if (node.committedBytes > 1.01 * MIB) return `expired entries hold ${node.committedBytes} bytes`;
  if (node.countIn("small", ["kept"]) + node.countIn("second", ["kept"]) < 2)
    return "a live entry is lost";
  node.fill("second");
  return node.committedBytes > 0.9 * SHARE_BYTES
    ? ""
    : "a cache does not get the memory that another has returned";
}

/** Caches exceed their share while the node has room, take nothing from each other, and give way in a shortage. */
export function roomAndShortage(name: string): string {
  const node = new SmallNode(name);
  node.create("kept", "8MiB", "no-eviction");
  if (node.fill("kept") < NAMES.length) return "a cache does not reach its size";
  node.create("other", "8MiB");
  node.fill("other");
  if (node.countIn("kept") + node.countIn("other") < 2 * NAMES.length)
    return "a cache takes entries from another";
  node.runShort();
  if (node.committedBytes > SHARE_BYTES)
    return `caches hold ${node.committedBytes} bytes in a shortage`;
  if (node.fill("kept") === NAMES.length) return "a cache exceeds its share in a shortage";
  const { caches } = node.cluster.json<CacheReport>(0, "/v1/caches");
  return caches.every(({ roomBytes }) => roomBytes <= SHARE_BYTES)
    ? ""
    : "the report hides that caches are reduced";
}

/** A large cache has taken all the room beyond the share before a small one gets its first write. */
export function smallBesideFull(name: string): string {
  for (const policy of ["lru", "no-eviction"]) {
    const node = new SmallNode(`${name}/${policy}`);
    node.otherBytes = 38 * MIB;
    node.create("large", "50MiB", policy);
    node.create("small", "1MiB", policy);
    node.fill("large");
    const before = node.countIn("large");
    node.fill("small");
    const count = node.countIn("small");
    if (count < 45) return `a cache of 1 MiB holds ${count} values of 20 kB`;
    if (node.countIn("large") < before) return "a cache takes entries from another";
  }
  return "";
}

/** "" for nothing wrong. */
export function runCacheScenarios(seed: number | string): string {
  return (
    littleMemory(`memory/${seed}`) ||
    roomAndShortage(`room/${seed}`) ||
    smallBesideFull(`beside/${seed}`) ||
    givenUp(`given up/${seed}`) ||
    anotherRing(`ring/${seed}`)
  );
}

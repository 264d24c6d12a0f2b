/**
 * Many readers with overlapping prefixes share the feeds of two nodes. They join, stall and resume at random while keys
 * are written.
 *
 * Invariants: a reader's last event of a key is its final state, the versions of a key never fall,
 * and a reader gets nothing outside its prefix, nor from before it began.
 */
import type { Prng } from "../../../../src/base/prng.ts";
import type { SimCluster } from "../../../../src/simulator/cluster.ts";
import { listen } from "../../../support/listen.ts";

const LINES = { headers: { Accept: "application/x-ndjson" } };
const READERS = 16;
const FOLDERS = ["a/x/", "a/y/", "b/x/", "b/y/"];
const PREFIXES = ["", "a/", "b/", ...FOLDERS];
const BUSY_MS = 6000;
const STALL_MS_MAX = 3000;

export class WatchCrowd {
  readonly #cluster: SimCluster;
  readonly #prng: Prng;
  readonly #versions = new Map<string, number>();
  #lastVersion = 0;
  #isCalm = false;
  #failure = "";

  constructor(cluster: SimCluster, prng: Prng) {
    this.#cluster = cluster;
    this.#prng = prng;
  }

  /** Returns what is wrong, or "" for nothing. */
  run(): string {
    const cluster = this.#cluster;
    // Further replicas would hide a miss at one node.
    const body = JSON.stringify({ n: this.#prng.pick([1, 3]) });
    cluster.request(0, "/v1/buckets/crowd", { method: "PUT", body });
    const readers = Array.from({ length: READERS }, () => {
      const marker = this.#prng.pick(["", "", "0"]);
      const owedAfter = marker === "0" ? 0 : undefined;
      return { prefix: this.#prng.pick(PREFIXES), marker, owedAfter, versions: new Map() };
    });
    for (const work of [this.#write(), ...readers.map((reader) => this.#follow(reader))])
      work.catch((thrown) => (this.#failure ||= String(thrown)));
    cluster.world.run(BUSY_MS);
    this.#isCalm = true;
    cluster.world.run(STALL_MS_MAX + 3000);
    if (this.#failure !== "") return this.#failure;
    for (const { prefix, owedAfter = 0, versions } of readers)
      for (const [key, version] of this.#versions)
        if (key.startsWith(prefix) && version > owedAfter && versions.get(key) !== version)
          return `a reader of "${prefix}" has version ${versions.get(key)} of ${key}, not ${version}`;
    return "";
  }

  async #write(): Promise<void> {
    const prng = this.#prng;
    while (!this.#isCalm) {
      const version = ++this.#lastVersion;
      const key = prng.pick(FOLDERS) + (prng.chance(0.3) ? "hot" : version);
      const put = { method: "PUT", body: `${version}` };
      const { status } = await this.#cluster.send(0, `/v1/kv/crowd/${key}?consistency=ALL`, put);
      if (status !== 204) throw new Error(`PUT ${key} got ${status}`);
      this.#versions.set(key, version);
      await this.#cluster.sleep(prng.pick([0, 1, 5, 200]));
    }
  }

  async #follow(reader): Promise<void> {
    await this.#cluster.sleep(this.#prng.below(BUSY_MS / 2));
    for (;;) {
      await this.#listen(reader);
      await this.#cluster.sleep(this.#prng.pick([1, 50, 1500]));
    }
  }

  async #listen(reader): Promise<void> {
    const prng = this.#prng;
    const { prefix, marker } = reader;
    const path = `/v1/watch/crowd?values=1&prefix=${prefix}&since=${encodeURIComponent(marker)}`;
    // The latest write may still be in flight.
    const versionMin = marker === "" ? this.#lastVersion : 0;
    for await (const text of listen(this.#cluster, prng.below(2), path, LINES)) {
      reader.owedAfter ??= this.#lastVersion;
      for (const line of text.trim().split("\n")) {
        const { id, key, value } = JSON.parse(line);
        reader.marker = id ?? reader.marker;
        if (key === undefined) continue;
        if (!key.startsWith(prefix) || Number(value) < (reader.versions.get(key) ?? versionMin))
          throw new Error(
            `a reader of "${prefix}" since "${marker}" got version ${value} of ${key}`,
          );
        reader.versions.set(key, Number(value));
      }
      if (this.#isCalm) continue;
      if (prng.chance(0.08)) return;
      if (prng.chance(0.05)) await this.#cluster.sleep(prng.below(STALL_MS_MAX));
    }
  }
}

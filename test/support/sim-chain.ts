/** The command's own code for chains, on a simulated cluster and a place in memory. */
import { joinBytes } from "../../src/base/bytes.ts";
import { rfc3339 } from "../../src/base/text/dates.ts";
import { HutchError } from "../../src/base/errors.ts";
import { Chain, backupAt } from "../../src/backup/catalogue/chain.ts";
import {
  MANIFEST,
  encodeManifest,
  keysFileOf,
  readBackup,
} from "../../src/backup/format/manifest.ts";
import { PointSaver } from "../../src/backup/save/point-saver.ts";
import { writeSavedFile } from "../../src/backup/format/saved-file.ts";
import { SavedKeys, durableNames } from "../../src/backup/format/saved-keys.ts";
import { readJson } from "../../src/client/wire/readings.ts";
import { MemoryPlace } from "./fakes/memory-place.ts";

const RETRY_MS = 500;

export class SimChain {
  place = new MemoryPlace();
  /** The nodes that get the requests in turn. */
  nodes = () => this.#cluster.present;
  attemptsMax = 30;
  /** Runs after the buckets are listed, and before their keys are read. */
  midway = async () => {};
  beforeRequest = async (_path) => {};
  readonly #cluster;
  readonly #saver;
  readonly #epochMs;
  #turn = 0;
  #idCount = 0;

  constructor(cluster, pointsPerLevel?) {
    const client = {
      exchange: async (request, read) => read(await this.#send(request)),
      post: (path, json) =>
        client.exchange({ method: "POST", path, body: JSON.stringify(json) }, readJson),
    };
    this.#cluster = cluster;
    this.#epochMs = cluster.machines[0].clock.wallMs() - cluster.nowMs;
    const source = {
      client,
      patientClient: client,
      buckets: () => this.#buckets(),
      nowMs: () => this.nowMs,
      newId: () => `${++this.#idCount}`.padStart(12, "0"),
    };
    this.#saver = new PointSaver(source, pointsPerLevel);
  }

  get nowMs() {
    return Math.floor(this.#epochMs + this.#cluster.nowMs);
  }

  /** Begins a new chain in a new place, with an export as its full backup. No value may be a large one. */
  async saveFull() {
    const place = (this.place = new MemoryPlace());
    const start = await this.#saver.startChain();
    const buckets = await this.#buckets();
    const contents = [];
    for (const name of durableNames(buckets)) {
      const bytes = await (await this.#send({ path: `/v1/export/${name}?whole=true` })).bytes();
      const file = await writeSavedFile(place, keysFileOf(name), [bytes]);
      const keys = bytes.filter((byte) => byte === 0x0a).length;
      contents.push({ bucket: name, keys, tombstones: 0, largeValues: 0, largeBytes: 0, file });
    }
    const chain = { ...start, endMarker: await this.#saver.endMarker() };
    const times = { startedAt: rfc3339(chain.takenMs), at: rfc3339(this.nowMs) };
    await place.write(
      MANIFEST,
      encodeManifest({ ...times, cluster: "hutch", clusterId: "00", buckets, contents, chain }),
    );
  }

  async addPoint(isEarly = false) {
    return (await this.#saver.add(await Chain.of(await readBackup(this.place)), isEarly)).at(-1);
  }

  /** Retries happen here, in virtual time. The final failure is one that the command does not retry. */
  async #send({ method = "GET", path, query, body }) {
    await this.beforeRequest(path);
    const url = `http://localhost${path}${query ? `?key=${query.key.toHex().replaceAll(/../g, "%$&")}` : ""}`;
    const init = { method, body, headers: { "Content-Type": "application/json" } };
    const read = async (response) => ({ response, bytes: await response.bytes() });
    for (let attempt = 1; ; attempt++) {
      const nodes = this.nodes();
      const heard = await this.#cluster
        .ask(nodes[this.#turn++ % nodes.length], new Request(url, init), read)
        .catch(() => "lost");
      const status = heard.response?.status ?? 503;
      if (status < 503)
        return new Response(heard.bytes, { status, headers: heard.response.headers });
      if (attempt >= this.attemptsMax)
        throw new HutchError("io-error", `${Buffer.from(heard.bytes ?? heard)}`);
      await this.#cluster.sleep(RETRY_MS);
    }
  }

  async #buckets() {
    const { buckets } = await readJson(await this.#send({ path: "/v1/buckets?complete=true" }));
    await this.midway();
    return buckets;
  }
}

/** The manifest at a time, and the bytes that a restore sends for each bucket. */
export async function savedAt(place, atMs = Infinity) {
  const backup = await backupAt(await readBackup(place), atMs);
  const bodies = new Map();
  for (const [bucket, keys] of SavedKeys.of(backup)) {
    const pieces = [];
    for await (const { line, large } of keys) {
      pieces.push(line);
      for (const read of large) pieces.push(...(await Array.fromAsync(read())));
    }
    bodies.set(bucket, joinBytes(pieces));
  }
  return { manifest: backup.manifest, bodies };
}

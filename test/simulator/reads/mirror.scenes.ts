/**
 * Clients that keep a mirror of a bucket by watching it, while others write and nodes die, lose their power or are cut off. A client leaves when it likes, and
 * goes on at another node with the last id that it has heard. When all is calm again each mirror has to be what a listing shows: a change that was not told,
 * or a value told after a newer one, stays wrong.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { listen } from "../../support/listen.ts";
import type { Scenes } from "../../planted/scenes.ts";

const NODES = 4;
const MIRRORS = 3;
/** So many that most are not written again, which would hide what was missed. */
const KEYS = 20_000;
const WRITERS = 2;
/** Keys that are written at once: more than a watch reads at once. */
const BURST_MAX = 40;
const TROUBLE_MS = 40_000;
/** A cluster that is cut off has given up all questions to the others by then, and goes on telling what it can. */
const NOTICE_MS = 4000;
const LEAVE_MS = 2000;
/** Time for the last changes to be told. */
const TELL_MS_MAX = 30_000;
const LINES = { headers: { Accept: "application/x-ndjson" } };

interface Line {
  readonly id?: string;
  readonly key?: string;
  readonly etag?: string;
  readonly deleted?: true;
}

class Mirror {
  readonly etags = new Map<string, string>();
  /** "0" until it has heard one. */
  marker = "0";
  resumes = 0;

  take(line: Line): void {
    if (line.id !== undefined) this.marker = line.id;
    else if (line.deleted === true) this.etags.delete(line.key!);
    else if (line.key !== undefined) this.etags.set(line.key, line.etag!);
  }
}

export class MirrorRun {
  readonly cluster: SimCluster;
  readonly mirrors: readonly Mirror[] = Array.from({ length: MIRRORS }, () => new Mirror());
  readonly #prng: Prng;
  #isCalm = false;
  /** The node that a client has gone to last. */
  #lastHeard = 0;
  /** It is cut off and has noticed: its clients go elsewhere, with what it says that they know. */
  #left = -1;
  #failure: unknown = undefined;

  constructor(seed: number) {
    this.#prng = new Prng(`mirrors/${seed}`);
    const flags = { driftMaxMs: "1s" };
    this.cluster = new SimCluster(`mirrors/${seed}`, { nodes: NODES, flags });
  }

  /** What is wrong, "" for nothing. */
  run(): string {
    const { cluster } = this;
    cluster.form();
    const missed = this.#missedOfUnreachable() || this.#missedWhileCutOff();
    if (missed !== "") return missed;
    for (const mirror of this.mirrors) this.#begin(this.#follow(mirror));
    for (let i = 0; i < WRITERS; i++) this.#begin(this.#write());
    const endMs = cluster.nowMs + TROUBLE_MS;
    while (cluster.nowMs < endMs) this.#trouble();
    this.#isCalm = true;
    cluster.heal();
    cluster.quiesce();
    const tellMs = cluster.nowMs + TELL_MS_MAX;
    while (this.#difference() !== "" && cluster.nowMs < tellMs) cluster.world.run(1000);
    if (this.#failure !== undefined) return messageOf(this.#failure);
    return this.#difference();
  }

  /** The only replica of some keys takes writes while the client's node cannot reach it. No other node reports them later. */
  #missedOfUnreachable(): string {
    const { cluster } = this;
    const [bucket, away] = ["single", NODES - 1];
    cluster.request(0, `/v1/buckets/${bucket}`, { method: "PUT", body: `{"n":1}` });
    const early = new Mirror();
    this.#begin(this.#hear(early, 0, "", bucket));
    cluster.world.run(NOTICE_MS);
    const keys = Array.from({ length: BURST_MAX }, (_, i) => `away${i}`).filter(
      (key) => cluster.ownersOf(bucket, key)[0] === away,
    );
    cluster.world.network.isolate(cluster.names[away]!, cluster.names);
    for (const key of keys)
      cluster.request(away, `/v1/kv/${bucket}/${key}`, { method: "PUT", body: "x" });
    cluster.world.run(3 * NOTICE_MS);
    return this.#missedSince(early.marker, keys, bucket);
  }

  /** A client hears a node that is cut off, goes elsewhere with its last id, and has to be told what the others took. */
  #missedWhileCutOff(): string {
    const { cluster } = this;
    const [alone, ...others] = cluster.names;
    const early = new Mirror();
    this.#begin(this.#hear(early, 0, "", "b"));
    cluster.world.run(NOTICE_MS);
    cluster.world.network.partition([alone!], others);
    const keys = Array.from({ length: BURST_MAX }, (_, i) => `cut${i}`);
    const put = { method: "PUT", body: "x" };
    const written = keys.filter((key) => cluster.request(1, `/v1/kv/b/${key}`, put).status === 204);
    cluster.world.run(2 * NOTICE_MS);
    return this.#missedSince(early.marker, written, "b");
  }

  /** The network heals, and a client resumes at another node. */
  #missedSince(marker: string, written: readonly string[], bucket: string): string {
    const { cluster } = this;
    cluster.heal();
    cluster.quiesce();
    const late = new Mirror();
    this.#begin(this.#hear(late, 1, marker, bucket));
    cluster.world.run(NOTICE_MS);
    const missed = written.filter((key) => !late.etags.has(key));
    return missed.length === 0 ? "" : `with the id ${marker} nobody tells of ${missed.join()}`;
  }

  async #hear(mirror: Mirror, node: number, since: string, bucket: string): Promise<void> {
    const path = `/v1/watch/${bucket}?since=${encodeURIComponent(since)}`;
    for await (const text of listen(this.cluster, node, path, LINES))
      for (const line of text.trim().split("\n")) mirror.take(JSON.parse(line) as Line);
  }

  #begin(work: Promise<void>): void {
    work.catch((thrown: unknown) => (this.#failure ??= thrown));
  }

  #trouble(): void {
    const { cluster } = this;
    cluster.world.run(this.#prng.between(500, 4000));
    const kind = this.#prng.below(3);
    const victim = kind < 2 ? this.#prng.below(NODES) : this.#lastHeard;
    if (kind === 0) cluster.crash(victim);
    else if (kind === 1) cluster.powerLoss(victim);
    else {
      const rest = cluster.names.filter((_, i) => i !== victim);
      cluster.world.network.partition([cluster.names[victim]!], rest);
    }
    cluster.world.run(this.#prng.between(500, 4000));
    if (kind < 2) return cluster.restart(victim);
    cluster.world.run(NOTICE_MS);
    this.#left = victim;
    cluster.world.run(LEAVE_MS);
    this.#left = -1;
    cluster.heal();
  }

  async #write(): Promise<void> {
    const { cluster } = this;
    for (let count = 0; !this.#isCalm; count++) {
      const node = this.#prng.below(NODES);
      const burst = Array.from({ length: this.#prng.between(1, BURST_MAX) }, () => {
        const path = `/v1/kv/b/k${this.#prng.below(KEYS)}`;
        const isDelete = this.#prng.chance(0.2);
        return cluster.send(
          node,
          path,
          isDelete ? { method: "DELETE" } : { method: "PUT", body: `${count}` },
        );
      });
      await Promise.all(burst);
      await cluster.sleep(this.#prng.between(10, 3000));
    }
  }

  async #follow(mirror: Mirror): Promise<void> {
    const { cluster } = this;
    for (;;) {
      const node = this.#prng.below(NODES);
      if (cluster.isStarted(node) && node !== this.#left) await this.#listen(mirror, node);
      await cluster.sleep(this.#prng.between(50, 1000));
    }
  }

  async #listen(mirror: Mirror, node: number): Promise<void> {
    const { cluster } = this;
    // What it was not told by an earlier beginning is not there.
    if (mirror.marker === "0") mirror.etags.clear();
    this.#lastHeard = node;
    const path = `/v1/watch/b?since=${encodeURIComponent(mirror.marker)}`;
    mirror.resumes++;
    try {
      for await (const text of listen(cluster, node, path, LINES)) {
        const lines = text
          .trim()
          .split("\n")
          .map((line) => JSON.parse(line) as Line);
        for (const line of lines) mirror.take(line);
        if (this.#isCalm) continue;
        // Right behind an id, which must not say more than was told.
        const mayLeave = lines.at(-1)!.id !== undefined;
        if (mayLeave && (node === this.#left || this.#prng.chance(0.2))) return;
        if (this.#prng.chance(0.02)) await cluster.sleep(this.#prng.between(500, 4000));
      }
    } catch (thrown) {
      // A node that has just started, or is cut off, says so.
      if (!/"status":503/.test(messageOf(thrown)) && thrown !== undefined) throw thrown;
    }
  }

  #difference(): string {
    const { keys } = this.cluster.json<{ keys: { key: string; etag: string }[] }>(
      0,
      "/v1/kv/b?limit=10000",
    );
    const listed = new Map(keys.map(({ key, etag }) => [key, etag]));
    for (const [index, { etags }] of this.mirrors.entries())
      for (const key of new Set([...listed.keys(), ...etags.keys()]))
        if (etags.get(key) !== listed.get(key))
          return `mirror ${index} has ${etags.get(key)} for ${key}, a listing ${listed.get(key)}`;
    return "";
  }
}

export const NAMED_SCENES: Scenes = {
  mirrors: (seed) => new MirrorRun(seed).run(),
};

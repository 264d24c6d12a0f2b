/**
 * The command's exact restore against a simulated cluster. Clients change every kind of key after a backup, and again
 * during a bad deploy. With a node down, `--changed-since` must undo only the deploy, and `--exact` everything. A
 * repetition must write nothing, and the returning node must bring nothing back.
 */
import type { RestoreCounts } from "../../../src/administration/restore.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { BucketRestore, type BucketRun } from "../../../src/backup/restore/restore-bucket.ts";
import type { SavedKey } from "../../../src/backup/format/saved-keys.ts";
import { Coordinators } from "../../../src/backup/transfer/coordinators.ts";
import { writtenCount } from "../../../src/backup/transfer/report.ts";
import { KeyRange } from "../../../src/backup/transfer/selection.ts";
import type { Send } from "../../../src/client/client.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  hintWindowMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "60s",
  repairIntervalMs: "5s",
};
const BUCKETS = {
  plain: {},
  siblings: { blindPut: "sibling" },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  crdt: {},
};
const KEYS = 12;
const PATHS = Object.keys(BUCKETS).flatMap((bucket) =>
  Array.from({ length: KEYS }, (_, at) => `${bucket}/k${at}`),
);
const ATTEMPTS_MAX = 40;
/** Longer than the clocks of the nodes are apart. */
const PAUSE_MS = 2000;

/** A `fetch` that runs the simulation until a node has responded. */
export function sendInto(cluster: SimCluster, pickNode: () => number): Send {
  return async (url, { method = "GET", headers = {}, body }) => {
    const request = new Request(url, {
      method,
      headers,
      body: body ? await new Response(body).bytes() : null,
    });
    // The command's pending promise jobs must not run inside the simulation.
    await new Promise((resolve) => setImmediate(resolve));
    const read = async (response: Response) => new Response(await response.bytes(), response);
    const heard = cluster.world.runUntil(cluster.ask(pickNode(), request, read));
    if (typeof heard === "string") throw new TypeError(`the connection was ${heard}`);
    return heard;
  };
}

/** Rolls a bucket back to the lines of an export. */
export async function rollBack(
  send: Send,
  target: string,
  exported: string,
  run: Partial<BucketRun> = {},
): Promise<RestoreCounts> {
  async function* sorted(): AsyncGenerator<SavedKey> {
    for (const line of exported.match(/[^\n]*\n/g) ?? []) yield { line: utf8(line), large: [] };
  }
  const { counts, failed, refusal } = await new BucketRestore(
    new Coordinators(["http://localhost"], send),
    { contents: undefined, sorted, [Symbol.asyncIterator]: sorted },
    {
      fromMs: 1,
      untilMs: 1,
      mode: "exact",
      isDryRun: false,
      target,
      ranges: [new KeyRange("")],
      ...run,
    },
  ).run();
  if (failed > 0 || refusal) throw new Error(refusal ?? `${failed} keys have failed`);
  return counts;
}

/** Rejects with what is wrong. */
export async function runRollbacks(seed: number): Promise<string> {
  await new RollbackRun(seed).run();
  return "";
}

class RollbackRun {
  readonly #prng: Prng;
  readonly #cluster: SimCluster;
  readonly #backup = new Map<string, string>();
  #count = 0;

  constructor(seed: number) {
    this.#prng = new Prng(`rollbacks/${seed}`);
    this.#cluster = new SimCluster(`rollbacks/${seed}`, { nodes: 3, flags: FLAGS }).form();
  }

  async run(): Promise<void> {
    const cluster = this.#cluster;
    for (const [bucket, properties] of Object.entries(BUCKETS))
      this.#ask(`/v1/buckets/${bucket}`, "PUT", JSON.stringify(properties));
    for (let round = 0; round < 2; round++) this.#change();
    const saved = this.#shown();
    for (const bucket of Object.keys(BUCKETS))
      this.#backup.set(bucket, this.#ask(`/v1/export/${bucket}`).text);
    const longAgoMs = this.#wallMs;
    this.#change();
    cluster.world.run(75_000);
    const morning = this.#shown();
    const changedSinceMs = this.#wallMs - PAUSE_MS;
    const damaged = this.#change();
    const victim = this.#prng.below(3);
    cluster.crash(victim);
    cluster.world.run(15_000);

    const refusal = await this.#restore({ changedSinceMs: longAgoMs }).catch((error) => error.code);
    if (refusal !== "too-old") throw new Error(`a time beyond gc-delay gives ${refusal}`);
    await this.#restore({ changedSinceMs });
    this.#expect(
      "after --changed-since",
      PATHS.map((path, at) => (damaged.has(path) ? saved : morning)[at]!),
    );
    await this.#restore({});
    this.#expect("after --exact", saved);
    if ((await this.#restore({})) > 0) throw new Error("a repetition writes keys");
    cluster.restart(victim);
    cluster.quiesce();
    this.#expect("after the node has returned", saved);
  }

  /** Returns the number of keys that it has changed. */
  async #restore(run: Partial<BucketRun>): Promise<number> {
    let changed = 0;
    for (const [bucket, lines] of this.#backup) {
      const counts = await rollBack(
        sendInto(this.#cluster, () => this.#anyNode()),
        bucket,
        lines,
        run,
      );
      changed += writtenCount(counts) + counts.removed;
    }
    return changed;
  }

  #change(): ReadonlySet<string> {
    const paths = PATHS.filter(() => this.#prng.below(2) === 0);
    for (const path of paths) {
      const [url, id] = [`/v1/kv/${path}`, ++this.#count];
      const { status, headers } = this.#ask(url);
      const update = this.#prng.pick([{ increment: { n: id } }, { add: { tags: [id] } }]);
      const change =
        id % 3 === 0 ? { replace: { n: id, tags: ["z", "a"], path: [id, 1, id] } } : update;
      if (status !== 404 && this.#prng.below(3) === 0)
        this.#ask(url, "DELETE", null, { "X-Causal-Context": headers.get("X-Causal-Context")! });
      else if (path.startsWith("crdt/")) this.#ask(url, "PATCH", JSON.stringify(change));
      else this.#ask(url, "PUT", String(id), id % 3 === 0 ? { "X-TTL": "1h" } : {});
    }
    this.#cluster.world.run(PAUSE_MS);
    return new Set(paths);
  }

  /** The live values of each path, with their expiry. */
  #shown(): readonly string[] {
    return PATHS.map((path) => {
      const { status, text, headers } = this.#ask(`/v1/kv/${path}`);
      if (status === 404) return "absent";
      if (status === 200) return `${text} ${headers.get("X-Expires-At")}`;
      const siblings: { value?: string; expiresAt?: string }[] = JSON.parse(text).siblings;
      return siblings
        .flatMap(({ value, expiresAt = null }) => (value ? `${value} ${expiresAt}` : []))
        .join();
    });
  }

  #expect(when: string, wanted: readonly string[]): void {
    for (const [at, shown] of this.#shown().entries())
      if (shown !== wanted[at])
        throw new Error(`${when}: ${PATHS[at]} is ${shown}, want ${wanted[at]}`);
  }

  get #wallMs(): number {
    return Math.floor(this.#cluster.machines[0]!.clock.wallMs());
  }

  #anyNode(): number {
    return this.#prng.pick(this.#cluster.present.filter((node) => this.#cluster.isUp(node)));
  }

  #ask(
    path: string,
    method = "GET",
    body: string | null = null,
    more: Record<string, string> = {},
  ) {
    const headers = { ...(body && { "Content-Type": "application/json" }), ...more };
    for (let attempt = 1; ; attempt++) {
      const answer = this.#cluster.request(this.#anyNode(), path, { method, body, headers });
      if (answer.status < 400 || answer.status === 404) return answer;
      if (attempt === ATTEMPTS_MAX) throw new Error(`${path}: ${answer.status} ${answer.text}`);
      this.#cluster.world.run(500);
    }
  }
}

export const NAMED_SCENES: Scenes = {
  rollbacks: (seed) => runRollbacks(seed),
};

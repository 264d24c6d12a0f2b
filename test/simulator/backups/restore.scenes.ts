/**
 * Two backups of a cluster are restored into another one, in either order, with pauses longer than gc-delay and with a
 * node down. The later backup has to win. Then clients delete keys, the tombstones are collected, and every disk is
 * replaced in turn: a plain restore must bring none of them back, while undelete and overwrite bring back all.
 */
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { parseSavedLine } from "../../../src/backup/format/saved-line.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KEYS = 10;
const COLLECTED_MS = 16_000;
const ATTEMPTS_MAX = 40;
const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  hintWindowMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "10s",
  repairIntervalMs: "5s",
};
const JSON_TYPE = { "Content-Type": "application/json" };
const BUCKETS = {
  plain: { blindPut: "supersede" },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  crdt: {},
  large: { valueBytesMax: 32 * 1024 * 1024 },
};
const PATHS = Object.keys(BUCKETS).flatMap((bucket) =>
  Array.from({ length: bucket === "large" ? 2 : KEYS }, (_, i) => `${bucket}/k${i}`),
);

interface Backup {
  readonly from: number;
  readonly until: number;
  /** By `bucket/key`: the line, and the bytes of large values behind it. */
  readonly keys: ReadonlyMap<string, string>;
  /** What a client saw of each key. */
  readonly shown: ReadonlyMap<string, string>;
}

/** What is wrong, "" for nothing. */
export function runRestores(seed: number): string {
  try {
    new RestoreRun(seed).run();
    return "";
  } catch (thrown) {
    if (thrown instanceof Violation) return thrown.message;
    throw thrown;
  }
}

class Violation extends Error {}

class RestoreRun {
  readonly #seed: number;
  readonly #prng: Prng;
  #cluster: SimCluster;
  #count = 0;

  constructor(seed: number) {
    this.#seed = seed;
    this.#prng = new Prng(`restores/${seed}`);
    this.#cluster = new SimCluster(`restores/${seed}/a`, { nodes: 3, flags: FLAGS }).form();
  }

  run(): void {
    const [monday, tuesday] = this.#twoBackups();
    const lostMs = this.#cluster.nowMs;
    this.#cluster = new SimCluster(`restores/${this.#seed}/b`, { nodes: 3, flags: FLAGS }).form();
    this.#cluster.world.run(lostMs);
    for (let i = 0; i < 40; i++) this.#ask(`/v1/kv/other/${i}`, { method: "DELETE" });
    this.#cluster.world.run(COLLECTED_MS);
    const isInOrder = this.#seed % 2 === 0;
    for (const backup of isInOrder ? [monday, tuesday] : [tuesday, monday])
      this.#restoreWithTrouble(backup);
    // A restore deletes no key that its backup does not know.
    const wanted = new Map(
      PATHS.map((path) => {
        const backup = isInOrder && !tuesday.keys.has(path) ? monday : tuesday;
        return [path, backup.shown.get(path)!];
      }),
    );
    this.#expect("after both backups", wanted);
    this.#undoMistakes(tuesday, wanted);
  }

  #twoBackups(): readonly [Backup, Backup] {
    for (const [bucket, properties] of Object.entries(BUCKETS))
      this.#ask(`/v1/buckets/${bucket}`, { method: "PUT", ...jsonOf(properties) });
    this.#change(2);
    const monday = this.#save();
    this.#change(1);
    this.#cluster.world.run(COLLECTED_MS);
    // Another process gives the keys that are written anew an unrelated version vector.
    for (const node of this.#cluster.present) this.#restart(node);
    this.#change(1);
    return [monday, this.#save()];
  }

  #undoMistakes(backup: Backup, wanted: ReadonlyMap<string, string>): void {
    const live = PATHS.filter((path) => backup.shown.get(path) !== "absent");
    const deleted = live.filter(() => this.#prng.below(2) === 0);
    const without = new Map([...wanted, ...deleted.map((path) => [path, "absent"] as const)]);
    for (const path of deleted) this.#ask(`/v1/kv/${path}`, { method: "DELETE" });
    this.#restore(backup, "merge");
    this.#expect("beside tombstones", without);
    this.#cluster.world.run(COLLECTED_MS);
    if (this.#prng.below(2) === 0) for (const node of this.#cluster.present) this.#replace(node);
    this.#restore(backup, "merge");
    this.#expect("after the tombstones were collected", without);
    this.#restore(backup, "undelete");
    this.#expect("after undelete", wanted);
    for (const path of live) this.#write(path);
    this.#restore(backup, "overwrite");
    this.#expect("after overwrite", wanted);
    for (const path of live.filter((one) => one.startsWith("crdt/"))) {
      const before = JSON.parse(this.#ask(`/v1/kv/${path}`).text).n ?? 0;
      const change = { method: "PATCH", ...jsonOf({ increment: { n: 1 } }) };
      const after = JSON.parse(this.#ask(`/v1/kv/${path}`, change).text).n;
      if (after !== before + 1) throw new Violation(`${path} counts from ${before} to ${after}`);
    }
  }

  #change(rounds: number): void {
    for (let round = 0; round < rounds; round++)
      for (const path of PATHS) {
        const draw = this.#prng.below(4);
        if (draw === 0) this.#ask(`/v1/kv/${path}`, { method: "DELETE" });
        else if (draw > 1) this.#write(path);
      }
  }

  #write(path: string): void {
    const id = ++this.#count;
    const update = this.#prng.pick([{ increment: { n: id } }, { add: { tags: [`t${id}`] } }]);
    const change =
      id % 3 === 0 ? { replace: { n: id, tags: ["z", "a"], path: [id, 1, id] } } : update;
    const body = `${id};`.repeat(path.startsWith("large/") ? 550_000 : 1);
    const init = path.startsWith("crdt/")
      ? { method: "PATCH", ...jsonOf(change) }
      : { method: "PUT", body, headers: { "X-Meta-Id": String(id) } };
    this.#ask(`/v1/kv/${path}`, init);
  }

  #save(): Backup {
    const from = this.#wallMs;
    const keys = new Map<string, string>();
    for (const path of PATHS) {
      const [bucket, key] = path.split("/");
      const { status, text } = this.#ask(`/v1/backup/${bucket}?key=${key}`);
      if (status === 200) keys.set(path, text);
    }
    const shown = new Map(PATHS.map((path) => [path, this.#shown(path)]));
    const written = [...keys.values()].map(
      (text) => parseSavedLine(utf8(text.slice(0, text.indexOf("\n"))), from).writtenByMs,
    );
    return { from, until: Math.max(this.#wallMs, ...written), keys, shown };
  }

  get #wallMs(): number {
    return Math.floor(this.#cluster.machines[0]!.clock.wallMs());
  }

  /** The first half comes twice, and its tombstones are collected before the second. */
  #restoreWithTrouble(backup: Backup): void {
    for (const [bucket, properties] of Object.entries(BUCKETS))
      this.#ask(`/v1/restore/${bucket}?until=${backup.until}`, {
        method: "PATCH",
        ...jsonOf(properties),
      });
    this.#restore(backup, "merge", () => this.#prng.below(2) === 0);
    this.#cluster.world.run(COLLECTED_MS);
    const victim = this.#prng.below(3);
    this.#cluster.crash(victim);
    this.#restore(backup, "merge");
    this.#cluster.restart(victim);
    this.#cluster.quiesce();
  }

  #restore(backup: Backup, mode: string, isSent?: () => boolean): void {
    for (const bucket of Object.keys(BUCKETS)) {
      const own = [...backup.keys].filter(([path]) => path.startsWith(`${bucket}/`));
      const body = own.flatMap(([, text]) => (isSent?.() === false ? [] : text)).join("");
      const query = `from=${backup.from}&until=${backup.until}&mode=${mode}&last=${isSent === undefined}`;
      const headers = { "Content-Type": "application/octet-stream" };
      this.#ask(`/v1/restore/${bucket}?${query}`, { method: "POST", headers, body });
    }
  }

  #restart(node: number): void {
    this.#cluster.crash(node);
    this.#cluster.restart(node);
    this.#cluster.quiesce();
  }

  #replace(node: number): void {
    const cluster = this.#cluster;
    cluster.crash(node);
    cluster.machines[node]!.replaceDisk();
    cluster.world.run(8000);
    cluster.restart(node, { replace: cluster.names[node]! });
    cluster.quiesce();
  }

  #shown(path: string): string {
    const { status, text, headers } = this.#ask(`/v1/kv/${path}`);
    if (status === 404) return "absent";
    return `${status} ${headers.get("x-meta-id")} ${text.length} ${text.slice(0, 200)}`;
  }

  #expect(when: string, wanted: ReadonlyMap<string, string>): void {
    for (const [path, value] of wanted) {
      const shown = this.#shown(path);
      if (shown !== value) throw new Violation(`${when}: ${path} is ${shown}, want ${value}`);
    }
  }

  /** Through any node that runs; retried while it, or a line of a restore, fails for a passing reason. */
  #ask(path: string, init: RequestInit = {}) {
    const cluster = this.#cluster;
    const headers = {
      ...init.headers,
      ...(path.startsWith("/v1/kv/") && init.method && { "Idempotency-Key": `i${++this.#count}` }),
    };
    for (let attempt = 1; ; attempt++) {
      const node = this.#prng.pick(cluster.present.filter((one) => cluster.isUp(one)));
      const answer = cluster.request(node, path, { ...init, headers });
      const { status, text } = answer;
      const hasFailed = status > 404 || status === 400 || /"errors":\[\{/.test(text);
      if (!hasFailed) return answer;
      if (attempt === ATTEMPTS_MAX) throw new Violation(`${path}: ${status} ${text}`);
      cluster.world.run(500);
    }
  }
}

const jsonOf = (value: object) => ({ headers: JSON_TYPE, body: JSON.stringify(value) });

export const NAMED_SCENES: Scenes = {
  restores: (seed) => runRestores(seed),
};

/**
 * A full backup and a chain of recovery points of the ledger's buckets, rollbacks of single keys, and a last restore.
 * The requests are those of `hutch snapshot`, and the chain is the newest line of each key.
 *
 * Invariant: a point has every write that was acknowledged before it began, and no key that was deleted before that.
 */
import type { ChangedPageHead, PointMarker } from "../../administration/recovery-points.ts";
import type { RestoreAnswer } from "../../administration/restore-report.ts";
import { fromBase64url, utf8Text } from "../../base/bytes.ts";
import { UNVERSIONED } from "../../causality/restore-plan.ts";
import type { PlannedFeature } from "../plan.ts";
import { FINAL_RETRY_MS, FINAL_TRIES } from "../clients.ts";
import { makeBuckets } from "../run-parts.ts";
import type { Entry, Shown } from "./ledger.ts";
import { LedgerClient, listAll } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { type Findings, SHARED, strictBucket, type WorkloadRun } from "./workload-run.ts";

const RESTORED = "restored";
/** Tenants and the buckets that change their kind come and go. */
const SAVED_BUCKETS = [SHARED.name, "owners:grouped", "files"];
const TOUCH_AFTER_MS = 3000;
const HOUR_MS = 3_600_000;
const BYTES_TYPE = { "Content-Type": "application/octet-stream" };
const JSON_TYPE = { "Content-Type": "application/json" };
/** The mode `exact` deletes a key for any dead state. */
const ABSENT = {
  v: 1,
  entries: [{ actor: UNVERSIONED, counterMax: 1, values: [{ counter: 1, deleted: true }] }],
};

/** The state of a chain after its last point. */
interface Point {
  /** The node that has served it. */
  readonly node: number;
  marker: string;
  /** By `bucket/key`. */
  readonly lines: Map<string, string>;
  /** The query of a restore, with the Unix times of the point. */
  span: string;
}

export class Backups implements WorkloadRun {
  readonly buckets = [SHARED];
  readonly findings: Findings;
  readonly #client: LedgerClient;
  readonly #part: PlannedFeature;
  /** `undefined` until the first full backup, and after `too-old`. */
  #last: Point | undefined;

  constructor(stage: Stage, part: PlannedFeature) {
    this.#client = LedgerClient.of(stage, part, "recovery point");
    this.#part = part;
    this.findings = this.#client.findings;
  }

  run(): Promise<unknown> {
    const client = this.#client;
    const { stage, prng } = client;
    const pauseMsMax = prng.pick([500, 500, 2000, 12_000]);
    return Promise.all([
      stage.repeat(this.#part, prng, 200, (round) => client.live(SHARED.name, `b/${round}`)),
      stage.repeat(this.#part, prng, 1000, (round) => this.#keepAlive(`b/touched${round}`)),
      stage.repeat(this.#part, prng, pauseMsMax, () => this.#save()),
      stage.repeat(this.#part, prng, 1500, (round) => this.#rollBack(`r/${round}`)),
    ]);
  }

  check(): void {
    const { cluster } = this.#client.stage;
    for (let tries = 1; !cluster.world.runUntil(this.#save()); tries++) {
      if (tries === FINAL_TRIES) throw cluster.broken("a request succeeds at rest", "a backup");
      cluster.world.run(FINAL_RETRY_MS);
    }
    this.#checkRestore(this.#last!);
    this.#client.checkAll();
  }

  /** A touch makes no new version, and a point has to save it nevertheless. */
  async #keepAlive(key: string): Promise<void> {
    const client = this.#client;
    const ttlMs = TOUCH_AFTER_MS + 1000 + client.stage.skewMs;
    const entry = await client.put(SHARED.name, key, { ttlMs });
    await client.caller.sleep(TOUCH_AFTER_MS);
    if (entry.isLiveAt(client.caller.nowMs)) await client.touch(entry, HOUR_MS);
  }

  /** Adds a point, or begins a chain. Returns false if a request has failed, which leaves the chain as it was. */
  async #save(): Promise<boolean> {
    const client = this.#client;
    const { caller, stage } = client;
    const [last, fromMs, fromWallMs] = [this.#last, caller.nowMs, stage.wallMs];
    const body = JSON.stringify({ previous: last?.marker ?? "" });
    // The command stays with one node, which may be on the minority's side of a network partition.
    const node = caller.anyNode();
    const begun = await caller.call("POST", "/v1/backup", { node, body, headers: JSON_TYPE });
    if (!this.#goesOn(begun.status)) return false;
    const { marker } = JSON.parse(begun.text) as PointMarker; // by the OpenAPI document
    const point = { node, marker, lines: new Map(last?.lines), span: "" };
    for (const bucket of SAVED_BUCKETS.filter((name) => stage.bucketNames.includes(name)))
      if (!(await (last ? this.#saveChanges(bucket, point) : this.#saveAll(bucket, point))))
        return false;
    point.span = `from=${fromWallMs}&until=${stage.wallMs}`;
    this.#last = point;
    const untilMs = caller.nowMs;
    const what = `the ${last ? "point" : "backup"} of ${fromMs.toFixed(0)}-${untilMs.toFixed(0)}`;
    for (const entry of stage.ledger.values())
      if (SAVED_BUCKETS.includes(entry.bucket))
        client.judge(entry, savedOf(point, entry, fromWallMs), { what, fromMs, untilMs });
    return true;
  }

  #goesOn(status: number): boolean {
    if (status === 410) this.#last = undefined;
    return status === 200;
  }

  async #saveAll(bucket: string, point: Point): Promise<boolean> {
    const path = `/v1/export/${bucket}?whole=true`;
    const { status, text } = await this.#client.caller.call("GET", path, { node: point.node });
    if (status === 200) take(point, bucket, linesOf(text));
    return status === 200;
  }

  async #saveChanges(bucket: string, point: Point): Promise<boolean> {
    const { caller } = this.#client;
    const path = `/v1/backup/${bucket}`;
    let after = "";
    do {
      const body = JSON.stringify({ marker: point.marker, after });
      const page = await caller.call("POST", path, { node: point.node, body, headers: JSON_TYPE });
      if (!this.#goesOn(page.status)) return false;
      const [first = "", ...lines] = linesOf(page.text);
      const head = JSON.parse(first) as ChangedPageHead; // by the OpenAPI document
      take(point, bucket, lines);
      for (const key of head.large) {
        const query = `key=${utf8Text(fromBase64url(key)!)}`;
        const { status, text } = await caller.call("GET", `${path}?${query}`);
        if (status === 200) take(point, bucket, linesOf(text).slice(0, 1));
        else if (status !== 404) return false;
      }
      [point.marker, after] = [head.marker, head.next];
    } while (after !== "");
    return true;
  }

  /** Writes a key, and rolls it back to a backup without it. Or deletes a key, and rolls it back to one with it. */
  async #rollBack(key: string): Promise<void> {
    const client = this.#client;
    const { caller, stage, prng } = client;
    const entry = await client.put(SHARED.name, key);
    const span = `from=${stage.wallMs}&until=${stage.wallMs}`;
    if (!entry.isLiveAt(caller.nowMs)) return;
    if (prng.chance(0.5)) {
      entry.mayEnd(caller.nowMs);
      const counts = await this.#restoreExactly(entry, span, { key, record: ABSENT });
      const hasQuorum = !entry.isExcused(stage.changes.losses, false);
      if (counts !== undefined && hasQuorum) entry.deleted(caller.nowMs);
    } else {
      const saved = await caller.call("GET", `/v1/backup/${SHARED.name}?key=${key}`);
      if (saved.status !== 200 || (await client.delete(entry))?.status !== 204) return;
      [entry.storedMs, entry.deletedMs, entry.isSingle] = [Infinity, Infinity, false];
      const counts = await this.#restoreExactly(entry, span, JSON.parse(saved.text) as SavedLine);
      const hasQuorum = !entry.isExcused(stage.changes.losses, false);
      if (counts !== undefined && hasQuorum)
        [entry.storedMs, entry.mayEndMs] = [caller.nowMs, Infinity];
    }
    await client.read(entry);
  }

  /** Returns `undefined` if the line has failed. */
  async #restoreExactly(
    entry: Entry,
    span: string,
    line: SavedLine,
  ): Promise<RestoreAnswer["counts"] | undefined> {
    const path = `/v1/restore/${entry.bucket}?mode=exact&${span}`;
    const body = `${JSON.stringify(line)}\n`;
    const reply = await this.#client.caller.call("POST", path, { body, headers: BYTES_TYPE });
    entry.story.push(`${reply.told}, a rollback: ${reply.text.slice(0, 200)}`);
    if (reply.status !== 200) return undefined;
    const { counts, errors } = JSON.parse(reply.text) as RestoreAnswer; // by the OpenAPI document
    return errors.length === 0 ? counts : undefined;
  }

  /**
   * Restores the shared bucket into a new one. A bucket that existed when a node lost its floors would rightly skip the
   * older keys (docs/internals/decisions/backups.md#restores).
   */
  #checkRestore(point: Point): void {
    const client = this.#client;
    const { caller, stage } = client;
    makeBuckets(stage.cluster, [strictBucket(RESTORED)]);
    const entries = [...stage.ledger.values()].filter(({ bucket }) => bucket === SHARED.name);
    const lines = entries.flatMap(({ place }) => point.lines.get(place) ?? []);
    const body = lines.map((line) => `${line}\n`).join("");
    const fromMs = caller.nowMs;
    const path = `/v1/restore/${RESTORED}?${point.span}`;
    const { text } = caller.insist("POST", path, { body, headers: BYTES_TYPE });
    if ((JSON.parse(text) as RestoreAnswer).errors.length > 0)
      this.findings.blame("recovery point", "", `the restore at rest says ${text}`);
    const restored = listAll(caller, RESTORED);
    const observation = { what: "the restore", fromMs, untilMs: caller.nowMs };
    for (const entry of entries)
      client.judge(entry, restored.has(entry.key) ? [undefined] : [], observation);
  }
}

interface SavedLine {
  readonly key: string;
  readonly record: unknown;
}

/** A large value has no `value`. */
interface SavedRecord {
  readonly entries: readonly {
    readonly values?: readonly { value?: string; deleted?: boolean; expiresAtMs?: number }[];
  }[];
}

const linesOf = (text: string): string[] => text.split("\n").filter((line) => line !== "");

/** The values that were live when the point began. It need not have a touch that came after that. */
function savedOf({ lines }: Point, { place }: Entry, beganWallMs: number): Shown {
  const line = lines.get(place);
  if (line === undefined) return [];
  const { entries } = (JSON.parse(line) as { record: SavedRecord }).record;
  return entries
    .flatMap(({ values = [] }) => values)
    .filter(({ deleted, expiresAtMs = Infinity }) => deleted !== true && expiresAtMs > beganWallMs)
    .map(({ value }) => value);
}

function take(point: Point, bucket: string, lines: readonly string[]): void {
  for (const line of lines)
    point.lines.set(`${bucket}/${(JSON.parse(line) as SavedLine).key}`, line);
}

/**
 * Counters, sets and maps: carts that several clients fill with PATCH (`merging-clients.ts`), and Redis sets and hashes
 * that get new members through all nodes at once.
 *
 * Invariant: every acknowledged member is there at the end, and none that was refused. A Redis collection is no
 * CRDT, so in a bucket that is ordinary by choice it may lose a member to a rival coordinator
 * (docs/reference/redis.md#what-is-atomic). In a bucket of no chosen kind it may not.
 */
import type { Outcome } from "../../checkers/history.ts";
import type { PlannedFeature } from "../plan.ts";
import { type Dispute, disputeDuring } from "./disputes.ts";
import { LedgerClient } from "./ledger-client.ts";
import { MergingClients } from "./merging-clients.ts";
import type { Stage } from "./stage.ts";
import { Findings, strictBucket, type WorkloadRun } from "./workload-run.ts";

const CART_CLIENTS = 3;
const COLLECTIONS = "collections";
/** The run does not create it, so its first write meets the faults. */
const UNCHOSEN = "database";
/** A collection gets the members of so many rounds. */
const ROUNDS_PER_KEY = 8;

interface Collection {
  readonly bucket: string;
  /** The command that lists the members, as JSON. */
  readonly body: string;
  readonly members: Member[];
}

interface Member {
  readonly name: string;
  readonly sentMs: number;
  readonly endedMs: number;
  readonly outcome: Outcome;
  /** The nodes disagreed about who is up while the command ran. */
  readonly isDisputed: Dispute;
}

export class Crdts implements WorkloadRun {
  readonly buckets = [strictBucket("carts"), strictBucket(COLLECTIONS)];
  readonly findings: Findings;
  readonly #client: LedgerClient;
  readonly #part: PlannedFeature;
  readonly #carts: MergingClients;
  readonly #collections = new Map<string, Collection>();

  constructor(stage: Stage, part: PlannedFeature) {
    this.#client = LedgerClient.of(stage, part, "merged values");
    this.#part = part;
    this.findings = this.#client.findings;
    const { caller, prng } = this.#client;
    this.#carts = new MergingClients(caller, prng.fork("carts"));
  }

  run(): Promise<unknown> {
    const { stage, prng } = this.#client;
    const carts = Array.from({ length: CART_CLIENTS }, () =>
      stage.repeat(this.#part, prng, 400, this.#carts.newClient()),
    );
    const databases = [COLLECTIONS, ...(stage.hasStrongDatabases ? [UNCHOSEN] : [])].map((bucket) =>
      stage.repeat(this.#part, prng, 600, (round) =>
        Promise.all(["a", "b"].map((client) => this.#add(bucket, round, `${client}${round}`))),
      ),
    );
    return Promise.all([...carts, ...databases]);
  }

  check(): void {
    const { stage } = this.#client;
    const { losses } = stage.changes;
    const wrong = stage.cluster.world.runUntil(
      this.#carts.check({
        // The lost disk may have had the entry of an `Idempotency-Key`.
        mayRepeat: (sinceMs) => losses.all.some(({ atMs }) => atMs >= sinceMs),
        mayBeLost: (sinceMs) => losses.mayHideQuorum(sinceMs),
        mayMissClaim: (fromMs, untilMs) => stage.mayMissClaim(fromMs, untilMs),
      }),
    );
    if (wrong !== "") this.findings.blame("merged values", "", wrong);
    this.findings.judgedCount += this.#carts.known;
    for (const collection of this.#collections.values()) this.#checkMembers(collection);
  }

  #checkMembers({ bucket, body, members }: Collection): void {
    const { stage, caller } = this.#client;
    const { text } = caller.insist("POST", `/redis/${bucket}`, { body });
    const { result } = JSON.parse(text) as { result: readonly string[] };
    for (const member of members) {
      const { name, sentMs, outcome } = member;
      if (outcome === "info" || (outcome === "ok" && stage.changes.losses.mayHideQuorum(sentMs)))
        continue;
      if (outcome === "ok" && bucket === COLLECTIONS && mayHaveRival(member, members, stage.skewMs))
        continue;
      this.findings.judgedCount++;
      if (result.includes(name) === (outcome === "ok")) continue;
      const how = outcome === "ok" ? "lacks the acknowledged" : "has the refused";
      this.findings.blame(
        "merged values",
        "",
        `${bucket} ${body} ${how} ${name} of ${sentMs.toFixed(0)}`,
      );
    }
  }

  async #add(bucket: string, round: number, name: string): Promise<void> {
    const { stage, caller, prng } = this.#client;
    const number = Math.floor(round / ROUNDS_PER_KEY);
    const [command, listing] = prng.pick([
      [["SADD", `set${number}`, name], "SMEMBERS"],
      [["HSET", `hash${number}`, name, "1"], "HKEYS"],
    ] as const);
    const body = JSON.stringify(command);
    const reply = caller.call("POST", `/redis/${bucket}`, { body });
    const isDisputed = disputeDuring(stage.cluster, reply);
    const { outcome, status, startMs, endMs, told, text } = await reply;
    if (status === 409)
      this.findings.blame("no surprises", "", `${told} is refused for good: ${text}`);
    const collection = { bucket, body: JSON.stringify([listing, command[1]]), members: [] };
    const { members } = this.#collections.getOrInsert(`${bucket}/${command[1]}`, collection);
    members.push({ name, sentMs: startMs, endedMs: endMs, outcome, isDisputed });
  }
}

/** Did another command on the key run at the same time, within the error of the clocks, during a dispute? */
function mayHaveRival(member: Member, members: readonly Member[], skewMs: number): boolean {
  return members.some(
    (other) =>
      other !== member &&
      other.outcome !== "fail" &&
      (other.isDisputed() || member.isDisputed()) &&
      other.sentMs <= member.endedMs + skewMs &&
      member.sentMs <= other.endedMs + skewMs,
  );
}

/**
 * Mistakes that somebody could make in hutch, each as the text that it would change. `plant.ts` makes them in the memory of a process that is told to;
 * `bun run planted` shows that the simulator finds each. A simulator that passes one of them proves nothing about what that
 * one would break.
 *
 * Each is small and looks right at a glance: a line too early, a line forgotten, a wrong word. None is more than one decision; one has two edits, because
 * hutch guards against it twice, and one, because runs are small.
 */

import { ABSENCES } from "./absence-bugs.ts";
import { AGE_BUGS } from "./age-bugs.ts";
import { WHOLE_VALUE_BUGS } from "./whole-value-bugs.ts";
import { CLIENT } from "./client-bugs.ts";
import { FULL_DISK_BUGS } from "./full-disk-bugs.ts";
import { HINT_ACCOUNT_BUGS } from "./hint-account-bugs.ts";
import { HORIZON_BUGS } from "./horizon-bugs.ts";
import { OLD_VALUES } from "./old-value-bugs.ts";
import { ATTEMPTS } from "./attempt-bugs.ts";
import { BLOB_BUGS } from "./blob-bugs.ts";
import { BUCKETS } from "./bucket-bugs.ts";
import { MISSING_BUCKETS } from "./missing-bucket-bugs.ts";
import { CACHES } from "./cache-bugs.ts";
import { CLAIM_BUGS } from "./claim-bugs.ts";
import { LATE_WRITE_BUGS } from "./late-write-bugs.ts";
import { CONDITION_BUGS } from "./condition-bugs.ts";
import { CLOCKS } from "./clock-bugs.ts";
import { COLD } from "./cold-bugs.ts";
import { CONNECTIONS } from "./connection-bugs.ts";
import { COPIES } from "./copy-bugs.ts";
import { DUPLICATE_BUGS } from "./duplicate-bugs.ts";
import { SECOND_OFFER_BUGS } from "./second-offer-bugs.ts";
import { FAILOVER_BUGS } from "./failover-bugs.ts";
import { FALSE_ALARM_BUGS } from "./false-alarm-bugs.ts";
import { FAULT_INJECTION_BUGS } from "./fault-injection-bugs.ts";
import { FAULTY_NODES } from "./faulty-node-bugs.ts";
import { SLOW_STARTS } from "./slow-start-bugs.ts";
import { LARGE } from "./large-bugs.ts";
import { LEVELS } from "./level-bugs.ts";
import { LINKS } from "./link-bugs.ts";
import { PAGE_BUGS } from "./page-bugs.ts";
import { PREFIX_DELETIONS } from "./prefix-deletion-bugs.ts";
import { READING_JOB_BUGS } from "./reading-job-bugs.ts";
import { RECOVERY } from "./recovery-bugs.ts";
import { FORMING } from "./forming-bugs.ts";
import { REMOVALS } from "./removal-bugs.ts";
import { POINT_BUGS } from "./point-bugs.ts";
import { RESTORES } from "./restore-bugs.ts";
import { LOAD } from "./load-bugs.ts";
import { SECOND_FAULTS } from "./second-fault-bugs.ts";
import { SHIPPING } from "./ship-bugs.ts";
import { FIT } from "./fit-bugs.ts";
import { QUICK_UPDATES } from "./quick-update-bugs.ts";
import { SLABS } from "./slab-bugs.ts";
import { SPREAD } from "./spread-bugs.ts";
import { SUMMARIES } from "./summary-bugs.ts";
import { STAGES } from "./stage-bugs.ts";
import { STALENESS } from "./staleness-bugs.ts";
import { RESTART_BUGS } from "./restart-bugs.ts";
import { STOP_CHECKS } from "./stop-bugs.ts";
import { ADVICE } from "./advice-bugs.ts";
import { STRONG } from "./strong-bugs.ts";
import { UP_TO_DATE_BUGS } from "./up-to-date-bugs.ts";
import { TREES } from "./tree-bugs.ts";
import { TOUCH } from "./touch-bugs.ts";
import { TRIMMING } from "./trimming-bugs.ts";
import { REFUSAL_BUGS } from "./refusal-bugs.ts";
import { WATCH_BUGS } from "./watch-bugs.ts";
import { WENT_BACK } from "./went-back-bugs.ts";
import { CHANNEL_BUGS } from "./channel-bugs.ts";
import { SICK_ROUTE_BUGS } from "./sick-route-bugs.ts";
import { EARLY_RESPONSE_BUGS } from "./early-response-bugs.ts";
import { RELAY_BUGS } from "./relay-bugs.ts";
import { SECOND_TROUBLE_BUGS } from "./second-trouble-bugs.ts";
import { CROSSING_BUGS } from "./crossing-bugs.ts";
import { HANDOVER_GAP_BUGS } from "./handover-gap-bugs.ts";
import { HIDDEN_RESULT_BUGS } from "./hidden-result-bugs.ts";
import { COMPRESSED_RECORD_BUGS } from "./compressed-record-bugs.ts";
import { MOVING_READ_BUGS } from "./moving-read-bugs.ts";
import { IDLE_FAULT_BUGS } from "./idle-fault-bugs.ts";
import { QUORUM_BUGS } from "./quorum-bugs.ts";
import { NETWORK_BUGS } from "./network-bugs.ts";
import { SEAL_BUGS } from "./seal-bugs.ts";
import { SCAN_BUGS } from "./scan-bugs.ts";
import { DAMAGED_REPLICA_BUGS } from "./damaged-replica-bugs.ts";

/** One text in one file under `src`, which occurs there exactly once. */
export interface Edit {
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

/**
 * The name of a scene (`scenes.ts`), "feature NAME" for the plans of `hutch sim --features NAME`, or the file of a unit
 * test (`unit-tests.ts`).
 */
export type RunName = string;

export interface PlantedBug {
  readonly name: string;
  /** What the programmer did, in one sentence. */
  readonly what: string;
  readonly edits: readonly Edit[];
  /** Left out: the runs of `hutch sim`. */
  readonly foundBy?: RunName;
  /** The one scenario of that scene which finds it, or a part of the test's title. If omitted, all are tried in turn. */
  readonly scenario?: string;
}

export function runOf({ foundBy, scenario }: PlantedBug): RunName | undefined {
  return scenario === undefined ? foundBy : `${foundBy}: ${scenario}`;
}

/** What a store of one node promises, and what several promise together. */
const ASKED_FOR: readonly PlantedBug[] = [
  {
    name: "ack-before-sync",
    what: "The log answers as soon as a group is written and syncs it afterwards.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/log/write-ahead-log.ts",
        find: `      await this.settleSegments(isSynced);
      this.durableSequence = group.lastSequence;
      if (isSynced) this.syncedSequence = group.lastSequence;
      group.durable.resolve();`,
        replace: `      this.durableSequence = group.lastSequence;
      group.durable.resolve();
      await this.settleSegments(isSynced);
      if (isSynced) this.syncedSequence = group.lastSequence;`,
      },
    ],
  },
  {
    name: "segment-not-trimmed",
    what: "The log continues in a new segment and leaves the prepared zeros at the end of the old one.",
    foundBy: "two segments",
    edits: [
      {
        file: "storage/log/write-ahead-log.ts",
        find: "    if (this.failure === undefined) this.tail.trim();\n",
        replace: "",
      },
    ],
  },
  {
    name: "zeros-over-records",
    what: "The zeros are prepared one byte too early, over the end of the last record.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/log/segment-tail.ts",
        find: "this.file.write(zeros, this.bytes);",
        replace: "this.file.write(zeros, this.bytes - 1);",
      },
    ],
  },
  {
    name: "no-directory-sync",
    what: "A new table gets its name and is listed in the manifest without the name being synced.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/table/table-writer.ts",
        find: `    this.file.finish();
    this.disk.syncDirectory("");
`,
        replace: `    this.file.finish();
`,
      },
    ],
  },
  {
    name: "blob-gone-early",
    what: "A blob goes with the first table that refers to it, and not with the last.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/blobs/blob-uses.ts",
        find: "      if (use.tables > 0) continue;\n",
        replace: "",
      },
    ],
  },
  {
    name: "reference-before-blob",
    what: "The log writes a reference before the value is synced in the segment's blob.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/log/write-ahead-log.ts",
        find: "    group.blobBytes = this.segment.blob?.bytes ?? 0;\n",
        replace: "",
      },
    ],
  },
  {
    name: "blob-sync-covers-later-values",
    what: "A sync of a segment's blob counts for values that were appended while it ran.",
    foundBy: "append during a sync",
    edits: [
      {
        file: "storage/blobs/log-blob.ts",
        find: "Math.max(this.syncedBytes, bytes)",
        replace: "this.bytes",
      },
    ],
  },
  {
    name: "logged-blob-swept",
    what: "Recovery removes the blob of a listed log segment as an orphan.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/recovery.ts",
        find: '    ...state.blobWalIds.map((id) => fileName("blob", id)),\n',
        replace: "",
      },
    ],
  },
  {
    name: "rotation-skips-blob-sync",
    what: "A rotation of the log takes the segment's blob for synced.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/blobs/log-blob.ts",
        find: "    this.reader.open(this.id).syncNow();\n",
        replace: "",
      },
    ],
  },
  {
    name: "blob-named-late",
    what: "A blob gets its name after the names in the directory were synced.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/table/table-writer.ts",
        find: `    this.blob?.finish();
    this.file.finish();
    this.disk.syncDirectory("");
`,
        replace: `    this.file.finish();
    this.disk.syncDirectory("");
    this.blob?.finish();
`,
      },
    ],
  },
  {
    name: "dot-reused",
    what: "After a crash a node goes on under its old incarnation, and its clock does not begin where the last life may have been.",
    edits: [
      {
        file: "storage/data-directory.ts",
        find: "incarnation: this.wasClean ? before.incarnation : this.incarnationAfter(before),",
        replace: "incarnation: before.incarnation,",
      },
      {
        file: "cluster/local/replica/record-writer.ts",
        find: "this.clock = new HybridClock(this.ceiling.stored);",
        replace: "this.clock = new HybridClock(0);",
      },
    ],
  },
  {
    name: "tombstone-compacted",
    what: "A compaction drops what is dead, as a store on one node may.",
    edits: [
      {
        file: "causality/retention.ts",
        find: "    if (mark !== IDEMPOTENCY_KEY_MARK) return true;",
        replace: `    if (mark <= SYSTEM_KEY_MARK || mark === HINT_KEY_MARK) return true;
    if (mark !== IDEMPOTENCY_KEY_MARK)
      return nowMs === 0 || deathOf(valueBytes.slice(valueStart, valueEnd)) > nowMs;`,
      },
    ],
  },
  {
    name: "syncing-counted",
    what: "A read counts the reply of an owner that has not caught up yet.",
    foundBy: "uneven copies",
    edits: [
      {
        file: "cluster/keys/replicated/coordinate-get.ts",
        find: `const isCounted = replica.role === "primary" ? isServing : value !== undefined;`,
        replace: `const isCounted = replica.role === "primary" || value !== undefined;`,
      },
    ],
  },
  {
    name: "sibling-forgotten",
    what: "A merge takes only the first of the entries that are left on one side.",
    foundBy: "siblings",
    edits: [
      {
        file: "causality/siblings.ts",
        find: "  while (j < b.length) merged.push(b[j++]!);",
        replace: "  if (j < b.length) merged.push(b[j++]!);",
      },
    ],
  },
  {
    name: "hint-deleted-early",
    what: "A hint is removed when it is sent, not when it is acknowledged.",
    foundBy: "rare situations",
    edits: [
      {
        file: "cluster/repair/handoff/hint-sender.ts",
        find: "    const recipients = this.recipientsOf(stored.internalKey);\n",
        replace: `    const recipients = this.recipientsOf(stored.internalKey);
    await hints.remove(this.target, stored);
`,
      },
    ],
  },
  {
    name: "no-write-back",
    what: "A read answers with the merge of what it heard, and leaves the copies as they are.",
    foundBy: "moving reads",
    scenario: "a state is on a majority before a read returns it",
    edits: [
      {
        file: "cluster/keys/replicated/coordinate-get.ts",
        find: "else this.repair(merged, moving);",
        replace: 'else this.resolve("done");',
      },
    ],
  },
];

/** Others, of all layers. */
const FURTHER: readonly PlantedBug[] = [
  {
    name: "revert-without-vote",
    what: "A revert is not put to the vote.",
    foundBy: "hasty operators",
    edits: [
      {
        file: "cluster/membership/layout/layout-manager.ts",
        find: "this.adopt({ layout: current.nextAs(current.readLayout), lost: [] }, false);",
        replace: "this.become(current.withLayout(current.nextAs(current.readLayout)));",
      },
    ],
  },
  {
    name: "late-revert-finished",
    what: "A proposer finishes a layout that brings back a node which has left.",
    foundBy: "rare situations",
    edits: [
      {
        file: "cluster/membership/layout/layout-vote.ts",
        find: " || isTooLate(earlier, state)",
        replace: "",
      },
    ],
  },
  {
    name: "hint-to-leaver",
    what: "A hint goes to a node that is leaving, also where that owns its key in no layout.",
    foundBy: "rare situations",
    edits: [
      {
        file: "cluster/repair/handoff/hint-sender.ts",
        find: "!view.planned.has(this.target)",
        replace: "!view.isStaying(this.target)",
      },
    ],
  },
  {
    name: "count-taken-over",
    what: "An increment lets go of all totals that it sees, not of its own alone.",
    foundBy: "merging",
    edits: [
      {
        file: "causality/change-parts.ts",
        find: "    slot.placed = slot.placed.filter((placed) => placed !== own);",
        replace: `    for (const placed of slot.placed) this.#gone.add(placed.payload);
    slot.placed = [];`,
      },
    ],
  },
  {
    name: "segment-name-unsynced",
    what: "A new log segment is listed in the manifest without its name being synced.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/write-path.ts",
        find: `        await ports.disk.syncDirectorySoon("");
`,
        replace: "",
      },
    ],
  },
  {
    name: "write-back-later",
    what: "A read answers before what it mends is mended.",
    foundBy: "moving reads",
    scenario: "a state is on a majority before a read returns it",
    edits: [
      {
        file: "cluster/keys/replicated/coordinate-get.ts",
        find: "const isHeld = areHeld(wanted, holders);",
        replace: "const isHeld = true;",
      },
    ],
  },
  {
    name: "collected-by-some",
    what: "A deletion is collected when one other owner agrees, not all.",
    foundBy: "deletions",
    edits: [
      {
        file: "cluster/repair/tombstones/collection-round.ts",
        find: "  return answers.every((verdicts) =>",
        replace: "  return answers.some((verdicts) =>",
      },
    ],
  },
  {
    name: "no-first-phase",
    what: "A deletion is collected without making sure that all owners have it.",
    foundBy: "deletions",
    edits: [
      {
        file: "cluster/repair/tombstones/collection-round.ts",
        find: `    const agreed = await this.keepAgreed(candidates, (node, some) => this.ensure(node, some));
    const free = await`,
        replace: `    const agreed = candidates;
    const free = await`,
      },
    ],
  },
  {
    name: "no-provenance",
    what: "The floor of collected deletions is compared in milliseconds, and dots are ticks: no state is ever found to be old.",
    foundBy: "deletions",
    edits: [
      {
        file: "causality/provenance.ts",
        find: "  return entry.counterMax <= floor && newLiveCounters",
        replace: "  return entry.counterMax <= floor / 2048 && newLiveCounters",
      },
    ],
  },
  {
    name: "reads-turn-early",
    what: "Reads use the newest layout before everybody has handed over to it.",
    foundBy: "moving ring",
    edits: [
      {
        file: "ring/layout-state.ts",
        find: "    return this.trackers.readLayout;",
        replace: "    return this.trackers.newest;",
      },
    ],
  },
  {
    name: "empty-handover",
    what: "A handover pushes only where owners become fewer: && instead of ||.",
    foundBy: "moving ring",
    edits: [
      {
        file: "cluster/local/view/handover-targets.ts",
        find: "(isToAll || !reading.includes(target))",
        replace: "isToAll && !reading.includes(target)",
      },
    ],
  },
  {
    name: "tree-misses-update",
    what: "A Merkle tree takes the old record out only when the key goes.",
    edits: [
      {
        file: "cluster/repair/anti-entropy/merkle-index.ts",
        find: "    if (before !== undefined) {",
        replace: "    if (before !== undefined && after === undefined) {",
      },
    ],
  },
  {
    name: "no-manifest-sync",
    what: "A flush removes its log segment after the manifest is written and before it is synced.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/levels/manifest.ts",
        find: "    this.write(writer.view());\n    await log.file.sync();\n",
        replace: "    this.write(writer.view());\n",
      },
    ],
  },
  {
    name: "full-sync-passes",
    what: "A sync that fails for want of space counts as passing.",
    foundBy: "rare situations",
    edits: [
      {
        file: "ports/disk.ts",
        find: "    if (this.failure !== undefined) return this.failure;",
        replace: `    if (error.kind === "no-space") return error;
    if (this.failure !== undefined) return this.failure;`,
      },
    ],
  },
  {
    name: "torn-tail-accepted",
    what: "A record of the log is taken for whole when its lengths are right; nobody looks at its checksum.",
    foundBy: "one store",
    edits: [
      {
        file: "storage/log/log-format.ts",
        find: `  if (readU32(bytes, offset) !== maskChecksum(crc32(bytes.subarray(offset + 4, end))))
    return undefined;
`,
        replace: "",
      },
    ],
  },
  {
    name: "delete-ignores-context",
    what: "A delete removes all that its coordinator holds, also what its client has never seen.",
    foundBy: "feature keys",
    edits: [
      {
        file: "cluster/local/replica/write-decision.ts",
        find: `  if (context !== undefined) return context;
  if (request.kind === "delete" ||`,
        replace: `  if (context !== undefined && request.kind !== "delete") return context;
  if (request.kind === "delete" ||`,
      },
    ],
  },
  {
    name: "lww-by-arrival",
    what: "Of two writes with one timestamp the replica keeps the one that came first.",
    edits: [
      {
        file: "cluster/local/replica/replica.ts",
        find: "import { collapse } from",
        replace: "import { collapse, maxHlc } from",
      },
      {
        file: "cluster/local/replica/replica.ts",
        find: `    const after = place.bucket.properties.conflicts === "lww" ? collapse(joined) : joined;`,
        replace: `    const isLater = before.length === 0 || maxHlc(incoming) > maxHlc(before);
    const latest = isLater ? collapse(joined) : before;
    const after = place.bucket.properties.conflicts === "lww" ? latest : joined;`,
      },
    ],
  },
  {
    name: "retry-minted-anew",
    what: "A retry under its Idempotency-Key is refused where it differs from the first attempt, and gets a new version where it does not.",
    edits: [
      {
        file: "cluster/local/replica/replica.ts",
        find: "    if (replayed !== undefined) return replayed;",
        replace: `    if (replayed?.kind === "refused") return replayed;`,
      },
    ],
  },
  {
    name: "repair-stops-early",
    what: "An exchange of copies ends after its first page; pages are made small here, because runs have few keys.",
    foundBy: "rare situations",
    edits: [
      {
        file: "cluster/repair/anti-entropy/range-compare.ts",
        find: "    return isLast ? undefined : next;",
        replace: "    return undefined;",
      },
      {
        file: "cluster/local/node/node-parameters.ts",
        find: "  comparePageHashes: 4096,",
        replace: "  comparePageHashes: 1,",
      },
    ],
  },
];

/** Runs are short: with a pair a minute a watch would be told again what it has missed. */
const FINE_CLOCK: Edit = {
  file: "cluster/whole-buckets/watching/sequence-clock.ts",
  find: "const EVERY_MS = 60_000;",
  replace: "const EVERY_MS = 250;",
};

/** Of those who are told of changes. */
const WATCHING: readonly PlantedBug[] = [
  {
    name: "id-before-event",
    what: "The id of a watch covers what a node has named, told or not.",
    foundBy: "mirrors",
    edits: [
      FINE_CLOCK,
      {
        file: "cluster/whole-buckets/watching/watcher.ts",
        find: "this.pending.oldest?.marker ?? this.position",
        replace: "this.position",
      },
    ],
  },
  {
    name: "id-without-exceptions",
    what: "The id of a watch has one time for all nodes, also for those that were out of reach.",
    foundBy: "mirrors",
    edits: [
      FINE_CLOCK,
      {
        file: "cluster/whole-buckets/watching/bucket-feed.ts",
        find: "new Marker(ms, new Map(behind.map(({ node, atMs }) => [node, atMs])))",
        replace: "new Marker(ms, new Map())",
      },
    ],
  },
  {
    name: "told-before-sync",
    what: "A watch, and the read that it shows, tell what is not on disk yet.",
    foundBy: "told",
    edits: [
      {
        file: "cluster/keys/replicated/client-reads.ts",
        find: "    const durable = store.whenDurable(stored.sequence);\n",
        replace: "    const durable = undefined as Promise<void> | undefined;\n",
      },
      {
        file: "cluster/whole-buckets/watching/change-feed.ts",
        find: "    await store.whenComplete(here.sequence);\n",
        replace: "",
      },
      {
        file: "cluster/whole-buckets/watching/change-feed.ts",
        find: "    await this.#source.whenDurable(this.#sequenceMax);\n",
        replace: "",
      },
    ],
  },
];

const JOINS_READ: readonly Edit[] = [
  {
    file: "cluster/keys/request/shared-reads.ts",
    find: "    readers[0]!.read(new RunningRead(this, readers));",
    replace: `    if (this.joined !== undefined) return void (this.#running--, this.joined.push(...readers));
    readers[0]!.read(new RunningRead(this, (this.joined = readers)));`,
  },
  {
    file: "cluster/keys/request/shared-reads.ts",
    find: "  ended(): void {",
    replace: "  ended(): void { this.joined = undefined;",
  },
];

/** Of keys that everybody reads. */
const SHARING: readonly PlantedBug[] = [
  {
    name: "joins-read-under-way",
    what: "A client that reads a key that is being read already is given the answer of that read.",
    foundBy: "hot key",
    edits: JOINS_READ,
  },
  {
    name: "joins-strong-read-under-way",
    what: "A linearizable request shares a read that began before it arrived.",
    foundBy: "hot strong key",
    edits: JOINS_READ,
  },
];

/** Of values that merge by themselves. */
const MERGING: readonly PlantedBug[] = [
  {
    name: "no-memo",
    what: "A removal takes counts away and does not remember how far they had come.",
    foundBy: "merging",
    edits: [
      {
        file: "causality/change-parts.ts",
        find: `    if (placed.part.type === "count") this.#lost.push(placed);\n`,
        replace: "",
      },
    ],
  },
  {
    name: "memo-forgotten-at-once",
    what: "What removals have seen of counts is forgotten with the next change, not when all have heard of it.",
    foundBy: "merging",
    edits: [
      {
        file: "cluster/local/replica/replica.ts",
        find: "hlcOfWallMs(this.limits.horizon.settledMs(nowMs))",
        replace: "hlcOfWallMs(nowMs)",
      },
    ],
  },
  {
    name: "parts-collapsed",
    what: "A bucket that keeps the last write keeps the last part of a set, too.",
    foundBy: "merging",
    edits: [
      {
        file: "causality/lww.ts",
        find: "filter(({ payload }) => payload.piece === undefined)",
        replace: "slice(0, 1)",
      },
      {
        file: "causality/lww.ts",
        find: "if (value.payload.piece !== undefined) return [value];",
        replace: 'if (value.payload.piece === "memo") return [value];',
      },
    ],
  },
  {
    name: "retry-minted-unasked",
    what: "A coordinator that does not know an Idempotency-Key does not wait for what the others say of it.",
    foundBy: "merging",
    edits: [
      {
        file: "cluster/keys/replicated/write-phases.ts",
        find: "[recallElsewhere(node, write, set, claim), reading]",
        replace: "[void recallElsewhere(node, write, set, claim).catch(() => undefined), reading]",
      },
    ],
  },
  {
    name: "context-ignored",
    what: "A removal with a context takes members that its writer has not seen.",
    foundBy: "merging",
    edits: [
      {
        file: "causality/change-parts.ts",
        find: `part.type !== "count" && context !== undefined && !covers(context, actor, counter)`,
        replace: `part.type !== "count" && counter === 0 && context && !covers(context, actor, counter)`,
      },
    ],
  },
  {
    name: "members-in-order-of-memory",
    what: "Members are sorted as the language sorts texts, which is not the order of their bytes.",
    foundBy: "merging",
    edits: [
      {
        file: "causality/parts.ts",
        find: `  if (!BEYOND_U_FFFF.test(sorted.join(""))) return sorted;`,
        replace: `  if (sorted.length >= 0 || !BEYOND_U_FFFF.test("")) return sorted;`,
      },
    ],
  },
];

export const BUGS: readonly PlantedBug[] = [
  ...ASKED_FOR,
  ...FURTHER,
  ...WATCHING,
  ...SHARING,
  ...MERGING,
  ...CACHES,
  ...STALENESS,
  ...STRONG,
  ...UP_TO_DATE_BUGS,
  ...WENT_BACK,
  ...WATCH_BUGS,
  ...REFUSAL_BUGS,
  ...SUMMARIES,
  ...TREES,
  ...LOAD,
  ...ATTEMPTS,
  ...DUPLICATE_BUGS,
  ...SECOND_OFFER_BUGS,
  ...CLAIM_BUGS,
  ...LATE_WRITE_BUGS,
  ...CONDITION_BUGS,
  ...CLOCKS,
  ...COLD,
  ...LARGE,
  ...LEVELS,
  ...SLABS,
  ...QUICK_UPDATES,
  ...LINKS,
  ...BUCKETS,
  ...MISSING_BUCKETS,
  ...CONNECTIONS,
  ...FAILOVER_BUGS,
  ...COPIES,
  ...SPREAD,
  ...REMOVALS,
  ...FORMING,
  ...STOP_CHECKS,
  ...ADVICE,
  ...RESTART_BUGS,
  ...POINT_BUGS,
  ...RESTORES,
  ...PREFIX_DELETIONS,
  ...PAGE_BUGS,
  ...EARLY_RESPONSE_BUGS,
  ...SCAN_BUGS,
  ...CHANNEL_BUGS,
  ...SICK_ROUTE_BUGS,
  ...NETWORK_BUGS,
  ...SEAL_BUGS,
  ...RELAY_BUGS,
  ...SECOND_TROUBLE_BUGS,
  ...IDLE_FAULT_BUGS,
  ...HANDOVER_GAP_BUGS,
  ...MOVING_READ_BUGS,
  ...COMPRESSED_RECORD_BUGS,
  ...HIDDEN_RESULT_BUGS,
  ...QUORUM_BUGS,
  ...CROSSING_BUGS,
  ...FULL_DISK_BUGS,
  ...HINT_ACCOUNT_BUGS,
  ...READING_JOB_BUGS,
  ...DAMAGED_REPLICA_BUGS,
  ...SHIPPING,
  ...FIT,
  ...ABSENCES,
  ...OLD_VALUES,
  ...HORIZON_BUGS,
  ...FALSE_ALARM_BUGS,
  ...FAULT_INJECTION_BUGS,
  ...FAULTY_NODES,
  ...SLOW_STARTS,
  ...SECOND_FAULTS,
  ...RECOVERY,
  ...TOUCH,
  ...TRIMMING,
  ...BLOB_BUGS,
  ...WHOLE_VALUE_BUGS,
  ...AGE_BUGS,
  ...STAGES,
  ...CLIENT,
];

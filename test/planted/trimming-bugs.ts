/** Mistakes in the trimming of expired values. */
import type { PlantedBug } from "./bugs.ts";

const TRIMMER = "cluster/repair/tombstones/trimmer.ts";
const SWEEP = "cluster/repair/tombstones/expiry-sweep.ts";
const SENDER = "cluster/repair/tombstones/trimmed-keys.ts";
const EXPIRED = "causality/expired.ts";

const bug = (
  name: string,
  what: string,
  scenario: string,
  ...edits: PlantedBug["edits"]
): PlantedBug => ({ name, what, foundBy: "trimming", scenario, edits });

const together = (...about: Parameters<typeof bug>): PlantedBug => ({
  ...bug(...about),
  foundBy: "trimming together",
});

export const TRIMMING: readonly PlantedBug[] = [
  bug(
    "hints-keep-expired-payloads",
    "A hint gets no entry in the index of expiries.",
    "withAMemberDown",
    {
      file: "cluster/local/hints/hint-store.ts",
      find: "indexExpiry(batch, key, before?.record, hint.record);",
      replace: "",
    },
  ),
  bug(
    "merge-keeps-own-payload",
    "A replica keeps its value against the tombstone of the same dot.",
    "afterARestart",
    {
      file: "causality/siblings.ts",
      find: "rankOf(y.payload) > rankOf(x.payload) ? y : x",
      replace: "x",
    },
  ),
  bug(
    "trimmed-at-a-new-time",
    "The tombstone has the time of the expiry, and beats a concurrent write.",
    "besideConcurrentWrites",
    { file: EXPIRED, find: "tombstone(payload.hlc)", replace: "tombstone(payload.hlc + 2 ** 23)" },
  ),
  bug(
    "crdt-parts-trimmed",
    "The parts of a CRDT are trimmed, although a concurrent update extends their life.",
    "besideConcurrentWrites",
    {
      file: EXPIRED,
      find: 'if (payload.piece === "part") return [];',
      replace: "",
    },
    { file: EXPIRED, find: ' || first.piece === "part"', replace: "" },
  ),
  bug(
    "trimmed-by-the-wall-clock",
    "The wall clock alone decides that a value has expired.",
    "withAClockAhead",
    {
      file: TRIMMER,
      find: "unprovenMs(payload) <= 0",
      replace: "true",
    },
  ),
  bug("linked-value-not-trimmed", "A linked bucket keeps its expired payloads.", "acrossACutLink", {
    file: TRIMMER,
    find: "if (stored === undefined) return 0;",
    replace: "if (stored === undefined || place.bucket.properties.links.length > 0) return 0;",
  }),
  bug(
    "trimming-drops-the-mark",
    "The tombstone of a strong key forgets its idempotency keys.",
    "ofStrongAndLargeValues",
    {
      file: EXPIRED,
      find: "isMarked(payload) ?",
      replace: "false ?",
    },
  ),
  together(
    "each-replica-trims-alone",
    "A replica keeps its trimmed records to itself.",
    "afterOrderlyRestarts",
    { file: SWEEP, find: "this.trimmed.add(changed[changedCount]!);", replace: "" },
  ),
  together(
    "trimmed-keys-not-kept",
    "A replica that was away does not get the records that were trimmed meanwhile.",
    "afterAnOutage",
    { file: SENDER, find: "this.#waitingBytes < parameters.trimmedWaitingBytes ||", replace: "" },
  ),
  together(
    "trimmed-keys-without-a-bound",
    "The keys for a replica that is away take any amount of memory.",
    "afterAnOutageWithTooManyKeys",
    { file: SENDER, find: "parameters.trimmedWaitingBytes", replace: "Infinity" },
  ),
  together(
    "trimmed-page-not-repeated",
    "A page of trimmed records is lost with its request.",
    "afterALostPage",
    {
      file: SENDER,
      find: "for (const { internalKey } of merges) this.#keep(backlog, internalKey);",
      replace: "",
    },
  ),
  together(
    "trimmed-by-a-confirmed-clock",
    "A wall clock that a majority confirms decides that a value has expired.",
    "all clocks step while stopped",
    {
      file: TRIMMER,
      find: "unprovenMs(payload) <= 0",
      replace: "node.time.trusted.isVerified || unprovenMs(payload) <= 0",
    },
  ),
  together(
    "lifetime-by-the-wall-clock",
    "The time for which a record was held includes the steps of the wall clock.",
    "most clocks step while running",
    {
      file: "cluster/repair/tombstones/quiet-mark.ts",
      find: "const monoMs = clock.monoMs();",
      replace: "const monoMs = clock.wallMs();",
    },
    {
      file: "cluster/repair/tombstones/quiet-mark.ts",
      find: "this.#node.clock.monoMs() - first",
      replace: "this.#node.clock.wallMs() - first",
    },
  ),
  {
    name: "live-values-trimmed",
    what: "A value with an expiry is trimmed at once.",
    foundBy: "feature keys",
    edits: [
      { file: TRIMMER, find: "unprovenMs(payload) <= 0", replace: "true" },
      {
        file: SWEEP,
        find: "this.#node.nowMs() - config.driftMaxMs;\n    let after",
        replace: "this.#node.nowMs() + 1e7;\n    let after",
      },
    ],
  },
];

/** Mistakes in the order of strong keys (`src/cluster/strong`), as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const COPY = "cluster/keys/strong/strong-copy.ts";
const TERMS = "cluster/local/replica/terms.ts";
const ARCHIVE = "cluster/keys/strong/retry-archive.ts";
const LEADER = "cluster/keys/strong/leader.ts";

export const STRONG: readonly PlantedBug[] = [
  {
    name: "accept-below-promise",
    what: "An owner stores what a leader sends whom it has promised to hear no more.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: COPY,
        find: "const isStale = term < promised.term || term < termOf(held.counter);",
        replace: "const isStale = term < termOf(held.counter);",
      },
    ],
  },
  {
    name: "versions-share-a-name",
    what: "A replica takes its long version for the one that the reader has.",
    foundBy: "strong scenarios",
    edits: [
      { file: COPY, find: "equalBytes(knownVersion, versionNameOf(single))", replace: "true" },
    ],
  },
  {
    name: "versions-share-a-copy",
    what: "Readers of a long strong value get the copy of an earlier version.",
    foundBy: "strong scenarios",
    edits: [
      { file: COPY, find: "${sequence}/${this.versionIn(place, value)?.counter}/", replace: "" },
    ],
  },
  {
    name: "accept-before-sync",
    what: "An owner says that it has a version before that is on disk.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/acceptance.ts",
        find: "if (durable === undefined) this.resolve();",
        replace: "if (durable?.catch(() => undefined) !== null) this.resolve();",
      },
    ],
  },
  {
    name: "any-member-has-all-versions",
    what: "A read in a cluster returns a version that the leader of a later term may not have seen.",
    foundBy: "strong scenarios",
    edits: [{ file: COPY, find: "members.size === 1 && removed.size === 0", replace: "true" }],
  },
  bugOfTest(
    "renewed-promise-before-sync",
    "A replica confirms a promise that another request has made, before that is on disk.",
    ["strong/only-replica.test.ts", "a promise that is renewed"],
    ["cluster/keys/strong/strong-copy", "this.node.data.terms.promisedBySequence", "0"],
  ),
  bugOfTest(
    "only-replica-reads-before-sync",
    "The only replica returns a value that a power loss can undo.",
    ["strong/only-replica.test.ts", "a read responds at once"],
    ["cluster/keys/strong/strong-reads", " || own.durable !== undefined", ""],
  ),
  {
    name: "promise-before-sync",
    what: "An owner promises a term before that is on disk.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: COPY,
        find: "await Promise.all([durable, this.node.store.whenDurable(sequence)]);",
        replace: "durable?.catch(() => undefined);",
      },
    ],
  },
  {
    name: "unvouched-counts",
    what: "A reader believes owners that have promised a later term than that of their copy.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "quorum/agreement.ts",
        find: "other.from === owner && other.vouches && other.counter",
        replace: "other.from === owner && other.counter",
      },
    ],
  },
  {
    name: "no-witness",
    what: "A leader trusts its own copy of a key that is new in its term.",
    foundBy: "up-to-date leader",
    scenario: "a successor has missed a write",
    edits: [
      {
        file: LEADER,
        find: "if (!this.#upToDate.holdsFor(lead)) return undefined;",
        replace: "",
      },
    ],
  },
  {
    name: "witness-unpromised",
    what: "A leader counts owners that have not promised its term.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: LEADER,
        find: "isMajority(sets, (owner) => owner === id || heard.get(owner)?.isYes === true);",
        replace: "isMajority(sets, (owner) => owner === id || heard.has(owner));",
      },
      // A leader that learns that its term is over ends it, which would hide the mistake.
      {
        file: LEADER,
        find: "if (isYes || promised.term <= lead.term) continue;",
        replace: "if (promised.term >= 0) continue;",
      },
    ],
  },
  {
    name: "leader-ignores-promise",
    what: "A leader goes on when its own node has promised a later term.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: LEADER,
        find: "if (term === lead.term && node === this.node.id && !isOver) return lead;",
        replace: "if (term > 0 && node.length > 0 && !isOver) return lead;",
      },
    ],
  },
  {
    name: "refused-by-own-copy",
    what: "A condition fails on the leader's own copy, which may hold what nobody was told of.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/strong-write.ts",
        find: `if (!this.exact.allows(write, current)) return { kind: "refused" };`,
        replace: `if (!this.exact.allows(write, current)) throw preconditionFailed(current, { fencingToken: 0 });`,
      },
    ],
  },
  {
    name: "refusal-by-later-clock",
    what: "A failed condition shows a value as expired, although no majority has recorded that.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/strong-write.ts",
        find: "this.stateOf(place, certain, 0)",
        replace: "this.stateOf(place, certain)",
      },
    ],
  },
  {
    name: "retry-unknown",
    what: "A write without an Idempotency-Key is offered to a second node when the first does not answer.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/strong-route.ts",
        find: `request.idempotencyKey !== "" && mayReplace`,
        replace: "mayReplace",
      },
    ],
  },
  bugOfTest(
    "refusal-beside-a-silent-node",
    "A client hears the refusal of a second node, although the first may still do the write.",
    ["strong/leader-route.test.ts", "is no answer to a write that another node may still do"],
    ["cluster/keys/request/write-route", "(this.#doubt ?? thrown)", "thrown"],
  ),
  bugOfTest(
    "long-answer-forgotten",
    "A repeated PATCH gets the present value if its first answer had more than 64 bytes.",
    ["strong/strong-keys.test.ts", "where the number is a field among others"],
    [
      "cluster/keys/strong/strong-write",
      "value.length <= LONG_ANSWERS_BYTES_MAX",
      "value.length <= 64",
    ],
  ),
  {
    name: "archive-not-asked",
    what: "A new leader looks for the first attempt of a retry in its own archive only.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: ARCHIVE,
        find: "    return markOf(held).retries.length >= RETRIES_MIN;",
        replace: "    return markOf(held).retries.length < 0;",
      },
    ],
  },
  {
    name: "retry-leaves-unarchived",
    what: "A retry leaves the record of its key before a majority has archived it.",
    foundBy: "strong retries",
    edits: [
      {
        file: ARCHIVE,
        find: "while (retries.length - first > RETRIES_MIN && this.#isOnMajority(place, retries[first]!))",
        replace: "while (retries.length - first > RETRIES_MIN)",
      },
    ],
  },
  {
    name: "token-changes",
    what: "Making sure of a value changes its ETag and fencing token.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: LEADER,
        find: "payload, () => ({ edition, retries })",
        replace: "payload, (counter) => ({ edition: Math.max(edition, counter), retries })",
      },
    ],
  },
  {
    name: "one-layout",
    what: "While the ring changes, only the old owners are asked.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/owners.ts",
        find: "return view.ownerSets(partition, view.copiesOf(bucket));",
        replace: "return [view.owners(partition, view.copiesOf(bucket))];",
      },
    ],
  },
  {
    name: "handover-without-terms",
    what: "A new owner gets the data and not the promises.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/membership/layout/handover.ts",
        find: "if (isComplete) await handOverTerms(this.node, partition, target);",
        replace: "void handOverTerms;",
      },
    ],
  },
  {
    name: "handover-lowers-promise",
    what: "An owner that gets the promises of another one forgets its own.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: TERMS,
        find: `    for (const { group, promised } of given)
      if (promised.term > this.of(group).term)`,
        replace: `    for (const { group, promised } of given)
      if (promised.term > 0)`,
      },
    ],
  },
  {
    name: "lost-disk-forgets-terms",
    what: "An owner that has lost its promises does not take over those of the others.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: TERMS,
        find: "for (const [group, promised] of promises)",
        replace: "for (const [group, promised] of [...promises].slice(promises.size))",
      },
    ],
  },
  {
    name: "lost-disk-asks-early",
    what: "An owner that has lost its promises votes again while its old votes are counted.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/recall.ts",
        find: "this.askAfter(2 * ROUND_MS_MAX);",
        replace: "this.askAfter(ROUND_MS_MAX / 100);",
      },
    ],
  },
  {
    name: "lead-after-full-disk",
    what: "A leader goes on in its term when its own disk has taken back what others were sent.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: LEADER,
        find: "onRollback(() => this.leads.clear())",
        replace: "onRollback(() => {})",
      },
    ],
  },
  {
    name: "absent-context-overwrites",
    what: "The context of an absent key lets a write replace the value that another client has created since.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/request/exact-write.ts",
        find: "in condition || !current.isLive;",
        replace: "in condition || true;",
      },
    ],
  },
  {
    name: "silent-leader-asked-again",
    what: "Each replica forwards a request to the leader for which its sender has already waited.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/leader-route.ts",
        find: '"client" || isInDoubt',
        replace: '"client"',
      },
    ],
  },
];

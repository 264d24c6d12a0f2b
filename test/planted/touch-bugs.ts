/** Mistakes in touches, and in the expiry that a write keeps. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const bug = (
  name: string,
  what: string,
  scenario: string,
  ...edits: PlantedBug["edits"]
): PlantedBug => ({ name, what, foundBy: "touch", scenario, edits });

const slowReadBug: typeof bug = (...given) => ({ ...bug(...given), foundBy: "slow reads" });

export const TOUCH: readonly PlantedBug[] = [
  bug(
    "touch-gets-a-new-edition",
    "A touch of a strong key changes its ETag and fencing token.",
    "changesOnlyTheExpiry",
    {
      file: "cluster/keys/strong/leader.ts",
      find: "payload, () => ({ edition, retries })",
      replace: "payload, (counter) => ({ edition: ttlMs ? counter : edition, retries })",
    },
  ),
  bug(
    "touch-is-a-write",
    "A touch makes a new version, which undoes a concurrent delete.",
    "acrossANetworkPartition",
    {
      file: "causality/touch.ts",
      find: "return isChanged ? touched : record;",
      replace:
        "return isChanged ? touched.map((entry) => ({ ...entry, counterMax: entry.counterMax + 1, " +
        "values: entry.values.map((value) => ({ ...value, counter: entry.counterMax + 1 })) })) : record;",
    },
  ),
  bug(
    "trimmed-value-beats-touch",
    "The tombstone of a replica that has missed a touch wins the merge.",
    "missedByOneReplica",
    {
      file: "causality/siblings.ts",
      find: "xMs !== yMs && ",
      replace: "rankOf(x.payload) + rankOf(y.payload) === 0 && xMs !== yMs && ",
    },
  ),
  bug(
    "write-ignores-missed-touch",
    "A coordinator decides on an expiry without asking the other replicas.",
    "outlastsWritesAtAStaleReplica",
    {
      file: "cluster/keys/replicated/read-before-write.ts",
      find: "alwaysReadsFirst(write.request) || this.#mayBeTouched(write)",
      replace: 'alwaysReadsFirst({ ...write.request, expiry: { kind: "default" } })',
    },
  ),
  bug(
    "late-touch-extends-again",
    "A replica runs a forwarded touch that its forwarder has given up.",
    "beginsNoTtlAfterItsResponse",
    {
      file: "cluster/keys/replicated/touch-state.ts",
      find: "expectMintInTime(node.clock, write);",
      replace: "",
    },
  ),
  bug(
    "touches-do-not-wait",
    "Each of the simultaneous touches of a key writes.",
    "writesOnceForAPage",
    {
      file: "cluster/interface/clients/touches.ts",
      find: "this.#writing.set(name, ended);",
      replace: "",
    },
  ),
  bug(
    "missed-touch-fails-the-read",
    "A read fails because its touch cannot be written.",
    "readsOnFullDisks",
    {
      file: "http/keys/touch-routes.ts",
      find: "ttlMs, isShown)",
      replace: "ttlMs)",
    },
  ),
  bug("touch-is-not-streamed", "A touch is not sent to linked clusters.", "crossesALink", {
    file: "cluster/keys/replicated/replicated-keys.ts",
    find: "await linked?.tell(write, touched);",
    replace: "",
  }),
  bug(
    "touch-beside-an-older-cluster",
    "A link comes up although the other cluster runs a release before the previous one.",
    "waitsForALinkedCluster",
    {
      file: "cluster/links/far-cluster.ts",
      find: "if (this.isOlder && this.version < VERSIONS.min)",
      replace: "if (false)",
    },
  ),
  bug(
    "touch-at-any-node",
    "A touch may end before the first replica has it.",
    "holdsBesideADistantUpdate",
    {
      file: "cluster/keys/replicated/touch-state.ts",
      find: "first === node.id ? [first]",
      replace: "true ? [node.id]",
    },
  ),
  slowReadBug(
    "read-judges-expiry-at-its-end",
    "A slow read takes a key for expired that a touch has extended meanwhile.",
    "a touched key is found, siblings",
    {
      file: "cluster/keys/replicated/client-reads.ts",
      find: "value, readAtMs);",
      replace: "value);",
    },
  ),
  slowReadBug(
    "listing-judges-expiry-at-its-end",
    "A slow listing omits a key that a touch has extended meanwhile.",
    "a touched key is listed, strong",
    {
      file: "cluster/whole-buckets/listing/page-builder.ts",
      find: "record, this.#readAtMs",
      replace: "record",
    },
  ),
  slowReadBug(
    "touch-trusts-a-stale-expiry",
    "A slow touch skips a key that another touch has kept alive.",
    "a touch extends a key that another touch has kept alive",
    {
      file: "cluster/keys/replicated/touch-state.ts",
      find: "ttlMs, readAtMs)",
      replace: "ttlMs, nowMs)",
    },
  ),
  slowReadBug(
    "negative-ttl",
    "PTTL returns a negative time for a key that expires during its read.",
    "a key that expires during PTTL has no negative TTL",
    {
      file: "redis/commands/expiry.ts",
      find: "Math.min(room.nowMs, entry.expiresAtMs)",
      replace: "room.nowMs",
    },
  ),
  bugOfTest(
    "second-keep-is-permanent",
    "The second of two concurrent writes that keep the expiry makes the key permanent.",
    [
      "cluster/local/replica/write-decision.test.ts",
      "a keep that replaces no value takes the latest expiry of the live siblings",
    ],
    ["cluster/local/replica/write-decision", "latestExpiry(before, nowMs))", "undefined)"],
  ),
];

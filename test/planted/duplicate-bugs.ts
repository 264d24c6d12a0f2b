/** Mistakes that leave a sibling on a key with one writer, or that take a distinct write for a duplicate. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest, bugsFoundBy } from "./one-edit.ts";

const bug = (
  scenario: string,
  ...edit: Parameters<ReturnType<typeof bugsFoundBy>>
): PlantedBug => ({
  ...bugsFoundBy("duplicates")(...edit),
  scenario,
});
const IDENTITY = "cluster/keys/replicated/write-identity";
const READ_FIRST = "cluster/keys/replicated/read-before-write";

export const DUPLICATE_BUGS: readonly PlantedBug[] = [
  bug(
    "both versions of a forwarded put go with a blind put",
    "repeat-unmarked",
    "A second coordinator does not mark its version as a repeat.",
    IDENTITY,
    "(mayBeStored || (hasKey",
    "(false || (hasKey",
  ),
  bug(
    "both versions of a forwarded put go with a delete and then updates",
    "update-forgets-replaced",
    "A PATCH drops the list of replaced writes with the tombstone that had it.",
    "cluster/local/replica/change-decision",
    "withListKept(before, updated,",
    "withListKept([], updated,",
  ),
  bug(
    "an equal value of a node whose clock is behind stays",
    "write-named-by-value",
    "Two writes with equal values get the same id.",
    IDENTITY,
    "readU32(bodyDigest(request), 0) ^ name",
    "readU32(bodyDigest(request), 0)",
  ),
  bug(
    "a later write with the same Idempotency-Key and body stays",
    "write-id-timeless",
    "An Idempotency-Key names one write for ever.",
    "causality/duplicates",
    "<= DUPLICATE_WITHIN_MS * HLC_STEPS_PER_MS",
    "<= Infinity",
  ),
  bugOfTest(
    "repeats-drop-each-other",
    "A value yields to every list that has its id.",
    [
      "causality/duplicates.test.ts",
      "two repeated writes that have replaced each other leave a value",
    ],
    ["causality/duplicates", "(listOf(payload).at(-1)?.hlc ?? 0) >= hlc", "false"],
  ),
  bug(
    "a blind put at the next replica replaces the value that it has missed",
    "blind-put-unread",
    "A blind put never reads a quorum first.",
    READ_FIRST,
    "if (!replacesBlindly(write)) return false;",
    "if (replacesBlindly(write) || true) return false;",
  ),
  bug(
    "a blind write waits for the links of its read",
    "read-given-up-at-once",
    "A blind write goes on without its read while the links are being reopened.",
    READ_FIRST,
    "clock.monoMs() + AGAIN_MS >= halfTimeMs",
    "halfTimeMs > 0",
  ),
  bug(
    "a blind put at a replica that was paused replaces the value that it has missed",
    "returning-replica-unread",
    "The first replica trusts its own state right after a pause.",
    READ_FIRST,
    "!isFirst || !this.#node.cluster.steadiness.isSteadyCoordinator(view)",
    "!isFirst",
  ),
];

/** Mistakes in the handling of `X-Attempt: first`. */
import type { PlantedBug } from "./bugs.ts";

export const ATTEMPTS: readonly PlantedBug[] = [
  {
    name: "marked-patch-unasked",
    what: "A PATCH that calls itself a first attempt skips the lookup of an earlier one.",
    foundBy: "first attempts",
    edits: [
      {
        file: "cluster/keys/replicated/recall-attempt.ts",
        find: "request.isFirstAttempt !== true || !mayBeMintedTwice(request)",
        replace: "request.isFirstAttempt !== true",
      },
    ],
  },
  {
    name: "mark-forwarded-twice",
    what: "A second coordinator is told that the write is a first attempt.",
    foundBy: "first attempts",
    edits: [
      {
        file: "cluster/keys/replicated/choose-coordinator.ts",
        find: "this.#write = asRetry(this.#write);",
        replace: "asRetry(this.#write);",
      },
    ],
  },
  {
    name: "mark-trusted-after-pause",
    what: "A node that has just woken up believes a first attempt that has waited for it.",
    foundBy: "first attempts",
    edits: [
      {
        file: "cluster/local/node/steadiness.ts",
        find: "view !== this.#view || silentMs > PAUSE_MS_MAX",
        replace: "view !== this.#view",
      },
    ],
  },
  {
    name: "spared-node-coordinates",
    what: "A node that stands aside coordinates a PATCH while retries at other replicas still skip it.",
    foundBy: "first attempts",
    edits: [
      {
        file: "cluster/keys/replicated/revoke-sparing.ts",
        find: "await clock.sleep(RETRY_MS);",
        replace: "cluster.aside.endSparing(holder);",
      },
    ],
  },
  {
    name: "renewal-undoes-revocation",
    what: "A late renewal of a lease lets retries skip a slow node that coordinates again.",
    foundBy: "first attempts",
    edits: [
      {
        file: "cluster/membership/slow-nodes.ts",
        find: "hasDoubts || asked.hasRevoked",
        replace: "hasDoubts",
      },
    ],
  },
  {
    name: "last-resort-without-doubt",
    what: "A node that stands aside lets the others go on skipping it, although it has to coordinate.",
    foundBy: "first attempts",
    edits: [
      {
        file: "cluster/membership/slow-nodes.ts",
        find: "{ ...lease, hasDoubts: true }",
        replace: "lease",
      },
    ],
  },
];

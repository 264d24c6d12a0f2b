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
        file: "cluster/keys/request/pending-write.ts",
        find: "{ ...request, isFirstAttempt: false }",
        replace: "request",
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
];

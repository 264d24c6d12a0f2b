/** Mistakes in reads with bounded staleness, as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";

const bug = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  name,
  what,
  foundBy: "staleness",
  edits: [{ file, find, replace }],
});

const RECENT = "base/collections/recent-reads.ts";

export const STALENESS: readonly PlantedBug[] = [
  bug(
    "age-from-the-response",
    "The age of a result counts from its arrival.",
    RECENT,
    "age.add(addedMs - allowedMs);",
    "age.add(addedMs - age.ms);",
  ),
  bug(
    "two-caches-add-up",
    "The client ignores the age that the node reports.",
    RECENT,
    "const addedMs = Math.min(ageMs, allowedMs);",
    "const addedMs = 0;",
  ),
  bug(
    "joins-any-load",
    "A read joins a load in flight however long ago that began.",
    RECENT,
    " || loading.age.ms > boundMs",
    "",
  ),
  bug(
    "age-stops-in-sleep",
    "Only the monotonic clock ages a result.",
    RECENT,
    "this.#clock.wallMs() - this.#wallMs);",
    "0);",
  ),
  bug(
    "age-by-the-wall-clock",
    "Only the wall clock ages a result.",
    RECENT,
    "Math.max(this.#clock.monoMs() - this.#monoMs,",
    "Math.max(0,",
  ),
  bug(
    "load-outlives-a-write",
    "A read that was in flight during a write fills the cache afterwards.",
    RECENT,
    "this.#entries.get(name) === entry",
    "true",
  ),
  bug(
    "own-write-at-another-node",
    "After a write, the client accepts an older result from another node's cache.",
    RECENT,
    "Math.min(this.#sourceShare * boundMs, sinceWriteMs)",
    "this.#sourceShare * boundMs",
  ),
  bug(
    "response-outlives-a-write",
    "A write through a node that is no replica leaves the cached response.",
    "cluster/interface/clients/bounded-reads.ts",
    "    this.#node.data.stamps.written(place.fingerprint);\n",
    "",
  ),
  bug(
    "cached-after-expiry",
    "A cached result is returned after its value has expired.",
    RECENT,
    " && ageMs < recent.expiresAtAgeMs",
    "",
  ),
];

/** Mistakes in the updates of collections that decode only some members. */
import type { Edit, PlantedBug } from "./bugs.ts";

function bug(name: string, what: string, edit: Edit): PlantedBug {
  return { name, what, foundBy: "quick updates", edits: [edit] };
}

export const QUICK_UPDATES: readonly PlantedBug[] = [
  bug("named-member-in-run", "A member that a change names stays encoded.", {
    file: "causality/abridged-record.ts",
    find: "named.size === 0 ||",
    replace: "true ||",
  }),
  bug("run-newer-than-representative", "A run hides the newest member.", {
    file: "causality/abridged-record.ts",
    find: "cursor.hlc >= hlc",
    replace: "true",
  }),
  bug("run-outlives-representative", "A run hides the member that lives longest.", {
    file: "causality/abridged-record.ts",
    find: "cursor.expiresAtMs >= expiresAtMs",
    replace: "true",
  }),
  bug("run-spans-fields", "A run has members of several fields.", {
    file: "causality/abridged-record.ts",
    find: "2 + bytes[valueStart + 1]!",
    replace: "1",
  }),
  bug("run-deleted-whole", "The deletion of a field judges a run by one dot.", {
    file: "causality/abridged-record.ts",
    find: '"delete") return decodeRecord(bytes);',
    replace: '"delete") continue;',
  }),
  bug("run-not-validated", "A malformed member passes in a run.", {
    file: "causality/abridged-record.ts",
    find: "bits >= 0x80",
    replace: "false",
  }),
  bug("run-keeps-distances", "A run is copied although its entry has a new counter.", {
    file: "causality/member-runs.ts",
    find: "counterMax === run.counterMax",
    replace: "true",
  }),
  bug("absorbs-newer-entry", "A record replaces one with a later dot.", {
    file: "causality/abridged-record.ts",
    find: " || newerMax < olderMax",
    replace: "",
  }),
  bug("absorbs-removal", "A record brings a removed member back.", {
    file: "causality/abridged-record.ts",
    find: "(!held.next()) return false;",
    replace: "(!held.next()) break;",
  }),
  bug("absorbs-touch", "A record undoes a touch.", {
    file: "causality/member-runs.ts",
    find: "isSame(other.#reader.bytes, other.payloadStart, reader.bytes, reader.offset, length)",
    replace: "true",
  }),
  bug("excerpt-of-malformed-text", "Text after the last member is ignored.", {
    file: "redis/values/indexed-text.ts",
    find: "json.slice(member.lastIndex) === brackets[1]",
    replace: "true",
  }),
  bug("excerpt-lacks-member", "An excerpt has only the first field of HSET.", {
    file: "redis/values/excerpt.ts",
    find: '"HSET HMSET", fields',
    replace: '"HSET HMSET", first',
  }),
  bug("excerpt-lacks-end-of-range", "A removal by score spares the members at its upper bound.", {
    file: "redis/values/excerpt.ts",
    find: "score >= low && score <= high",
    replace: "score >= low && score < high",
  }),
  bug("excerpt-counts-repeats", "A name that a text has twice is counted twice.", {
    file: "redis/values/excerpt.ts",
    find: "isCounted && indexed.hasRepeats",
    replace: "false",
  }),
  bug("excerpt-repeats-member", "A replaced member is also appended.", {
    file: "redis/values/excerpt.ts",
    find: "written.delete(name);",
    replace: "",
  }),
  bug("excerpt-empties-collection", "The removal of the named members deletes all others.", {
    file: "redis/values/excerpt.ts",
    find: "indexes.splice(other, 0, other);",
    replace: "",
  }),
  bug(
    "excerpt-outlives-removal",
    "A collection that a call removes and makes again keeps its members.",
    {
      file: "redis/values/excerpt.ts",
      find: "itemsOf(after) !== itemsOf(excerpt.entry)",
      replace: "false",
    },
  ),
  bug("index-of-other-text", "A call uses the index of its key although the text has changed.", {
    file: "redis/values/excerpt.ts",
    find: " && kept.isOf(stored.bytes)",
    replace: "",
  }),
  bug(
    "index-lacks-new-name",
    "The index that a write leaves does not find the members that it wrote.",
    {
      file: "redis/values/indexed-text.ts",
      find: "this.#hashes[index] = this.#hashAt(index);",
      replace: "this.#hashes[index] = 0;",
    },
  ),
  bug("index-misses-shift", "The index of the next version keeps the offsets of the last.", {
    file: "redis/values/indexed-text.ts",
    find: "index++) starts[index]! += shift;",
    replace: "index++);",
  }),
  bug(
    "next-version-keeps-order",
    "A sorted set that is derived keeps a member at its old rank too.",
    {
      file: "redis/values/sorted-set.ts",
      find: "if (old !== undefined) ordered",
      replace: "if (false) ordered",
    },
  ),
];

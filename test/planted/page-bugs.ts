/** Mistakes in the pages of keys, and in resumed scans. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const PAGES = "cluster/keys/replicated/key-pages.ts";
const DELETES = "cluster/whole-buckets/deletion/paged-deletes.ts";

const BESIDE_DEAD = "simulator/outages/upkeep-beside-dead.test.ts";

const bug = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({ name, what, foundBy: "pages", edits: [{ file, find, replace }] });

export const PAGE_BUGS: readonly PlantedBug[] = [
  bug(
    "page-trusts-first-replica",
    "A page is read from replicas that differ.",
    PAGES,
    " || !equalBytes(a.record, b.record)",
    "",
  ),
  bug(
    "page-keeps-first-floor",
    "A page has the floors of only one replica.",
    PAGES,
    "joinFloors(a.floors, b.floors)",
    "a.floors",
  ),
  bug(
    "page-stored-by-one",
    "One replica acknowledges a page.",
    PAGES,
    "stored.every(Boolean)",
    "stored.some(Boolean)",
  ),
  bugOfTest(
    "page-stored-by-minority",
    "The replicas that are up acknowledge a page, however few they are.",
    [BESIDE_DEAD, "a page is not stored by a minority of its replicas"],
    ["cluster/keys/replicated/key-pages", "return hasQuorums ?", "return true ?"],
  ),
  bugOfTest(
    "paged-import-without-hint",
    "A replica that is down gets no hints for the pages of an import.",
    [BESIDE_DEAD, "a restore and an import keep their pages beside a dead member"],
    ["cluster/keys/replicated/import-state", "isVerified || replicas.down.length === 0", "true"],
  ),
  bug(
    "page-read-while-syncing",
    "A syncing replica reports the keys of a page as absent.",
    "cluster/keys/replicated/page-answers.ts",
    "!node.view.isServing(node.id)",
    "false",
  ),
  bug(
    "paged-delete-unconditional",
    "The coordinator takes a tombstone after a newer write.",
    DELETES,
    "isConditional: true",
    "isConditional: false",
  ),
  bug(
    "paged-delete-passes-coordinator",
    "All replicas get a tombstone at once.",
    DELETES,
    "replicas.slice(0, 1)",
    "replicas",
  ),
  bug(
    "paged-delete-without-hint",
    "A replica that misses a page of tombstones gets no hints.",
    DELETES,
    "await importState(shared, { place, record: state, isStrict: true });",
    "return true;",
  ),
  bug(
    "scan-resumed-by-other-reader",
    "A scan reads a snapshot from before its start.",
    "cluster/whole-buckets/listing/scan-answer.ts",
    "const { reader } = message;",
    'const reader = "any";',
  ),
  bug(
    "scan-ignores-digests",
    "A scan returns one replica's record although the digest of another differs.",
    "cluster/whole-buckets/listing/record-digest.ts",
    "equalBytes(sent, digestOf(record))",
    "true",
  ),
];

/**
 * Infers the properties of a bucket from its stored keys, if its entry is missing.
 *
 * Chunks show that the bucket takes large values. Records that carry only the timeline actor of their own partition
 * show that it is strong, and the actor contains n. All other properties are lost with the entry.
 *
 * An inferred entry has a stamp between 1 and `INFERRED_HLC_MAX`. It therefore wins against the entry of a first write
 * and loses against every entry that an operator has set, should another node still have one. The stamp is a function
 * of the content, so entries that two nodes infer independently converge.
 */
import {
  type Field,
  between,
  flag,
  struct,
  text,
  u8,
} from "../../../base/encoding/message-table.ts";
import { COPIES_MAX } from "../../../ring/layout.ts";
import { type BucketEntry, FIRST_STAMP, NAME_BYTES_MAX } from "./bucket-entry.ts";
import { takesChunks } from "./chunk-bucket.ts";
import { VALUE_BYTES_MAX_MAX } from "./property-rules.ts";

export interface BucketEvidence {
  readonly name: string;
  readonly hasChunks: boolean;
  /** The n in the timeline actor of the sampled records; 0 if no sampled record had that actor. */
  readonly strongCopies: number;
  /** A sampled record cannot belong to a strong bucket. */
  readonly hasPlainRecord: boolean;
}

export const bucketEvidence: Field<BucketEvidence> = struct({
  name: text(NAME_BYTES_MAX),
  hasChunks: flag,
  strongCopies: between(u8, 0, COPIES_MAX, "copies"),
  hasPlainRecord: flag,
});

const INFERRED_HLC_MAX = 2 * COPIES_MAX + 1;

/** Joins `evidence` with the entry that `byName` already has for its bucket. */
export function addEvidence(byName: Map<string, BucketEvidence>, evidence: BucketEvidence): void {
  const known = byName.get(evidence.name) ?? evidence;
  const counts = [known.strongCopies, evidence.strongCopies];
  const haveOtherCounts = Math.min(...counts) > 0 && counts[0] !== counts[1];
  byName.set(evidence.name, {
    name: evidence.name,
    hasChunks: known.hasChunks || evidence.hasChunks,
    strongCopies: Math.max(...counts),
    hasPlainRecord: known.hasPlainRecord || evidence.hasPlainRecord || haveOtherCounts,
  });
}

/** Whether the entry is missing or inferred, so that evidence may add to it. */
export function needsEvidence(entry: BucketEntry | undefined): boolean {
  return entry === undefined || (entry.hlc > 0 && isUnset(entry));
}

/** Whether the entry comes from a first write or from evidence, and not from an operator. */
export function isUnset({ hlc, isDeleted }: BucketEntry): boolean {
  return hlc <= INFERRED_HLC_MAX && !isDeleted;
}

/** @param known an entry that `isUnset`; its properties are kept */
export function inferEntry(evidence: BucketEvidence, known: BucketEntry | undefined): BucketEntry {
  const { name, strongCopies, hasPlainRecord } = evidence;
  const isStrong = strongCopies > 0 && !hasPlainRecord;
  const isLarge = evidence.hasChunks || (known !== undefined && takesChunks(known));
  const explicit = {
    ...(isStrong && { n: strongCopies }),
    ...((isStrong || known?.explicit.strong === true) && { strong: true }),
    ...(isLarge && { valueBytesMax: VALUE_BYTES_MAX_MAX }),
    ...known?.explicit,
  };
  const hlc = (explicit.strong === true ? 2 * (explicit.n ?? 0) : 0) + (isLarge ? 1 : 0);
  const copiesSince = known?.copiesSince ?? 0;
  return { ...FIRST_STAMP, hlc, name, explicit, isDeleted: false, copiesSince };
}

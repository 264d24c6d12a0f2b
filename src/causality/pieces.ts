/** Splits a state into its CRDT pieces (`parts.ts`) and its plain values. */
import { type Memo, type Part, decodeMemo, decodePart } from "./parts.ts";
import type { Dotted, Record } from "./record.ts";

export interface PlacedPart extends Dotted {
  readonly part: Part;
}

export interface PlacedMemo extends Dotted {
  readonly memo: Memo;
}

export interface Pieces {
  /** Values that were written whole, and tombstones. */
  readonly plain: readonly Dotted[];
  readonly parts: readonly PlacedPart[];
  readonly memos: readonly PlacedMemo[];
}

/** True if the state has any CRDT part or memo. */
export function hasPieces(record: Record): boolean {
  for (const { values } of record)
    for (const { payload } of values) if (payload.piece !== undefined) return true;
  return false;
}

export function piecesOf(record: Record): Pieces {
  const plain: Dotted[] = [];
  const parts: PlacedPart[] = [];
  const memos: PlacedMemo[] = [];
  for (const { actor, values } of record)
    for (const { counter, payload } of values) {
      const { piece, value } = payload;
      if (piece === "part") parts.push({ actor, counter, payload, part: decodePart(value) });
      else if (piece === "memo") memos.push({ actor, counter, payload, memo: decodeMemo(value) });
      else plain.push({ actor, counter, payload });
    }
  return { plain, parts, memos };
}

/**
 * The number of siblings that clients see, including tombstones. All CRDT parts count as one, and memos do not count.
 */
export function siblingCount(record: Record): number {
  let plain = 0;
  let merged = 0;
  for (const { values } of record)
    for (const { payload } of values)
      if (payload.piece === undefined) plain++;
      else if (payload.piece === "part") merged = 1;
  return plain + merged;
}

export function partBytes(record: Record): number {
  return pieceBytes(record, "part");
}

export function memoBytes(record: Record): number {
  return pieceBytes(record, "memo");
}

function pieceBytes(record: Record, piece: "part" | "memo"): number {
  let bytes = 0;
  for (const { values } of record)
    for (const { payload } of values)
      if (payload.piece === piece) bytes += payload.value.length + (payload.run?.valueBytes ?? 0);
  return bytes;
}

/**
 * Refuses the writes that a client expects to be atomic, but that change several keys
 * (docs/internals/decisions/interfaces.md). The setting `redis-multi-key=split` serves them key by key, and so does a
 * cache.
 *
 * Invariant: the refusal comes before anything is written. Except for `RENAME`, it follows from the words alone.
 */
import { kindOf } from "../quorum/bucket-kind.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { CrossSlot } from "./reply.ts";
import { Words } from "./words.ts";

const SPLIT_REMEDY = "set redis-multi-key=split on every node to change each key separately";

export function maySplit({ world, bucket }: BucketCommands): boolean {
  if (world.multiKey === "split") return true;
  return kindOf(world.store.buckets.properties(bucket)).name === "cache";
}

/** @param subject what the command would move, for the message @throws CrossSlot */
export function expectSplit(bucket: BucketCommands, name: string, subject: string): void {
  if (maySplit(bucket)) return;
  throw new CrossSlot(
    `${name} ${subject}: it would not be atomic; keep the data in one key, or ${SPLIT_REMEDY}`,
    bucket.bucket,
    [name],
  );
}

export function refusedTransaction(bucket: string, commands: readonly string[]): CrossSlot {
  return new CrossSlot(
    "a transaction that writes several keys: it would not be atomic, so none of it runs; " +
      `${SPLIT_REMEDY}, or use a pipeline without MULTI (transaction=False in redis-py), ` +
      "which keeps its order only for each key, so that two MSETs can interleave",
    bucket,
    ["MULTI", ...commands],
  );
}

const EXPIRIES: readonly string[] = ["EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT"];
/** The commands of a batch, each with the position of its first option. A split `MSET` is a `SET` for each key. */
const BATCH_WRITES: ReadonlyMap<string, number> = new Map([
  ["SET", 3],
  ...EXPIRIES.map((name) => [name, 3] as const),
  ...["SETEX", "PSETEX", "MSET", "DEL", "UNLINK", "PERSIST"].map(
    (name) => [name, Infinity] as const,
  ),
]);
/** With one of these options, a write depends on what its key holds, or takes it. */
const CONDITIONS: readonly string[] = ["NX", "XX", "GT", "LT", "GET"];

/** A transaction of such writes is only a batch, with which a library fills or clears its cache. */
export function isBatchWrite(given: readonly string[]): boolean {
  const words = new Words(given);
  const optionsAt = BATCH_WRITES.get(words.upper(0));
  if (optionsAt === undefined) return false;
  for (let at = optionsAt; at < words.length; at++)
    if (CONDITIONS.includes(words.upper(at))) return false;
  return true;
}

/** An unconditional expiry. With a time of 0 or less, it would be a deletion. */
export function isBatchExpiry(given: readonly string[]): boolean {
  return EXPIRIES.includes(given[0]!.toUpperCase()) && Number(given[2]) > 0 && isBatchWrite(given);
}

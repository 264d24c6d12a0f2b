/**
 * Refuses the writes that a client expects to be atomic, but that change several keys (docs/decisions/interfaces.md).
 * The setting `redis-multi-key=split` serves them key by key, and so does a cache.
 *
 * Invariant: the refusal follows from the words alone, and comes before any of them has run.
 */
import { kindOf } from "../quorum/bucket-kind.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { CommandError } from "./reply.ts";
import { Words } from "./words.ts";

const SPLIT_REMEDY = "set redis-multi-key=split on every node to change each key separately";

export class CrossSlot extends CommandError {}

export function maySplit({ world, bucket }: BucketCommands): boolean {
  if (world.multiKey === "split") return true;
  return kindOf(world.store.buckets.properties(bucket)).name === "cache";
}

export function refusedMove(name: string): CrossSlot {
  return new CrossSlot(
    `CROSSSLOT Cannot run ${name} between two keys: it would not be atomic; ` +
      `keep the data in one key, or ${SPLIT_REMEDY}`,
  );
}

export function refusedTransaction(): CrossSlot {
  return new CrossSlot(
    "CROSSSLOT Cannot run a transaction that writes several keys: it would not be atomic, so nothing has run; " +
      `use a pipeline without MULTI (transaction=False in redis-py), or ${SPLIT_REMEDY}`,
  );
}

/** The commands of a batch, each with the position of its first option. A split `MSET` is a `SET` for each key. */
const BATCH_WRITES: ReadonlyMap<string, number> = new Map([
  ["SET", 3],
  ...["EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT"].map((name) => [name, 3] as const),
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

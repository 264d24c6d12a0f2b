/** Every way in which a cell differs from "the operation works". docs/reference/kinds-of-bucket.md shows this table. */
import type { BucketName } from "./buckets.ts";
import { OK } from "./cell.ts";
import type { InterfaceName } from "./interfaces.ts";
import type { OPERATIONS } from "./operations.ts";
import type { CROSSINGS, ValueName } from "./values.ts";

export type OperationName = keyof typeof OPERATIONS | keyof typeof CROSSINGS;

export interface Coordinates {
  readonly operation: OperationName;
  readonly bucket: BucketName;
  readonly via: InterfaceName;
  /** What the key holds before, where that matters. */
  readonly value?: ValueName;
}

/** A list that is left out stands for all. */
export interface Difference {
  readonly operations: readonly OperationName[];
  readonly buckets?: readonly BucketName[];
  readonly interfaces?: readonly InterfaceName[];
  readonly values?: readonly ValueName[];
  /** An error code, or a few words. */
  readonly outcome: string;
  readonly reason: string;
}

const REDIS = ["Redis port", "Upstash"] as const;
const EXACT = ["strong", "strong-large", "cache"] as const;

/** The first entry that fits a cell counts. */
export const DIFFERENCES: readonly Difference[] = [
  {
    operations: ["PATCH with a 64-bit integer", "PATCH with a long decimal"],
    outcome: "bad-request",
    reason: "A `PATCH` refuses a number that a double would round. Send it as a string.",
  },
  {
    operations: ["touch"],
    values: ["large"],
    outcome: "not-implemented",
    reason: "The chunks could be freed before a touch has reached a quorum.",
  },
  {
    operations: [
      "write",
      "delete",
      "create if absent",
      "compare-and-swap",
      "failed condition",
      "TTL",
      "touch",
      "write metadata",
      "PATCH",
      "PATCH adds to a set",
      "PATCH after PUT",
      "retry",
      "adapter clear",
      "Redis commands",
      "cache a page",
      "EXPIRE",
      "APPEND",
      "COPY",
      "RENAME",
      "flush",
    ],
    buckets: ["follower"],
    outcome: "read-only",
    reason: "Only the linked cluster writes to a follower.",
  },
  {
    operations: ["list", "adapter clear", "watch"],
    buckets: ["cache"],
    outcome: "bad-request",
    reason: "A cache has no ordered index of its keys.",
  },
  {
    operations: ["retry"],
    buckets: ["cache"],
    outcome: "applied twice",
    reason: "A cache does not remember an `Idempotency-Key`.",
  },
  {
    operations: ["failed condition"],
    buckets: EXACT,
    outcome: "is exact",
    reason: "The HTTP 412 has `X-Condition: exact` instead of `advisory`.",
  },
  {
    operations: ["PATCH adds to a set"],
    buckets: EXACT,
    outcome: "insertion order",
    reason: "The value is a plain JSON array. A CRDT set is sorted.",
  },
  {
    operations: ["PATCH", "PATCH adds to a set", "PATCH after PUT", "retry"],
    buckets: ["lww"],
    outcome: "wrong-type",
    reason: "A CRDT keeps concurrent changes, and an `lww` bucket would drop them.",
  },
  {
    operations: ["PATCH after PUT"],
    buckets: ["ordinary", "ordinary:grouped", "large", "linked"],
    outcome: "wrong-type",
    reason:
      "`PATCH` changes only CRDTs here, and `replace` makes one. A strong bucket or a cache changes any JSON.",
  },
  {
    operations: ["write"],
    values: ["CRDT"],
    interfaces: ["REST", "batch", "import/export", "hutch/client"],
    outcome: "wrong-type",
    reason:
      "No `PATCH` could change the result. Use `replace`, or ask for a plain value with `X-Replace-Crdt`.",
  },
  {
    operations: ["read"],
    values: ["encoded"],
    interfaces: REDIS,
    outcome: "still encoded",
    reason: "Redis has no `Content-Encoding`, so `GET` returns the stored bytes.",
  },
  {
    operations: ["read", "APPEND"],
    values: ["Redis collection"],
    interfaces: REDIS,
    outcome: "wrong-type",
    reason: "As in Redis. The other interfaces read a collection as JSON.",
  },
  {
    operations: ["flush"],
    buckets: ["cache"],
    interfaces: ["hutch/unstorage"],
    outcome: "bad-request",
    reason:
      "This driver deletes the keys that it lists. The `http` driver and `FLUSHDB` empty a cache.",
  },
  {
    operations: ["APPEND"],
    values: ["encoded"],
    outcome: "wrong-type",
    reason: "A change of the stored bytes would corrupt the encoding.",
  },
  {
    operations: ["EXPIRE", "APPEND", "COPY", "RENAME"],
    values: ["CRDT"],
    outcome: "wrong-type",
    reason: "The result would be a plain value. Only `PATCH` changes a CRDT or extends its TTL.",
  },
  {
    operations: ["read"],
    values: ["large"],
    interfaces: ["batch", ...REDIS],
    outcome: "value-too-large",
    reason: "A value in chunks is streamed by a `GET` of its own.",
  },
  {
    operations: ["EXPIRE", "APPEND", "COPY", "RENAME"],
    values: ["large"],
    outcome: "value-too-large",
    reason: "These commands rewrite the whole value in memory.",
  },
  {
    operations: ["read"],
    values: ["siblings"],
    interfaces: [...REDIS, "unstorage", "hutch/unstorage", "hutch/workers"],
    outcome: "the newest",
    reason:
      "These protocols have one value for each key. The other siblings stay. If the newest is a delete or has expired, Redis and `/unstorage` find no key, except in a linked bucket.",
  },
  {
    operations: ["COPY", "RENAME"],
    values: ["siblings"],
    outcome: "wrong-type",
    reason: "The new key would have only one of them.",
  },
  {
    operations: ["EXPIRE", "APPEND"],
    values: ["siblings"],
    outcome: "wrong-type",
    reason: "The command would drop the other siblings. `SET` and `DEL` replace them all.",
  },
];

export function differenceAt({ operation, bucket, via, value }: Coordinates) {
  const has = <T>(list: readonly T[] | undefined, item: T) => list?.includes(item) ?? true;
  return DIFFERENCES.find(
    ({ operations, buckets, interfaces, values }) =>
      has(operations, operation) &&
      has(buckets, bucket) &&
      has(interfaces, via) &&
      has<ValueName | undefined>(values, value),
  );
}

export const expectedAt = (cell: Coordinates): string => differenceAt(cell)?.outcome ?? OK;

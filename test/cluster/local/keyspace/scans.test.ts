import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { CorruptionError } from "../../../../src/base/errors.ts";
import { PartitionScan } from "../../../../src/cluster/local/keyspace/partition-scan.ts";
import { ChangeScan } from "../../../../src/cluster/whole-buckets/watching/change-scan.ts";

const NOTHING = new Uint8Array(0);

test.each([
  ["PartitionScan", (store) => new PartitionScan(store, [0], { lower: NOTHING }, false)],
  ["ChangeScan", (store) => new ChangeScan(store, 0, utf8("demo\0"), NOTHING)],
])("%s: one that meets damage at once keeps no snapshot, and the damage is known", (_, begin) => {
  const damage = new CorruptionError("lost", "000000000001.sst", 0);
  const seek = (): never => {
    throw damage;
  };
  const reported: unknown[] = [];
  let open = 0;
  const store = {
    snapshot: () => {
      open++;
      const iterator = () => ({ seek });
      return { scan: iterator, scanSince: iterator, close: () => void open-- };
    },
    reportDamage: (thrown: unknown) => void reported.push(thrown),
  };
  expect(() => begin(store as never)).toThrow(damage);
  expect(open).toBe(0);
  expect(reported).toEqual([damage]);
});

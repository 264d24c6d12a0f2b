import { expect, test } from "bun:test";
import { settle } from "../../../../src/base/concurrency/waiter.ts";
import type {
  ReadOptions,
  ReadOutcome,
} from "../../../../src/cluster/keys/replicated/coordinate-get.ts";
import {
  RUNNING_MAX,
  SharedReads,
  WAIT_MS_MAX,
} from "../../../../src/cluster/keys/request/shared-reads.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { bucketPrefix, addressOf } from "../../../../src/ring/partition.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";
import { ONE } from "../../../harness/parts/one-node.ts";

const HOT = addressOf({ prefix: bucketPrefix("demo") }, utf8("hot"), 4);
const OPTIONS: ReadOptions = { consistency: ONE, deadlineMonoMs: 2000, timeoutMs: 2000 };

/** Reads that end when the test says so, each with the number of its beginning. */
class Reads {
  readonly clock = new ManualClock();
  readonly shared = new SharedReads<ReadOutcome>(this.clock);
  readonly begun: PromiseWithResolvers<ReadOutcome>[] = [];
  readonly told: (number | string)[] = [];

  ask(address = HOT, options = OPTIONS): void {
    const read = (): Promise<ReadOutcome> => {
      const reading = Promise.withResolvers<ReadOutcome>();
      this.begun.push(reading);
      return reading.promise;
    };
    this.shared.run({
      place: address,
      options,
      read: (waiter) => settle(waiter, read()),
      resolve: ({ value }) => this.told.push(value![0]!),
      reject: (thrown) => this.told.push(String(thrown)),
    });
  }

  async end(index: number): Promise<void> {
    const value = new Uint8Array([index]);
    this.begun[index]!.resolve({ value } as ReadOutcome);
    for (let i = 0; i < 10; i++) await Promise.resolve();
  }
}

test("a few read for themselves, and all who come then share the next read", async () => {
  const reads = new Reads();
  for (let i = 0; i < RUNNING_MAX + 50; i++) reads.ask();
  expect(reads.begun).toHaveLength(RUNNING_MAX);
  await reads.end(0);
  expect(reads.begun).toHaveLength(RUNNING_MAX + 1);
  await reads.end(RUNNING_MAX);
  expect(reads.told).toEqual([0, ...Array.from({ length: 50 }, () => RUNNING_MAX)]);
});

test("a read is shared by nobody who came after it had begun", async () => {
  const reads = new Reads();
  for (let i = 0; i < RUNNING_MAX + 1; i++) reads.ask();
  await reads.end(0);
  reads.ask();
  await reads.end(RUNNING_MAX);
  expect(reads.told).toEqual([0, RUNNING_MAX]);
  expect(reads.begun).toHaveLength(RUNNING_MAX + 2);
});

test("nobody waits long for reads that hang, and a failure is everybody's", async () => {
  const reads = new Reads();
  for (let i = 0; i < RUNNING_MAX + 2; i++) reads.ask();
  reads.clock.advance(WAIT_MS_MAX);
  expect(reads.begun).toHaveLength(RUNNING_MAX + 1);
  reads.begun.at(-1)!.reject(new Error("away"));
  for (let i = 0; i < 10; i++) await Promise.resolve();
  expect(reads.told).toEqual(["Error: away", "Error: away"]);
});

test("another level, time or session reads for itself", () => {
  const reads = new Reads();
  for (let i = 0; i < RUNNING_MAX + 1; i++) reads.ask();
  reads.ask(HOT, { ...OPTIONS, consistency: { ...ONE, r: 2 } });
  reads.ask(HOT, { ...OPTIONS, timeoutMs: 50 });
  reads.ask(HOT, { ...OPTIONS, isSatisfied: () => true });
  expect(reads.begun).toHaveLength(RUNNING_MAX + 3);
});

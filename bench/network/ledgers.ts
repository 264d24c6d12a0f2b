/** The kinds of call, each with a record of what the store has acknowledged. */
import { forEachConcurrently } from "../../src/cluster/peers/pacing/for-each-concurrently.ts";

/** A prime, so that each key meets each node and each size of value. */
const KEY_COUNT = 61;
const SMALL_BYTES = 100;
/** Three packets. */
const LARGE_BYTES = 4000;
const LARGE_EVERY = 7;
/** After each such write its key is left alone, so that no later write hides a loss. */
const RETIRE_EVERY = 4;
/** Of the set-up and the check. A larger burst makes nodes stand aside before the run. */
const CONCURRENCY = 8;

export interface Kind {
  prepare?(callCount: number): Promise<void>;
  /** The index counts up from 0. */
  call(index: number): Promise<unknown>;
  /** Returns the violations, after the network has healed. */
  check?(): Promise<string[]>;
}

/** Returns all siblings. */
export type Read = (key: string) => Promise<readonly string[]>;
export type Write = (key: string, value: string) => Promise<unknown>;

const valueOf = (index: number): string =>
  `${index}`.padEnd(index % LARGE_EVERY === 0 ? LARGE_BYTES : SMALL_BYTES, " value");

export async function times(
  count: number,
  step: (index: number) => Promise<unknown>,
): Promise<void> {
  const indexes = Array.from({ length: count }, (_, index) => index);
  await forEachConcurrently(CONCURRENCY, indexes, async (index) => void (await step(index)));
}

/** @param mayMiss for a cache */
export function reads(write: Write, read: Read, mayMiss = false): Kind {
  const violations: string[] = [];
  return {
    prepare: () => times(KEY_COUNT, (key) => write(`${key}`, valueOf(key))),
    async call(index) {
      const key = index % KEY_COUNT;
      const found = await read(`${key}`);
      if (mayMiss && found.length === 0) await write(`${key}`, valueOf(key));
      else if (found.join() !== valueOf(key)) violations.push(`a read of key ${key} was wrong`);
    },
    check: async () => violations,
  };
}

/** Invariant: a key has one write at a time, and none after a write with an unknown outcome. */
export function writes(write: Write, read: Read): Kind {
  const idle: string[] = [];
  const permitted = new Map<string, number[]>();
  return {
    async call(index) {
      const key = idle.length < KEY_COUNT ? `${index}` : idle.shift()!;
      permitted.get(key)?.push(index);
      await write(key, valueOf(index));
      permitted.set(key, [index]);
      if (index % RETIRE_EVERY !== 0) idle.push(key);
    },
    check: () =>
      violationsAmong([...permitted], async ([key, indexes]) => {
        const found = await read(key);
        const isKept = indexes.some((index) => found.includes(valueOf(index)));
        return isKept ? [] : [`write ${indexes[0]} of key ${key} is lost`];
      }),
  };
}

export function deletes(write: Write, remove: (key: string) => Promise<unknown>, read: Read): Kind {
  const deleted: string[] = [];
  return {
    prepare: (callCount) => times(callCount, (key) => write(`${key}`, valueOf(key))),
    call: (key) => remove(`${key}`).then(() => deleted.push(`${key}`)),
    check: () =>
      violationsAmong(deleted, async (key) =>
        (await read(key)).length === 0 ? [] : [`the delete of key ${key} is lost`],
      ),
  };
}

/** @param increment returns the new count if no other call may get it, and otherwise nothing */
export function counts(
  increment: (key: string) => Promise<number | undefined>,
  read: (key: string) => Promise<number>,
  keyCount: number = KEY_COUNT,
): Kind {
  const counters = Array.from({ length: keyCount }, (_, key) => ({
    key: `${key}`,
    sent: 0,
    acknowledged: 0,
    given: new Set<number>(),
    violations: new Array<string>(),
  }));
  return {
    async call(index) {
      const counter = counters[index % keyCount]!;
      counter.sent++;
      const count = await increment(counter.key);
      counter.acknowledged++;
      if (count === undefined) return;
      if (counter.given.has(count))
        counter.violations.push(`key ${counter.key} gave the count ${count} twice`);
      counter.given.add(count);
    },
    check: () =>
      violationsAmong(counters, async ({ key, sent, acknowledged, violations }) => {
        const count = await read(key);
        if (count >= acknowledged && count <= sent) return violations;
        return [...violations, `key ${key} counts ${count}, want ${acknowledged} to ${sent}`];
      }),
  };
}

async function violationsAmong<Item>(
  items: readonly Item[],
  check: (item: Item) => Promise<string[]>,
): Promise<string[]> {
  const violations: string[] = [];
  await times(items.length, async (index) => violations.push(...(await check(items[index]!))));
  return violations;
}

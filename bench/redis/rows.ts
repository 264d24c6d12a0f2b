/** The loads of `bench redis`, and the data that they need. */
import type { Call } from "./closed-loop.ts";

export const KEY_COUNT = 10_000;
const VALUE = crypto.getRandomValues(new Uint8Array(225)).toBase64();
const PIPELINE = 16;

export interface Row {
  readonly what: string;
  readonly call: Call;
  /** The operations in a call. */
  readonly weight?: number;
  readonly isWrite?: boolean;
  /** Four further connections run it meanwhile. */
  readonly beside?: Call;
  /** The ratio to the peer's rate that is to be reached. */
  readonly goal: number;
}

const below = (count: number): number => Math.floor(Math.random() * count);
const anyKey = (): string => `key:${below(KEY_COUNT)}`;
const times = <Item>(length: number, make: () => Item): Item[] => Array.from({ length }, make);
let newKeyCount = 0;

export const setIn =
  (prefix: string): Call =>
  (count) => [["SET", `${prefix}:${count}`, VALUE]];
export const fillBoard: Call = () => [
  [
    "ZADD",
    "board",
    ...Array.from({ length: KEY_COUNT }, (_, at) => [`${below(1e6)}`, `player:${at}`]).flat(),
  ],
];
const topTen: Call = () => [["ZREVRANGE", "board", "0", "9", "WITHSCORES"]];
const addScore: Call = () => [["ZADD", "board", `${below(1e6)}`, `player:${below(KEY_COUNT)}`]];
const set = { what: "SET", call: () => [["SET", anyKey(), VALUE]], isWrite: true };
const setNew = { what: "SET of a new key", call: () => setIn("new")(newKeyCount++), isWrite: true };
const increment = { what: "INCR", call: () => [["INCR", `n:${below(KEY_COUNT)}`]], isWrite: true };

export const ONE_NODE_ROWS: readonly Row[] = [
  { ...set, goal: 2.6 },
  { ...setNew, goal: 2 },
  { ...increment, goal: 1.9 },
  { what: "GET", call: () => [["GET", anyKey()]], goal: 1.2 },
  {
    what: "GET, in pipelines of 16",
    call: () => times(PIPELINE, () => ["GET", anyKey()]),
    weight: PIPELINE,
    goal: 0.45,
  },
  { what: "MGET of ten", call: () => [["MGET", ...times(10, anyKey)]], goal: 0.45 },
  {
    what: "DEL of an absent key",
    call: () => [["DEL", `absent:${below(1e9)}`]],
    isWrite: true,
    goal: 1,
  },
  { what: "top ten of a sorted set of 10,000", call: topTen, goal: 1.3 },
  { what: "top ten beside four writers", call: topTen, beside: addScore, goal: 0.3 },
  { what: "ZADD to that set", call: addScore, isWrite: true, goal: 1.2 },
];

export const KEYS: readonly string[] = Array.from({ length: KEY_COUNT }, (_, at) => `key:${at}`);

/** @param keysByPort for each port of the store, the keys that it leads */
export function threeNodeRows(keysByPort: readonly (readonly string[])[]): Row[] {
  const call: Call = (_count, connection = 0) => {
    const keys = keysByPort[connection % keysByPort.length]!;
    return [["SET", keys[below(keys.length)]!, VALUE]];
  };
  const atLeader = { what: "SET at the key's leader", call, isWrite: true };
  return [set, setNew, increment, atLeader].map((row) => ({ ...row, goal: 1 }));
}

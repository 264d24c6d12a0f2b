/** Inputs that would take all memory of a node, or hold its event loop, without the guards. For tests and benches. */
export type Words = readonly string[];

export interface HeavyInput {
  readonly name: string;
  /** Each of them sends all commands, as one pipeline. */
  readonly connections: number;
  readonly commands: readonly Words[];
  /** `answered`: no reply is an error. `refused`: the last one is, or contains one. `either`: memory decides. */
  readonly outcome: "answered" | "refused" | "either";
}

export const MEMORY_LIMIT = "512MiB";
export const KEY_COUNT = 900;
/** No input may leave a key with this prefix behind, unless its outcome is `either`. */
export const REFUSED_PREFIX = "refused:";

const VALUE = "v".repeat(1024 * 1024);
/** So many members of 20 characters make a set of just under 1 MiB. */
const MEMBER_COUNT = 45_000;
const LENGTHS =
  "local n = 0 for i = 1, #KEYS do n = n + redis.call('STRLEN', KEYS[i]) end return n";

const keysOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const transaction = (commands: readonly Words[]): Words[] => [["MULTI"], ...commands, ["EXEC"]];

/** The commands that store what the inputs read: strings and sets of 1 MiB. Send them one at a time. */
export function* fillingCommands(
  keyCount = KEY_COUNT,
  setCount = keyCount,
): Generator<Words, void> {
  for (const key of keysOf("text:", keyCount)) yield ["SET", key, VALUE];
  for (const key of keysOf("set:", setCount))
    yield ["SADD", key, ...keysOf(`${key}:`, MEMBER_COUNT).map((member) => member.padEnd(20, "m"))];
}

/** @param keyCount above 64, so that the values do not fit into one reply */
export function heavyInputs(keyCount = KEY_COUNT): readonly HeavyInput[] {
  const [texts, sets] = [keysOf("text:", keyCount), keysOf("set:", keyCount)];
  const gets = texts.map((key) => ["GET", key]);
  const setsOf = (prefix: string) => keysOf(prefix, keyCount).map((key) => ["SET", key, VALUE]);
  const single: readonly (readonly [string, HeavyInput["outcome"], readonly Words[]])[] = [
    ["EXISTS", "answered", [["EXISTS", ...texts, ...sets]]],
    ["MGET", "refused", [["MGET", ...texts]]],
    ["SUNION", "refused", [["SUNION", ...sets]]],
    ["SUNIONSTORE", "refused", [["SUNIONSTORE", `${REFUSED_PREFIX}union`, ...sets]]],
    ["EVAL", "refused", [["EVAL", LENGTHS, `${keyCount}`, ...texts]]],
    ["EVAL_RO", "refused", [["EVAL_RO", LENGTHS, `${keyCount}`, ...texts]]],
    ["MULTI of SETs", "refused", transaction(setsOf(REFUSED_PREFIX))],
    ["MULTI of GETs", "refused", transaction(gets)],
    ["MGET just below the limit", "either", [["MGET", ...texts.slice(0, 60)]]],
    ["SUNION of two sets", "either", [["SUNION", ...sets.slice(0, 2)]]],
    ["MULTI just below the limit", "either", transaction(setsOf("stored:").slice(0, 30))],
    ["pipeline of GETs", "either", [["PING"], ...gets]],
    ["pipeline of SETs", "either", setsOf("stored:")],
  ];
  const alone = single.map(([name, outcome, commands]) => ({
    name,
    connections: 1,
    commands,
    outcome,
  }));
  const crowded = alone
    .filter(({ name }) => !name.startsWith("pipeline"))
    .map((input) => ({ ...input, name: `${input.name}, 16 connections`, connections: 16 }));
  return [...alone, ...crowded];
}

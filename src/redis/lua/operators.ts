/** What the operators of Lua do with values of each type, and with their metatables. Long strings pay by length. */
import { Abandoned } from "../limits/meter.ts";
import {
  LuaError,
  LuaTable,
  type LuaValue,
  NULL,
  type Run,
  isText,
  isTrue,
  numberOf,
  payForKey,
  rawSet,
  textOf,
  typeOf,
} from "./values.ts";
import { appendedText } from "../limits/joined-text.ts";

/** The limit on nested calls. Each takes several frames of the node's own stack. */
export const DEPTH_MAX = 200;
/** The limit on the chain of tables that `__index` or `__newindex` lead through, as in Lua. */
const CHAIN_MAX = 100;
const CALL_WORK = 3;

/** An error leaves `run.depth` too high, and `pcall` restores it. */
export function called(callee: LuaValue, args: readonly LuaValue[], run: Run): readonly LuaValue[] {
  const target = typeof callee === "function" ? callee : metamethod(callee, "__call");
  if (typeof target !== "function") throw new LuaError(`attempt to call a ${typeOf(callee)} value`);
  run.meter.pay(CALL_WORK + (args.length >> 1));
  if (++run.depth > DEPTH_MAX) throw stackOverflow();
  const results = target(target === callee ? args : [callee, ...args], run);
  run.depth--;
  return results;
}

export function stackOverflow(): Abandoned {
  return new Abandoned(
    `ERR Cannot go on with the script: stack overflow, want at most ${DEPTH_MAX} nested calls; nothing of it is stored`,
  );
}

export function metamethod(value: LuaValue, name: string): LuaValue {
  return value instanceof LuaTable ? value.metatable?.get(name) : undefined;
}

export function indexed(start: LuaValue, key: LuaValue, run: Run): LuaValue {
  let base = start;
  for (let hops = 0; hops < CHAIN_MAX; hops++) {
    payForKey(key, run.meter);
    if (typeof base === "string") base = run.global("string");
    if (!(base instanceof LuaTable)) throw notIndexable(base, key);
    const value = base.get(key);
    const handler = value === undefined ? metamethod(base, "__index") : undefined;
    if (handler === undefined) return value;
    if (typeof handler === "function") return called(handler, [base, key], run)[0];
    run.meter.pay(3);
    base = handler;
  }
  throw new LuaError("loop in gettable");
}

export function assign(start: LuaValue, key: LuaValue, value: LuaValue, run: Run): void {
  let base = start;
  for (let hops = 0; hops < CHAIN_MAX; hops++) {
    if (!(base instanceof LuaTable)) throw notIndexable(base, key);
    const handler = metamethod(base, "__newindex");
    if (handler === undefined || base.get(key) !== undefined)
      return rawSet(base, key, value, run.meter);
    payForKey(key, run.meter);
    if (typeof handler === "function") return void called(handler, [base, key, value], run);
    run.meter.pay(3);
    base = handler;
  }
  throw new LuaError("loop in settable");
}

function notIndexable(base: LuaValue, key: LuaValue): LuaError {
  const field = isText(key) ? ` (field '${String(key).slice(0, 64)}')` : "";
  return new LuaError(`attempt to index a ${typeOf(base)} value${field}`);
}

export function lengthOf(value: LuaValue): number {
  if (typeof value === "string" || value instanceof LuaTable) return value.length;
  throw new LuaError(`attempt to get length of a ${typeOf(value)} value`);
}

/** `tostring` */
export function shown(value: LuaValue, run: Run): LuaValue {
  if (isText(value)) return textOf(value, run.meter);
  if (value === undefined) return "nil";
  if (typeof value === "boolean") return String(value);
  if (value === NULL) return "userdata: (nil)";
  const handler = metamethod(value, "__tostring");
  if (handler !== undefined) return called(handler, [value], run)[0];
  run.meter.pay(24);
  return `${typeOf(value)}: 0x${run.addressOf(value).toString(16).padStart(8, "0")}`;
}

type Operator = (left: LuaValue, right: LuaValue, run: Run) => LuaValue;

function arithmetic(name: string, compute: (a: number, b: number) => number): Operator {
  return (left, right, run) => {
    if (typeof left === "number" && typeof right === "number") return compute(left, right);
    const a = numberOf(left, run.meter);
    const b = numberOf(right, run.meter);
    if (a !== undefined && b !== undefined) return compute(a, b);
    const handler = metamethod(left, name) ?? metamethod(right, name);
    if (handler !== undefined) return called(handler, [left, right], run)[0];
    const type = typeOf(a === undefined ? left : right);
    throw new LuaError(`attempt to perform arithmetic on a ${type} value`);
  };
}

/** Takes its operand twice, as `__unm` does. */
export const negated = arithmetic("__unm", (a) => -a);

function concatenated(left: LuaValue, right: LuaValue, run: Run): LuaValue {
  if (isText(left) && isText(right)) {
    const a = textOf(left, run.meter);
    const b = textOf(right, run.meter);
    run.meter.copy(64 + a.length + b.length);
    return appendedText(a, b, run.meter);
  }
  const handler = metamethod(left, "__concat") ?? metamethod(right, "__concat");
  if (handler !== undefined) return called(handler, [left, right], run)[0];
  throw new LuaError(`attempt to concatenate a ${typeOf(isText(left) ? right : left)} value`);
}

export function isRawEqual(left: LuaValue, right: LuaValue, { meter }: Run): boolean {
  if (typeof left === "string" && typeof right === "string" && left.length === right.length)
    meter.copy(left.length);
  return left === right;
}

function isEqual(left: LuaValue, right: LuaValue, run: Run): boolean {
  return isRawEqual(left, right, run) || compared("__eq", left, right, run) === true;
}

/** `undefined` unless both have the same metamethod. */
function compared(name: string, left: LuaValue, right: LuaValue, run: Run): boolean | undefined {
  const handler = metamethod(left, name);
  if (handler === undefined || !isRawEqual(handler, metamethod(right, name), run)) return undefined;
  return isTrue(called(handler, [left, right], run)[0]);
}

export function isLess(left: LuaValue, right: LuaValue, run: Run): boolean {
  if (typeof left === "number" && typeof right === "number") return left < right;
  if (typeof left === "string" && typeof right === "string") {
    run.meter.scan(Math.min(left.length, right.length) >> 2);
    return left < right;
  }
  const outcome = compared("__lt", left, right, run);
  if (outcome !== undefined) return outcome;
  const [a, b] = [typeOf(left), typeOf(right)];
  throw new LuaError(`attempt to compare ${a === b ? `two ${a} values` : `${a} with ${b}`}`);
}

function isAtMost(left: LuaValue, right: LuaValue, run: Run): boolean {
  if (typeof left === "number" && typeof right === "number") return left <= right;
  return compared("__le", left, right, run) ?? !isLess(right, left, run);
}

export const BINARY: Readonly<Record<string, Operator>> = {
  "==": isEqual,
  "~=": (a, b, run) => !isEqual(a, b, run),
  "<": isLess,
  "<=": isAtMost,
  ">": (a, b, run) => isLess(b, a, run),
  ">=": (a, b, run) => isAtMost(b, a, run),
  "..": concatenated,
  "+": arithmetic("__add", (a, b) => a + b),
  "-": arithmetic("__sub", (a, b) => a - b),
  "*": arithmetic("__mul", (a, b) => a * b),
  "/": arithmetic("__div", (a, b) => a / b),
  // The remainder has the sign of the divisor, unlike ours.
  "%": arithmetic("__mod", (a, b) => a - Math.floor(a / b) * b),
  "^": arithmetic("__pow", (a, b) => a ** b),
};

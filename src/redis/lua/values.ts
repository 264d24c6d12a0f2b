/**
 * The values of Lua 5.1, without threads. Strings are byte texts. Scripts share functions and `NULL`, which cannot be
 * changed; every table belongs to one run.
 */
import type { Prng } from "../../base/prng.ts";
import type { Meter } from "../limits/meter.ts";
import { type Reply, scoreOf } from "../reply.ts";
import { numberText } from "./number-text.ts";

/** `cjson.null`, of type `userdata`: nil would leave a hole in a table. */
export const NULL: symbol = Symbol("null");

export type LuaValue = undefined | boolean | number | string | symbol | LuaTable | LuaFunction;
export type LuaFunction = (args: readonly LuaValue[], run: Run) => readonly LuaValue[];

/** The environment in which a script runs. */
export interface Host {
  readonly meter: Meter;
  readonly nowMs: number;
  readonly chance: Prng;
  /** Runs a command and pays for it. @throws CommandError */
  call(words: readonly string[]): Reply;
}

/** The state of one run of a script. */
export interface Run {
  readonly host: Host;
  readonly meter: Meter;
  /** The number of calls that have not returned. */
  depth: number;
  /** How replies look in the script (`redis.setresp`). */
  protocol: 2 | 3;
  /** Set by `math.randomseed`. */
  chance: Prng | undefined;
  /** Whether hutch has refused something that Redis would have done. */
  wasRefused: boolean;
  /** @throws LuaError where there is none */
  global(name: string): LuaValue;
  /** Tells the tables and functions of this run apart. */
  addressOf(value: LuaValue): number;
}

/** The error that `error` throws and `pcall` catches; the client sees it as a message. */
export class LuaError extends Error {
  override readonly name = "LuaError";
  readonly value: LuaValue;

  constructor(value: LuaValue) {
    super(typeof value === "string" ? value : "a script ended with an error that is no text");
    this.value = value;
  }
}

/** Units of work (`meter.ts`) for a new table, and for a new entry outside of its list. */
export const TABLE_WORK = 12;
export const ENTRY_WORK = 16;
/** The runtime enlarges a table by copying it. The copy takes this much for a list item, and for another entry. */
const GROWN_ITEM_BYTES = 16;
const GROWN_ENTRY_BYTES = 96;
/** A growing table asks for memory at the multiples of this size, which include the sizes at which a map doubles. */
const GROWTH_STEP = 1024;

/**
 * A list from 1 on, and other entries in the order of their insertion. An entry that is set to nil keeps its slot until
 * a new key comes, so a traversal may clear the entry that it stands on.
 */
export class LuaTable {
  metatable: LuaTable | undefined = undefined;
  /** Never ends with nil, and the key after its end has no value. */
  readonly #list: LuaValue[];
  #slots: Map<LuaValue, number> | undefined = undefined;
  /** Key and value of each slot. */
  #entries: LuaValue[] = [];
  #cleared = 0;
  /** The steps of growth for which the table has asked. */
  #grownSteps = 0;

  constructor(list: readonly LuaValue[] = []) {
    this.#list = list.slice();
    this.#trim();
  }

  static of(name: string, value: LuaValue): LuaTable {
    const table = new LuaTable();
    table.set(name, value);
    return table;
  }

  get length(): number {
    return this.#list.length;
  }

  get(key: LuaValue): LuaValue {
    if (isPlace(key) && key <= this.#list.length) return this.#list[key - 1];
    const slot = this.#slots?.get(key);
    return slot === undefined ? undefined : this.#entries[slot + 1];
  }

  /** Call this before adding an entry. @throws Abandoned */
  expectMemoryToGrow(meter: Meter): void {
    const items = this.#list.length;
    const entries = this.#entries.length / 2;
    const steps = Math.floor(items / GROWTH_STEP) + Math.floor(entries / GROWTH_STEP);
    if (steps <= this.#grownSteps) return;
    this.#grownSteps = steps;
    meter.expectMemoryFor(GROWN_ITEM_BYTES * items + GROWN_ENTRY_BYTES * entries);
  }

  set(key: LuaValue, value: LuaValue): void {
    if (key === undefined) throw new LuaError("table index is nil");
    if (Number.isNaN(key)) throw new LuaError("table index is NaN");
    if (!isPlace(key) || key > this.#list.length + 1) return this.#setOther(key, value);
    if (key <= this.#list.length) {
      this.#list[key - 1] = value;
      this.#trim();
    } else if (value !== undefined) {
      this.#list.push(value);
      this.#takeFollowers();
    }
  }

  #setOther(key: LuaValue, value: LuaValue): void {
    const slot = this.#slots?.get(key);
    if (slot !== undefined) {
      this.#cleared += Number(value === undefined) - Number(this.#entries[slot + 1] === undefined);
      this.#entries[slot + 1] = value;
    } else if (value !== undefined) {
      if (this.#cleared > 8 + this.#entries.length / 4) this.#compact();
      (this.#slots ??= new Map()).set(key, this.#entries.length);
      this.#entries.push(key, value);
    }
  }

  /** Runs when more than half of the slots are cleared, so the assignments that cleared them have paid for it. */
  #compact(): void {
    const entries = this.#entries;
    [this.#slots, this.#entries, this.#cleared] = [undefined, [], 0];
    for (let at = 0; at < entries.length; at += 2) this.#setOther(entries[at], entries[at + 1]);
  }

  /** After the list has grown by one: entries that now continue it move there. */
  #takeFollowers(): void {
    if (this.#slots === undefined) return;
    for (;;) {
      this.#slots.delete(this.#list.length);
      const next = this.get(this.#list.length + 1);
      if (next === undefined) return;
      this.#setOther(this.#list.length + 1, undefined);
      this.#list.push(next);
    }
  }

  #trim(): void {
    const list = this.#list;
    while (list.length > 0 && list[list.length - 1] === undefined) list.pop();
  }

  /** @param place from 1 to `length` */
  insert(place: number, value: LuaValue): void {
    this.#list.splice(place - 1, 0, value);
    this.#takeFollowers();
  }

  /** @param place from 1 to `length` */
  remove(place: number): LuaValue {
    const [removed] = this.#list.splice(place - 1, 1);
    this.#trim();
    return removed;
  }

  values(): readonly LuaValue[] {
    return this.#list;
  }

  /** The entry after that of `key`, or the first one for nil; `undefined` at the end. */
  next(key: LuaValue, meter: Meter): readonly [key: LuaValue, value: LuaValue] | undefined {
    payForKey(key, meter);
    const slot = this.#slots?.get(key);
    if (slot === undefined) {
      if (key !== undefined && !isPlace(key)) throw new LuaError("invalid key to 'next'");
      for (let at = key ?? 0; at < this.#list.length; at++) {
        if (this.#list[at] !== undefined) return [at + 1, this.#list[at]];
        if (at % 4 === 0) meter.pay(1);
      }
    }
    for (let at = slot === undefined ? 0 : slot + 2; at < this.#entries.length; at += 2) {
      if (this.#entries[at + 1] !== undefined) return [this.#entries[at], this.#entries[at + 1]];
      if (at % 8 === 0) meter.pay(1);
    }
    return undefined;
  }

  entries(meter: Meter): (readonly [key: LuaValue, value: LuaValue])[] {
    const found = [];
    for (let entry = this.next(undefined, meter); entry; entry = this.next(entry[0], meter)) {
      meter.pay(6);
      found.push(entry);
    }
    return found;
  }
}

function isPlace(key: LuaValue): key is number {
  return typeof key === "number" && Number.isInteger(key) && key >= 1;
}

/** A lookup hashes a string and compares it. */
export function payForKey(key: LuaValue, meter: Meter): void {
  if (typeof key === "string" && key.length > 32) meter.copy(2 * key.length);
}

/** `table[key] = value` without metamethods. */
export function rawSet(table: LuaTable, key: LuaValue, value: LuaValue, meter: Meter): void {
  payForKey(key, meter);
  const isListed = isPlace(key) && key <= table.length + 1;
  meter.pay(isListed || table.get(key) !== undefined ? 2 : ENTRY_WORK);
  table.expectMemoryToGrow(meter);
  table.set(key, value);
}

export function typeOf(value: LuaValue): string {
  if (value === undefined) return "nil";
  if (value === NULL) return "userdata";
  return value instanceof LuaTable ? "table" : typeof value;
}

export function isTrue(value: LuaValue): boolean {
  return value !== undefined && value !== false;
}

/** Lua takes a number wherever it wants a string. */
export function isText(value: LuaValue): value is string | number {
  return typeof value === "string" || typeof value === "number";
}

export function textOf(value: string | number, meter: Meter): string {
  return typeof value === "string" ? value : numberText(value, meter);
}

/** `undefined` unless the value is a number or a numeric string. */
export function numberOf(value: LuaValue, meter: Meter): number | undefined {
  if (typeof value === "number") return value;
  if (typeof value !== "string") return undefined;
  meter.pay(12);
  meter.scan(2 * value.length);
  const text = value.trim();
  if (!/^[+-]?0x[\da-f]+$/i.test(text)) return scoreOf(text);
  const size = Number(text.replace(/^[+-]/, ""));
  return text.startsWith("-") ? -size : size;
}

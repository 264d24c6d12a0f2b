/**
 * While a simulation runs, everything that would let the real world in (trapped-globals.ts) throws `NONDETERMINISM` and
 * names the caller.
 *
 *   const restore = installTraps();   // at each entry of the loop: some microseconds
 *   Math.random();                    // throws: Cannot call Math.random inside a simulation: called at ...
 *   restore();
 *
 * A trap stands in front of the real function and lets everything but calls through, so `instanceof` and the like go on
 * working. `new Date(ms)` is arithmetic and stays.
 *
 * A program that is compiled ahead of time has read-only built-in objects, and so no traps. Its runs are compared with
 * those of the source instead (docs/internals/testing.md#the-two-builds).
 *
 * Invariant: after `restore` each place holds what it held before, also where traps were installed twice.
 */
import { BUILD } from "../base/build.ts";
import { ALL, type Members, TRAPPED } from "./trapped-globals.ts";

export class NondeterminismError extends Error {
  override readonly name = "NondeterminismError";
  readonly code = "NONDETERMINISM";
}

type Holder = Record<string, unknown>;
type AnyFunction = (...parts: unknown[]) => unknown;

/** One function that is trapped, in the place that really holds it. */
interface Site {
  readonly holder: Holder;
  readonly name: string;
  readonly trap: unknown;
}

const world = globalThis as unknown as Holder;
// These are accessors until they are first read, so they would be trapped only in some processes.
for (const name of ["ReadStream", "WriteStream", "FileReadStream", "FileWriteStream", "Utf8Stream"])
  holderAt(`node:fs.${name}`);
/** Computed once, because the runtime's globals do not change. */
const SITES: readonly Site[] = BUILD === "aot" ? [] : [...TRAPPED.flatMap(sitesAt), dateSite()];

/** Names of everything that is trapped, for tests. */
export const trappedNames = (): readonly string[] =>
  TRAPPED.flatMap(([place, members]) =>
    sitesAt([place, members]).map(({ name }) => nameOf(place, name)),
  );

/** Puts one value at each site, and returns the values that were there. */
type Swap = (values: readonly unknown[]) => unknown[];

const TRAPS: readonly unknown[] = SITES.map(({ trap }) => trap);
const swap: Swap = BUILD === "aot" ? () => [] : swapOf(SITES);

/** Returns a function that restores the originals. */
export function installTraps(): () => void {
  const before = swap(TRAPS);
  return () => void swap(before);
}

/**
 * Generates one access for each site, which the runtime can cache. A loop over the sites takes 0.1 ms, and some tests
 * enter the simulation every virtual millisecond.
 */
function swapOf(sites: readonly Site[]): Swap {
  const places = sites.map(({ name }, index) => `holders[${index}][${JSON.stringify(name)}]`);
  const writes = places.map((place, index) => `${place} = values[${index}];`);
  const body = `"use strict"; const before = [${places.join()}]; ${writes.join("")} return before;`;
  const generated = new Function("holders", "values", body);
  const holders = sites.map(({ holder }) => holder);
  return (values) => generated(holders, values);
}

function sitesAt([place, members]: readonly [string, Members]): Site[] {
  const holder = holderAt(place);
  if (holder === undefined) return [];
  const names = members === ALL ? Object.getOwnPropertyNames(holder) : members;
  return names
    .filter((name) => isTrappable(holder, name))
    .map((name) => siteOf(place, holder, name));
}

function siteOf(place: string, holder: Holder, name: string): Site {
  const refuse = (): never => {
    throw refusal(nameOf(place, name));
  };
  const trap = new Proxy(holder[name] as AnyFunction, { apply: refuse, construct: refuse });
  return { holder, name, trap };
}

/** Accessors and read-only properties stay as they are. */
function isTrappable(holder: Holder, name: string): boolean {
  const property = Object.getOwnPropertyDescriptor(holder, name);
  return (
    typeof property?.value === "function" && property.writable === true && name !== "constructor"
  );
}

/** The object at `place`, if this runtime has it. */
function holderAt(place: string): Holder | undefined {
  let holder: unknown = world;
  const path = place === "global" ? [] : place.split(".");
  for (const [i, part] of path.entries()) {
    holder = i === 0 && part.startsWith("node:") ? builtin(part) : (holder as Holder)[part];
    if (holder === undefined || holder === null) return undefined;
  }
  return holder as Holder;
}

function builtin(module: string): unknown {
  const { getBuiltinModule } = world["process"] as { getBuiltinModule(name: string): unknown };
  return getBuiltinModule(module);
}

/** As one would write the call. */
const nameOf = (place: string, name: string): string =>
  place === "global" ? name : `${place.replace(".__proto__", "")}.${name}`;

/** `Date()` and `new Date()` read the clock; with arguments, and in every other use, it is the real one. */
function dateSite(): Site {
  const RealDate = world["Date"] as new (...parts: unknown[]) => object;
  const trap = new Proxy(RealDate, {
    apply: () => {
      throw refusal("Date()");
    },
    construct: (target, parts: unknown[], newTarget) => {
      if (parts.length === 0) throw refusal("new Date()");
      return Reflect.construct(target, parts, newTarget) as object;
    },
  });
  return { holder: world, name: "Date", trap };
}

function refusal(what: string): NondeterminismError {
  const error = new NondeterminismError();
  error.message = `Cannot call ${what} inside a simulation: called ${callerOf(error.stack ?? "")}`;
  return error;
}

/** File and line of the code that made the call. */
function callerOf(stack: string): string {
  const frames = stack.split("\n").filter((line) => line.trim().startsWith("at "));
  const caller = frames.find(
    (line) => line.includes("/") && !line.includes("/simulated-world/traps.ts"),
  );
  return caller?.trim() ?? "at an unknown place";
}

/** One run of a script, with its globals. A library's table is made when the run first names it, for this run only. */
import type { Prng } from "../../base/prng.ts";
import type { Meter } from "../limits/meter.ts";
import type { Library } from "./arguments.ts";
import { BASE_LIBRARY } from "./base-library.ts";
import { JSON_LIBRARY } from "./json-library.ts";
import { MSGPACK_LIBRARY } from "./msgpack-library.ts";
import { BIT_LIBRARY, MATH_LIBRARY } from "./number-libraries.ts";
import { REDIS_LIBRARY } from "./redis-library.ts";
import { STRING_LIBRARY } from "./string-library.ts";
import { STRUCT_LIBRARY } from "./struct-library.ts";
import { TABLE_LIBRARY } from "./table-library.ts";
import { type Host, LuaError, LuaTable, type LuaValue, type Run, rawSet } from "./values.ts";

export const LIBRARIES: ReadonlyMap<string, Library> = new Map([
  ["redis", REDIS_LIBRARY],
  ["string", STRING_LIBRARY],
  ["table", TABLE_LIBRARY],
  ["math", MATH_LIBRARY],
  ["bit", BIT_LIBRARY],
  ["cjson", JSON_LIBRARY],
  ["cmsgpack", MSGPACK_LIBRARY],
  ["struct", STRUCT_LIBRARY],
]);

/** Redis has these globals. */
const NOT_BUILT: ReadonlySet<string> = new Set(
  "_G coroutine load loadstring getfenv setfenv collectgarbage gcinfo".split(" "),
);

export class ScriptRun implements Run {
  readonly host: Host;
  readonly meter: Meter;
  depth = 0;
  protocol: 2 | 3 = 2;
  chance: Prng | undefined = undefined;
  wasRefused = false;
  readonly #tables = new Map<string, LuaTable>();
  readonly #addresses = new Map<LuaValue, number>();

  constructor(host: Host, keys: readonly string[], args: readonly string[]) {
    this.host = host;
    this.meter = host.meter;
    this.meter.pay(keys.length + args.length);
    this.#tables.set("KEYS", new LuaTable(keys)).set("ARGV", new LuaTable(args));
  }

  global(name: string): LuaValue {
    return this.#tables.get(name) ?? BASE_LIBRARY.get(name) ?? this.#open(name);
  }

  #open(name: string): LuaTable {
    const members = LIBRARIES.get(name);
    if (NOT_BUILT.has(name)) {
      this.wasRefused = true;
      throw new LuaError(`Cannot use '${name}' in a script: it is not built`);
    }
    if (members === undefined)
      throw new LuaError(`Script attempted to access nonexistent global variable '${name}'`);
    const table = new LuaTable();
    for (const [key, member] of members) rawSet(table, key, member, this.meter);
    this.#tables.set(name, table);
    return table;
  }

  addressOf(value: LuaValue): number {
    if (!this.#addresses.has(value)) this.#addresses.set(value, this.#addresses.size + 1);
    return this.#addresses.get(value)!;
  }
}

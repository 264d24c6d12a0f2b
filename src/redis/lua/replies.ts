/**
 * Replies as Lua values, and back. Both directions pay for each item, because a table can name another many times.
 *
 *   to Lua     integer -> number, text -> string, nothing -> false, list -> table, OK -> {ok=...}, error -> {err=...}
 *              after `redis.setresp(3)`: nothing -> nil, and {map=...}, {set=...}, {double=...}
 *   from Lua   the same back; a fraction is cut off, true is 1, and a list ends before its first nil
 */
import { Abandoned } from "../limits/meter.ts";
import {
  Failure,
  Pairs,
  REPLY_DEPTH_MAX,
  type Reply,
  Rows,
  Score,
  Status,
  flatItems,
  scoreText,
} from "../reply.ts";
import { Members } from "../connection/resp-shapes.ts";
import { REPLY_ITEM_WORK } from "../limits/work.ts";
import {
  ENTRY_WORK,
  LuaTable,
  type LuaValue,
  type Run,
  TABLE_WORK,
  isText,
  rawSet,
} from "./values.ts";

const INT64_MIN = -(2n ** 63n);
/** An error is one line, and is searched and copied on its way. */
const MESSAGE_LENGTH_MAX = 64 * 1024;

export function luaOf(reply: Reply | Members, run: Run): LuaValue {
  const { meter, protocol } = run;
  meter.pay(2);
  if (reply === null) return protocol === 2 ? false : undefined;
  if (typeof reply === "number" || typeof reply === "string") return reply;
  if (typeof reply === "bigint") return Number(reply);
  meter.pay(TABLE_WORK + ENTRY_WORK);
  if (reply instanceof Score)
    return protocol === 2 ? scoreText(reply.value) : LuaTable.of("double", reply.value);
  if (reply instanceof Failure) return LuaTable.of("err", reply.text);
  if (reply instanceof Status) return LuaTable.of("ok", reply.text);
  const listed = (items: readonly Reply[]): LuaValue[] => items.map((item) => luaOf(item, run));
  if (protocol === 2)
    return new LuaTable(listed(reply instanceof Members ? reply.items : flatItems(reply)));
  if (!(reply instanceof Pairs || reply instanceof Members))
    return new LuaTable(listed(reply instanceof Rows ? reply.rows : reply));
  const [table, items, isMap] = [new LuaTable(), listed(reply.items), reply instanceof Pairs];
  for (let at = 0; at < items.length; at++)
    rawSet(table, items[at], isMap ? items[++at] : true, meter);
  return LuaTable.of(isMap ? "map" : "set", table);
}

export function replyOf(value: LuaValue, run: Run, depth = 0): Reply {
  // A transaction puts one more list around it.
  if (depth >= REPLY_DEPTH_MAX)
    throw new Abandoned(
      `ERR reached lua stack limit: want a reply of fewer than ${REPLY_DEPTH_MAX} levels; nothing is stored`,
    );
  run.meter.pay(REPLY_ITEM_WORK);
  if (typeof value === "boolean") return value || run.protocol === 3 ? Number(value) : null;
  if (typeof value === "number") return integerOf(value);
  if (typeof value === "string") {
    run.meter.scan(value.length);
    return value;
  }
  if (!(value instanceof LuaTable)) return null;
  const inner = (item: LuaValue): Reply => replyOf(item, run, depth + 1);
  const special = specialReplyOf(value, run, inner);
  if (special !== undefined) return special;
  const items: Reply[] = [];
  for (const item of value.values()) {
    if (item === undefined) break;
    items.push(inner(item));
  }
  return items;
}

/** Redis returns the least integer for a number that 64 bits do not hold. */
function integerOf(value: number): number | bigint {
  if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return Math.trunc(value);
  return Math.abs(value) < 2 ** 63 ? BigInt(value) : INT64_MIN;
}

function specialReplyOf(
  table: LuaTable,
  { meter }: Run,
  inner: (item: LuaValue) => Reply,
): Reply | undefined {
  const [failure, status] = [table.get("err"), table.get("ok")];
  const line = isText(failure) ? failure : status;
  if (isText(line)) {
    meter.pay(2 * String(line).length);
    return isText(failure) ? new Failure(shortened(failure)) : new Status(String(line));
  }
  const [double, map, set] = [table.get("double"), table.get("map"), table.get("set")];
  if (typeof double === "number") return Number.isNaN(double) ? "nan" : new Score(double);
  if (map instanceof LuaTable)
    return new Pairs(map.entries(meter).flatMap((entry) => entry.map(inner)));
  if (set instanceof LuaTable) return set.entries(meter).map(([member]) => inner(member));
  const [digits, verbatim] = [table.get("big_number"), table.get("verbatim_string")];
  if (typeof digits === "string") return inner(digits);
  return verbatim instanceof LuaTable ? inner(verbatim.get("string")) : undefined;
}

/** The error of a command already begins with a code, and so does one that a script has put into a table. */
export function messageOf(error: LuaValue): string {
  const given = error instanceof LuaTable ? error.get("err") : error;
  if (!isText(given)) return "ERR the script ended with an error that is no text";
  const text = shortened(given);
  const hasCode = error instanceof LuaTable || /^-?[A-Z]+ /.test(text);
  return hasCode ? text.replace(/^-/, "") : `ERR ${text}`;
}

function shortened(message: string | number): string {
  const whole = String(message);
  return whole.length > MESSAGE_LENGTH_MAX ? `${whole.slice(0, MESSAGE_LENGTH_MAX)}...` : whole;
}

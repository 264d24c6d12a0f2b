/**
 * Scripts and commands that ask for far more work or memory than their input suggests. Each has to be refused with
 * `ERR` and change nothing. They run on the keys that `HEAVY_SETUP` leaves, with the default value limit.
 */
export type Words = readonly string[];

export interface Heavy {
  readonly name: string;
  readonly words: Words;
}

const numbered = (count: number, word: (at: number) => string | string[]): string[] =>
  Array.from({ length: count }, (_, at) => word(at)).flat();

export const HEAVY_SETUP: readonly Words[] = [
  ["SET", "text", "a".repeat(1_000_000)],
  ["SET", "digits", "1".repeat(1_000_000)],
  ["SADD", "wide", "a".repeat(1_000_000)],
  ["HSET", "fields", "f", "1".repeat(1_000_000), "g", "1".repeat(5000)],
  ["SADD", "set", ...numbered(20_000, (at) => `member:${at}`)],
  ["RPUSH", "list", ...numbered(20_000, (at) => `item:${at}`)],
  ["HSET", "hash", ...numbered(20_000, (at) => [`field:${at}`, "v"])],
  ["ZADD", "scores", ...numbered(20_000, (at) => [String((at * 7919) % 20_011), `member:${at}`])],
  ["ZADD", "alike", ...numbered(900, (at) => ["0", "a".repeat(1000) + ((at * 7919) % 907)])],
];

const S = "local s = string.rep('a', 1e6) ";
const TWINS = `${S} local u = string.rep('a', 1e6 - 1) .. 'a' `;
const LIST = "local t = {} for i = 1, 7000 do t[i] = (i * 7919) % 7001 end ";
const MAP = "local t = {} for i = 1, 10000 do t['k' .. i] = i end ";
const TREE = "local t = {} for i = 1, 30 do t = {t, t} end ";
const forever = (body: string, before = ""): string => `${before} while true do ${body} end`;

const LUA: Readonly<Record<string, string>> = {
  "empty loop": forever(""),
  "long body": forever("a = a + 1 ".repeat(3000), "local a = 0"),
  "long condition": `local a = 1 while ${"a and ".repeat(1000)} a do end`,
  "deep scopes": `local a = 0 ${"do ".repeat(150)} ${forever("a = a + a")} ${"end ".repeat(150)}`,
  "many locals": forever(`local ${numbered(3000, (at) => `a${at}`).join(",")}`),
  calls: forever("f(1, 2)", "local function f(a, b) return a end"),
  recursion: "local function f() return 1 + f() end return f()",
  "caught recursion": forever("pcall(f)", "local function f() return 1 + f() end"),
  closures: forever("local g = f f = function() return g end", "local f"),
  varargs: `${LIST} local function f(...) ${forever("local a = {1, ...}")} end f(unpack(t))`,
  "growing varargs": "local function f(...) return f(1, 2, 3, ...) end f()",
  "caught errors": forever("pcall(error, 'x')"),
  "caught deep errors": forever(
    "pcall(f, 150)",
    "local function f(n) if n == 0 then error('x') end f(n - 1) end",
  ),
  "handled errors": forever("xpcall(error, error)"),
  "new tables": forever("t = {t}", "local t"),
  "new records": forever("t = {next = t}", "local t"),
  "new entries": forever("i = i + 1 t[-i] = i", "local t, i = {}, 0"),
  "new names": forever("i = i + 1 t['k' .. i] = i", "local t, i = {}, 0"),
  "chain of metatables": forever(
    "local a = t.x",
    "local t = {} for i = 1, 90 do t = setmetatable({}, {__index = t}) end",
  ),
  traversal: forever("for k in next, t do end", MAP),
  pairs: forever("for k, v in pairs(t) do end", LIST),
  "cleared entries": forever("next(t)", `${MAP} for k in pairs(t) do t[k] = nil end`),
  unpack: forever("unpack(t)", LIST),
  "returned tree": `${TREE} return t`,
  "returned texts": `${S} local t = {} for i = 1, 60 do t[i] = s end return t`,
  "returned errors": `${S} local t, e = {}, {err = s} for i = 1, 1000 do t[i] = e end return t`,
  "returned list":
    "local t = {} for i = 1, 400 do t[i] = 'x' end local u = {} for i = 1, 9999 do u[i] = t end return u",
  "encoded tree": `${TREE} return cjson.encode(t)`,
  "packed tree": `${TREE} ${forever("cmsgpack.pack(t)")}`,
  "encoded bytes": forever("cjson.encode(s)", "local s = string.rep('\\255\\1', 1e5)"),
  "encoded short bytes": forever("cjson.encode('\\255')"),
  "decoded objects": forever(
    "cjson.decode(s)",
    "local s = '[' .. string.rep('{\"a\":1},', 1e4) .. '1]'",
  ),
  "decoded bytes": forever(
    "cjson.decode(s)",
    "local s = '[' .. string.rep('\"\\255\",', 1e4) .. '1]'",
  ),
  "decoded nesting": "return cjson.decode(string.rep('[', 1e6))",
  "unpacked tables": forever("cmsgpack.unpack(s)", "local s = string.rep('\\144', 7000)"),
  struct: forever("struct.unpack(f, s)", `${S} local f = string.rep('d', 1000)`),
  "doubled text": forever("s = s .. s", "local s = 'a'"),
  "joined text": forever("local b = (s .. 'x'):byte(5)", S),
  "kept texts": forever("local u = s .. #t u:byte(5) t[#t + 1] = u", `${S} local t = {}`),
  "equal texts": forever("local b = s == u", TWINS),
  "ordered texts": forever("local b = s < u", TWINS),
  "long keys": forever("local b = t[u]", `${TWINS} local t = {[s] = 1}`),
  "long number": forever("tonumber(s)", "local s = string.rep('1', 1e5) .. 'x'"),
  "long operand": forever("local a = s + 1", "local s = string.rep('1', 1e5)"),
  "short numbers": forever("local a = '1.5' + 1"),
  fractions: forever("local a = 0.1 .. ''"),
  "format of digits": forever("string.format('%.99f %.99e', 1e300, 1e-300)"),
  "format of integers": forever("string.format('%5d %x', 12345, 255)"),
  quoting: forever("string.format('%q', s)", "local s = string.rep('\\0', 1e5)"),
  upper: forever("s:upper()", "local s = string.rep('aA', 5e5)"),
  "short upper": forever("('a'):upper()"),
  reverse: "return #string.rep('a', 6e7):reverse()",
  bytes: forever("s:byte(1, 7000)", S),
  rep: "return #string.rep('a', 1e9)",
  "long separator": `${S} ${LIST} return #table.concat(t, s)`,
  concat: forever("table.concat(t)", LIST),
  "insert in front": forever("table.insert(t, 1, 0)", LIST),
  "insert far in front": "table.insert({}, -1e15, 1)",
  sort: forever("table.sort({unpack(t)})", LIST),
  "plain find": forever("s:find(p, 1, true)", `${S} local p = string.rep('a', 1e4) .. 'b'`),
  backtracking: "return string.rep('a', 40):find(string.rep('a*', 20) .. 'b')",
  "failing search": forever("s:find('%d')", S),
  "long class": forever("s:find(p)", `${S} local p = '[' .. string.rep('%d', 1e4) .. ']'`),
  gsub: forever("s:gsub('.', '%0%0')", S),
  "gsub by long text": `${S} return #s:gsub('', s)`,
  sha1hex: forever("redis.sha1hex(s)", S),
};

const CALLS: Readonly<Record<string, readonly [key: string, source: string]>> = {
  INCR: ["new", forever("c('INCR', k)")],
  SADD: ["new", forever("i = i + 1 c('SADD', k, i)", "local i = 0")],
  "failing commands": ["new", forever("redis.pcall('INCR')")],
  "long items": ["new", forever("c('RPUSH', k, s)", S)],
  SETRANGE: ["new", forever("c('SETRANGE', k, 1e6, 'x') c('GETBIT', k, 9) c('DEL', k)")],
  SETBIT: ["text", forever("c('SETBIT', k, 9, 1)")],
  BITCOUNT: ["text", forever("c('BITCOUNT', k)")],
  INCRBYFLOAT: ["new", forever("c('INCRBYFLOAT', k, '0.1')")],
  HINCRBYFLOAT: ["fields", forever("redis.pcall('HINCRBYFLOAT', k, 'g', 1)")],
  "long score": [
    "new",
    forever("redis.pcall('ZADD', k, s, 'm')", "local s = string.rep('1', 1e5) .. 'x'"),
  ],
  SMEMBERS: ["set", forever("c('SMEMBERS', k)")],
  SRANDMEMBER: ["set", forever("c('SRANDMEMBER', k)")],
  repetitions: ["wide", forever("c('SRANDMEMBER', k, -60)")],
  HGETALL: ["hash", forever("c('HGETALL', k)")],
  LPUSH: ["list", forever("c('LPUSH', k, 'x')")],
  LPOS: ["list", forever("c('LPOS', k, 'x')")],
  ZRANGE: ["scores", forever("c('ZRANGE', k, 0, 0)")],
  "ZRANGE with scores": ["scores", forever("c('ZRANGE', k, 0, -1, 'WITHSCORES')")],
  "ZRANGE of long members": ["alike", forever("c('ZRANGE', k, 0, 0)")],
};

/** The first line writes, so that a script that is stored half done shows. */
export const HEAVY_SCRIPTS: readonly Heavy[] = [
  ...Object.entries(LUA).map(([name, source]) => ({
    name,
    words: ["EVAL", `redis.call('SET', KEYS[1], 'begun') ${source}`, "1", "new"],
  })),
  ...Object.entries(CALLS).map(([name, [key, source]]) => ({
    name: `calls: ${name}`,
    words: ["EVAL", `local c, k = redis.call, KEYS[1] c('EXPIRE', k, 999) ${source}`, "1", key],
  })),
];

const repeated = (word: string, count: number): string[] => numbered(count, () => word);

export const HEAVY_COMMANDS: readonly Heavy[] = Object.entries({
  "SRANDMEMBER with repetitions": ["SRANDMEMBER", "wide", "-60"],
  "HRANDFIELD with repetitions": ["HRANDFIELD", "fields", "-100000", "WITHVALUES"],
  "HMGET of one field": ["HMGET", "fields", ...repeated("f", 60)],
  "MGET of one key": ["MGET", ...repeated("text", 1000)],
  "SETRANGE far out": ["SETRANGE", "new", "500000000", "x"],
  "SETBIT far out": ["SETBIT", "new", "4000000000", "1"],
  "BITOP of one key": ["BITOP", "XOR", "new", ...repeated("text", 1000)],
  "BITOP of missing keys": ["BITOP", "XOR", "new", "text", ...repeated("none", 1000)],
  "SUNION of one key": ["SUNION", ...repeated("set", 1000)],
  "SINTERSTORE of one key": ["SINTERSTORE", "new", ...repeated("set", 1000)],
  "ZUNION of one key": ["ZUNION", "1000", ...repeated("scores", 1000)],
  "ZINTERSTORE of one key": ["ZINTERSTORE", "new", "1000", ...repeated("scores", 1000)],
  "SSCAN with a long pattern": ["SSCAN", "wide", "0", "MATCH", `*${"a".repeat(10_000)}b`],
  "SSCAN with a long class": ["SSCAN", "wide", "0", "MATCH", `*[${"b".repeat(10_000)}]`],
  "ZADD with a long score": ["ZADD", "new", `${"1".repeat(1_000_000)}x`, "member"],
  "ZCOUNT with a long bound": ["ZCOUNT", "scores", `${"1".repeat(1_000_000)}x`, "1"],
  "INCRBYFLOAT of a long number": ["INCRBYFLOAT", "digits", "1"],
  "HINCRBYFLOAT by a long number": ["HINCRBYFLOAT", "hash", "n", `0.${"1".repeat(1_000_000)}e0`],
}).map(([name, words]) => ({ name, words }));

const BIG = "local s, t = string.rep('ab', 1e6), {} ";
const filled = (item: string, count = 450): string =>
  `${BIG} for i = 1, ${count} do t[i] = ${item} end `;
/** The runtime may allocate a string only when it is read. */
const readLater = (item: string, count?: number): string =>
  `${filled(item, count)} for i = 1, #t do t[i]:find('a', 1, true) end`;
const storedAfter = (command: string): string =>
  "local c, k = redis.call, KEYS[1] c('SET', k, string.rep('a', 1e6)) " +
  readLater(`c(${command}) and c('GET', k)`, 700);

/** Within the default work limit, each of these scripts would take more memory than a node of 256 MiB has. */
export const GREEDY_SCRIPTS: Readonly<Record<string, string>> = {
  "long separator": `${filled("i")} return #table.concat(t, s)`,
  "long items": `${filled("s")} return #table.concat(t)`,
  format: `${filled("s")} return #string.format(string.rep('%s', #t), unpack(t))`,
  "gsub by a function": `${BIG} return string.rep('x', 450):gsub('x', function() return s end):byte(9)`,
  "gsub by captures": `${BIG} return s:gsub('^.*', string.rep('%0', 450)):byte(9)`,
  cmsgpack: `${filled("s")} return #cmsgpack.pack(t)`,
  cjson: `${filled("s", 160)} return #cjson.encode(t)`,
  struct: `${filled("s", 160)} return struct.pack(string.rep('c0', #t), unpack(t)):byte(9)`,
  concatenations: readLater("s .. i"),
  repetitions: readLater("string.rep('ab', 1e6)"),
  substitutions: readLater("s:gsub('^a', 'x')"),
  APPEND: storedAfter("'APPEND', k, 'x'"),
  SETRANGE: storedAfter("'SETRANGE', k, 9, 'x'"),
  SETBIT: storedAfter("'SETBIT', k, 9, 1"),
  "string as UTF-16": `${filled("s", 62)} t[1] = cjson.decode('["\\226\\130\\172","abcdefghijklmnopqrstuvwxyz"]')[2] return #table.concat(t)`,
  "growing table": "local t = {} for i = 1, 1e9 do t[-i] = i end",
  "tables that grow together": `${filled("{}", 50)} for i = 1, 1e9 do for j = 1, 50 do t[j][-i] = i end end`,
  reply: `${filled("s", 160)} return t`,
  "reply of statuses": `${filled("{ok = s}", 24)} return t`,
};

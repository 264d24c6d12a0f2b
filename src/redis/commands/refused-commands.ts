/**
 * Redis commands that hutch does not support, each with a reason that is more useful than "unknown
 * command".
 */

const ONE_KEY = "hutch changes one key at a time, wherever that lives";
const NO_WAITING = "no client waits inside of a command here; poll, or watch the bucket";
/** Matches module commands such as `JSON.SET`. */
const OF_MODULE = /^[a-z]{1,16}\.[a-z._]{1,32}$/i;
const NO_MODULES = "there are no modules; use a hash, or SET with the JSON as a string";

const REASONS: readonly (readonly [names: string, reason: string])[] = [
  ["MSETNX", `${ONE_KEY}; use SET with NX for each key`],
  ["WATCH UNWATCH", "it needs a connection; use the Redis port, or a script"],
  ["BLPOP BRPOP BLMOVE BRPOPLPUSH BLMPOP BZPOPMIN BZPOPMAX BZMPOP WAIT WAITAOF", NO_WAITING],
  [
    "SUBSCRIBE UNSUBSCRIBE PSUBSCRIBE PUNSUBSCRIBE",
    "it needs a connection of its own; use the Redis port outside MULTI, or /subscribe/CHANNEL",
  ],
  ["SPUBLISH SSUBSCRIBE SUNSUBSCRIBE", "there are no sharded channels; use PUBLISH and SUBSCRIBE"],
  [
    "XADD XREAD XREADGROUP XRANGE XREVRANGE XLEN XDEL XTRIM XGROUP XACK XCLAIM XAUTOCLAIM XPENDING XINFO",
    "there are no streams",
  ],
  [
    "HEXPIRE HPEXPIRE HEXPIREAT HPEXPIREAT HEXPIRETIME HPEXPIRETIME HTTL HPTTL HPERSIST HGETEX HSETEX",
    "the fields of a hash have no expiry of their own; use EXPIRE, or a key for each field",
  ],
  ["LMPOP ZMPOP", `${ONE_KEY}; pop from each key separately`],
  ["MOVE SWAPDB", "a bucket is the database here: its name is in the address"],
  ["FUNCTION FCALL FCALL_RO", "functions are not kept; use EVAL"],
  ["BITFIELD BITFIELD_RO", "it is not built; use SETBIT and GETBIT"],
  ["GEOADD GEOPOS GEODIST GEOHASH GEOSEARCH GEOSEARCHSTORE GEORADIUS", "places are not built"],
  ["PFADD PFCOUNT PFMERGE", "estimated counts are not built; use a set"],
  ["LCS ZINTERCARD SORT SORT_RO OBJECT DUMP RESTORE MIGRATE", "it is not built"],
  [
    "SAVE BGSAVE LASTSAVE SHUTDOWN REPLICAOF SLAVEOF DEBUG MONITOR SLOWLOG LATENCY MEMORY ACL",
    "use the command line of hutch, or /v1/admin",
  ],
];

const REASON_OF = new Map(
  REASONS.flatMap(([names, reason]) => names.split(" ").map((name) => [name, reason] as const)),
);

/** The message that a client gets for a name that no command has. */
export function refusalOf(name: string): string {
  const reason =
    REASON_OF.get(name.toUpperCase()) ?? (OF_MODULE.test(name) ? NO_MODULES : undefined);
  if (reason === undefined) return `ERR unknown command '${name.slice(0, 64)}'`;
  return `ERR Cannot run ${name.toUpperCase()}: ${reason}`;
}

/** They work outside of a script. */
const OF_SEVERAL_KEYS = new Set("RENAME RENAMENX SMOVE LMOVE RPOPLPUSH".split(" "));
const OF_ALL_KEYS = new Set("DBSIZE RANDOMKEY FLUSHDB FLUSHALL".split(" "));
const OF_CLIENTS = new Set(
  `EVAL EVALSHA EVAL_RO EVALSHA_RO SCRIPT MULTI EXEC DISCARD WATCH UNWATCH SELECT AUTH HELLO QUIT RESET PING ECHO INFO
   COMMAND CONFIG CLIENT READONLY READWRITE SUBSCRIBE UNSUBSCRIBE PSUBSCRIBE PUNSUBSCRIBE PUBLISH PUBSUB`.split(
    /\s+/,
  ),
);

/** For a name that is not in the table of commands; `undefined` where no command has it. @param name in capitals */
export function refusalInScript(name: string): string | undefined {
  const refusal = (reason: string): string => `ERR Cannot run ${name} inside a script: ${reason}`;
  if (name === "SCAN" || name === "KEYS") return scanRefusal(name);
  if (OF_SEVERAL_KEYS.has(name)) return refusal(`${ONE_KEY}; send it from the client`);
  if (OF_ALL_KEYS.has(name))
    return refusal("a script sees only the keys that it is given; send it from the client");
  if (OF_CLIENTS.has(name)) return refusal("it is no command on a key; send it from the client");
  return REASON_OF.has(name) || OF_MODULE.test(name) ? refusalOf(name) : undefined;
}

export function scanRefusal(name: string): string {
  return (
    `ERR Cannot run ${name} inside this script: a script may list keys only outside of MULTI and EVAL_RO, and ` +
    "only to delete listed keys with no other command; " +
    "run SCAN from the client, then a command or a script for each key"
  );
}

/** The families of Redis commands, on a small and a large value. A row leaves its value as large as it was. */
type Command = readonly string[];

export interface RedisRow {
  readonly name: string;
  readonly isWrite: boolean;
  readonly fill: (key: string) => readonly Command[];
  /** `count` rises with each call. */
  readonly call: (key: string, count: number) => readonly Command[];
}

/** In a command, `K` is the key, `M` a member, `N` a number that changes, and `V` the value of a string. */
interface Family {
  readonly fill: (members: readonly string[]) => Command;
  readonly reads: readonly string[];
  readonly writes: readonly string[];
}

const SIZES = { small: 20, large: 5200 } as const;

const FAMILIES: Readonly<Record<string, Family>> = {
  string: {
    fill: (members) => ["SET", "K", members.join()],
    reads: ["GET K", "STRLEN K", "GETRANGE K 5 50", "EXISTS K", "TTL K", "TYPE K"],
    writes: ["SET K V EX 900", "SETRANGE K 3 N", "EXPIRE K 900", "GETEX K EX 900"],
  },
  hash: {
    fill: (members) => ["HSET", "K", ...members.flatMap((name, at) => [name, `${at}`])],
    reads: ["HGET K M", "HMGET K M M M", "HLEN K", "HGETALL K", "HKEYS K", "HSCAN K 0 COUNT 10000"],
    writes: ["HSET K M N", "HINCRBY K M 1", "HSET K new 1, HDEL K new"],
  },
  set: {
    fill: (members) => ["SADD", "K", ...members],
    reads: ["SISMEMBER K M", "SCARD K", "SMEMBERS K", "SRANDMEMBER K", "SSCAN K 0 COUNT 10000"],
    writes: ["SADD K new, SREM K new", "SADD K N, SPOP K"],
  },
  list: {
    fill: (members) => ["RPUSH", "K", ...members],
    reads: ["LLEN K", "LINDEX K -3", "LRANGE K 0 9", "LRANGE K 0 -1", "LPOS K M"],
    writes: [
      "RPUSH K M, LPOP K",
      "LSET K 3 M",
      "RPUSH K new, LREM K -1 new",
      "LPUSH K M, LTRIM K 0 -2",
    ],
  },
  zset: {
    fill: (members) => ["ZADD", "K", ...members.flatMap((name, at) => [`${at}`, name])],
    reads: [
      ...["ZSCORE K M", "ZRANK K M", "ZCOUNT K 3 9", "ZREVRANGE K 0 9 WITHSCORES"],
      ...["ZRANGEBYSCORE K 3 9", "ZRANGE K 0 -1", "ZSCAN K 0 COUNT 10000"],
    ],
    writes: [
      ...["ZINCRBY K 1 M", "ZADD K -1 new, ZREM K new", "ZADD K -1 new, ZPOPMIN K"],
      "ZADD K -1 new, ZREMRANGEBYSCORE K -inf -1",
      "ZREMRANGEBYSCORE K -inf -1, ZADD K -1 new, ZCARD K, EXPIRE K 900",
    ],
  },
};

function rowsOf({ fill, reads, writes }: Family, kind: string, size: keyof typeof SIZES) {
  const members = Array.from({ length: SIZES[size] }, (_, at) => {
    return `${Bun.hash.crc32(`${at}`).toString(36)}@example.org`;
  });
  const value = members.join();
  const filled = (command: Command, key: string, count: number): Command =>
    command.map((word, at) => {
      if (word === "M") return members[(7919 * count + at) % members.length]!;
      return word === "K" ? key : word === "N" ? `${count}` : word === "V" ? value : word;
    });
  return [...reads, ...writes].map((text): RedisRow => {
    const commands = text.split(", ").map((command) => command.split(" "));
    return {
      name: `${commands.map(([verb]) => verb).join("+")}${text.endsWith("0 -1") ? " all" : ""} ${kind} ${size}`,
      isWrite: writes.includes(text),
      fill: (key) => [["DEL", key], filled(fill(members), key, 0)],
      call: (key, count) => commands.map((command) => filled(command, key, count)),
    };
  });
}

export const REDIS_ROWS: readonly RedisRow[] = Object.entries(FAMILIES).flatMap(([kind, family]) =>
  (["small", "large"] as const).flatMap((size) => rowsOf(family, kind, size)),
);

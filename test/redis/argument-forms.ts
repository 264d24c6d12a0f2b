/** Valid forms of every command, and their variants with a word too many, too few or unknown. */

/** The keys that the forms use. Only `s` has an expiry. */
export const FILLING = `SET s 10 EXAT 4000000000|SET t 7|HSET h f 1|RPUSH l a b|RPUSH m c|SADD e a b|SADD g b|ZADD z 1 a 1 b`;

/** Forms on keys, which also run over HTTP. */
export const KEY_FORMS = `
GET s|MGET s t|SET s v|SET s v XX GET|SET s v EX 100|SET s v KEEPTTL|SETNX s v|SETEX s 100 v|PSETEX s 100000 v|GETSET s v
GETDEL s|GETEX s|GETEX s PERSIST|GETEX t EX 100|STRLEN s|APPEND s v|GETRANGE s 0 1|SUBSTR s 0 1|SETRANGE s 0 v|INCR s
DECR s|INCRBY s 2|DECRBY s 2|INCRBYFLOAT s 2|GETBIT s 2|SETBIT s 2 1|BITCOUNT s|BITCOUNT s 0 1|BITCOUNT s 0 1 BIT
BITPOS s 1|BITPOS s 1 0 1|BITPOS s 1 0 1 BIT|BITOP AND t s s|BITOP NOT t s|MSET s 1 t 2
EXISTS s|TOUCH s|TYPE s|DEL s|UNLINK s|COPY s t|COPY s t REPLACE|RENAME s t|RENAMENX s u
EXPIRE t 100|EXPIRE t 100 NX|PEXPIRE t 100000|EXPIREAT t 4000000000|PEXPIREAT t 4000000000000|PERSIST s
TTL t|PTTL t|EXPIRETIME s|PEXPIRETIME s
HGET h f|HMGET h f|HGETALL h|HKEYS h|HVALS h|HLEN h|HEXISTS h f|HSTRLEN h f|HRANDFIELD h|HRANDFIELD h 1
HRANDFIELD h 1 WITHVALUES|HSCAN h 0|HSCAN h 0 MATCH f COUNT 5|HSET h f 2|HMSET h f 2|HSETNX h n 2|HDEL h f
HINCRBY h f 2|HINCRBYFLOAT h f 2
LLEN l|LINDEX l 0|LRANGE l 0 1|LPOS l a|LPOS l a RANK 1 COUNT 1 MAXLEN 2|LPUSH l v|RPUSH l v|LPUSHX l v|RPUSHX l v
LPOP l|RPOP l|LPOP l 2|LSET l 0 v|LINSERT l BEFORE a v|LREM l 0 a|LTRIM l 0 0
LMOVE l m LEFT RIGHT|LMOVE l l LEFT RIGHT|RPOPLPUSH l m|RPOPLPUSH l l
SMEMBERS e|SCARD e|SISMEMBER e a|SMISMEMBER e a|SRANDMEMBER e|SRANDMEMBER e 1|SSCAN e 0|SINTERCARD 2 e g
SINTERCARD 2 e g LIMIT 1|SADD e v|SREM e a|SPOP g|SPOP g 1|SINTER e g|SUNION e g|SDIFF e g|SINTERSTORE g e
SUNIONSTORE g e|SDIFFSTORE g e|SMOVE e g a|SMOVE e e a
ZADD z 2 v|ZADD z XX CH 2 a|ZADD z INCR 2 a|ZINCRBY z 2 a|ZREM z a|ZCARD z|ZSCORE z a|ZMSCORE z a|ZRANK z a|ZREVRANK z a
ZRANGE z 0 1|ZRANGE z 0 1 REV|ZRANGE z 0 1 BYSCORE LIMIT 0 1|ZRANGE z - + BYLEX|ZREVRANGE z 0 1|ZRANGEBYSCORE z 0 1
ZREVRANGEBYSCORE z 1 0|ZRANGEBYLEX z - +|ZREVRANGEBYLEX z + -|ZRANGESTORE t z 0 1|ZCOUNT z 0 1|ZLEXCOUNT z - +
ZREMRANGEBYRANK z 0 0|ZREMRANGEBYSCORE z 0 1|ZREMRANGEBYLEX z - +|ZPOPMIN z|ZPOPMAX z 1|ZRANDMEMBER z|ZRANDMEMBER z 1
ZSCAN z 0|ZUNION 1 z|ZINTER 1 z WEIGHTS 2|ZDIFF 1 z|ZUNIONSTORE t 1 z|ZINTERSTORE t 1 z AGGREGATE MIN|ZDIFFSTORE t 1 z
KEYS s|DBSIZE|SCAN 0|SCAN 0 MATCH s COUNT 5|RANDOMKEY|FLUSHDB|FLUSHDB ASYNC|FLUSHALL|FLUSHALL SYNC
EVAL return(1) 0|EVAL_RO return(1) 1 s|EVALSHA 0 0|EVALSHA_RO 0 0|SCRIPT LOAD return(1)|SCRIPT EXISTS 0|SCRIPT FLUSH
SCRIPT FLUSH SYNC|PUBLISH c v|PUBSUB NUMSUB c|PUBSUB CHANNELS c|PUBSUB NUMPAT|PING|PING v|ECHO v|TIME`;

export const CONNECTION_FORMS = `
HELLO 2|HELLO 2 SETNAME n|AUTH default token|SELECT 0|RESET|MULTI|EXEC|DISCARD|WATCH s|UNWATCH|CLIENT ID|CLIENT GETNAME
CLIENT SETNAME n|CLIENT NO-EVICT on|INFO server|COMMAND COUNT|COMMAND LIST|COMMAND INFO get|CONFIG GET databases
SUBSCRIBE|PSUBSCRIBE|UNSUBSCRIBE|PUNSUBSCRIBE`;

/** Words that no command knows, and the options of other commands. */
const SURPLUS = `bogus|1|bogus 1|1 1|NX|GET|PERSIST|EX 100|ASYNC|WITHSCORES|WITHVALUES|REV|BYSCORE|BYLEX|LIMIT 0 1
WEIGHTS 1|AGGREGATE MAX|COUNT 1|TYPE string`;

export function formsIn(text: string): string[][] {
  return text
    .trim()
    .split(/[|\n]/)
    .map((form) => form.split(" "));
}

export function variantsOf(form: readonly string[]): (readonly string[])[] {
  const longer = [...formsIn(SURPLUS), [""]].map((surplus) => [...form, ...surplus]);
  const unknown = form.slice(1).map((_, at) => form.with(at + 1, "bogus"));
  return [form, ...longer, ...unknown, ...(form.length > 1 ? [form.slice(0, -1)] : [])];
}

/** Reads the keys of `FILLING`. */
export const STATE =
  "EXISTS u|MGET s t|EXPIRETIME s|HGET h f|LRANGE l 0 -1|LLEN m|SCARD e|SCARD g|ZRANGE z 0 -1 WITHSCORES";

/** Each channel gets a reply. */
export const hasSeveralReplies = (words: readonly string[]): boolean =>
  words[0]!.endsWith("SUBSCRIBE") && words.length > 2;

/**
 * Lets real servers write the files in `dumps/`, one alone and one in cluster mode for each program:
 *
 *   micromamba create -p PREFIX -c conda-forge redis-server=8.8     # or valkey-server=9.1, and so on
 *   bun test/records/record-dumps.ts PREFIX/bin/redis-server ...
 *
 * A server gets those of the commands that it knows. `dump-rows.test.ts` says which keys each file has.
 */
import { copyFileSync } from "node:fs";
import { basename, join } from "node:path";
import { RedisServer } from "../redis/redis-server.ts";
import { freePort } from "../harness/free-port.ts";

const LATER_MS = String(Date.UTC(2100, 0, 1));
/** Longer than `hash-max-listpack-value`, so that the hash is no listpack. */
const LONG = "x".repeat(70);

function expiringHash(key: string, value: string): string[] {
  return [`HSET ${key} a 1 b ${value}`, `HPEXPIREAT ${key} ${LATER_MS} FIELDS 1 a`];
}

const COMMANDS: readonly string[] = [
  "SET text hello",
  "SET until x",
  `PEXPIREAT until ${LATER_MS}`,
  "SET forever x",
  "PEXPIREAT forever 9000000000000000000",
  `SET long ${"lorem".repeat(20_000)}`,
  "RPUSH list 1 two",
  "SADD set a",
  "ZADD scores 1.5 x",
  ...expiringHash("expiring", "2"),
  ...expiringHash("expiring-table", LONG),
  ...expiringHash("persisted", "2"),
  "HPERSIST persisted FIELDS 1 a",
  ...expiringHash("persisted-table", LONG),
  "HPERSIST persisted-table FIELDS 1 a",
  "XADD stream 1-1 a 1",
  "XADD stream 2-1 a 2",
  "XGROUP CREATE stream group 0",
  "XREADGROUP GROUP group consumer STREAMS stream >",
  "XNACK stream group FAIL IDS 1 1-1",
  "VADD vectors VALUES 2 0.5 1 first",
  "VADD vectors VALUES 2 1 0.5 second",
  `ARSET array 0 short 1 3.5 ${LONG}`,
  "ARINSERT array inserted",
  // An item of 16,383 bytes in a listpack.
  "CONFIG SET hash-max-ziplist-value 20000",
  `HSET edge a ${"e".repeat(16_378)} b 2`,
];
/** Older servers take it for an entry with a bad id. */
const IDEMPOTENT_ADD = "XADD stream IDMP producer id * a 3";

async function record(program: string, isCluster: boolean): Promise<void> {
  const ports = [
    "--bind",
    "127.0.0.1",
    "--port",
    `${freePort()}`,
    "--cluster-port",
    `${freePort()}`,
  ];
  const options = isCluster ? ["--cluster-enabled", "yes", ...ports] : [];
  const server = (await RedisServer.start(program, options))!;
  const ask = async (command: string, allowed = /^-ERR unknown command/): Promise<string> => {
    const reply = (await server.ask(command.split(" "))) as string;
    if (reply.startsWith("-") && !allowed.test(reply)) throw new Error(`${command}: ${reply}`);
    return reply;
  };
  try {
    if (isCluster) await ask("CLUSTER ADDSLOTSRANGE 0 16383");
    if (isCluster) while (!(await ask("CLUSTER INFO")).includes("state:ok")) await Bun.sleep(100);
    for (const command of COMMANDS) await ask(command);
    await ask(IDEMPOTENT_ADD, /^-ERR Invalid stream ID/);
    await ask("SAVE");
    const name = basename(program).replace("-server", "");
    const version = new RegExp(`${name}_version:(\\d+\\.\\d+)`).exec(await ask("INFO server"))![1];
    const file = `${name}-${version}${isCluster ? "-cluster" : ""}.rdb`;
    copyFileSync(join(server.folder, "dump.rdb"), join(import.meta.dir, "dumps", file));
  } finally {
    await server.stop();
  }
}

for (const program of process.argv.slice(2)) {
  await record(program, false);
  // Redis 6 has no option for the port of its cluster bus, and writes nothing about slots.
  if (!Bun.spawnSync([program, "--version"]).stdout.includes("v=6.")) await record(program, true);
}

/** One client on a socket, on a store that keeps nothing and notes what is written. */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { byteText } from "../../src/redis/byte-text.ts";
import { commandNamed } from "../../src/redis/commands/command-table.ts";
import { OpenRuns } from "../../src/redis/connection/open-runs.ts";
import { RespConnection } from "../../src/redis/connection/resp-connection.ts";
import { Prng } from "../../src/base/prng.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";
import { CURSORS_MAX, NumberedCursors } from "../../src/redis/scan-cursors.ts";
import { Scripts } from "../../src/redis/scripts.ts";
import { SERVER_COMMANDS } from "../../src/redis/connection/server-commands.ts";
import { TurnEnd } from "../../src/redis/connection/turn-end.ts";
import { Channels } from "../../src/redis/pubsub/channels.ts";

const VALUE = new Uint8Array(1024 * 1024).fill(0x61);

class TestClient {
  said = "";
  written = [];
  order = [];
  reads = 0;
  isFull = false;
  isEnded = false;

  constructor(options = {}) {
    const sibling = { value: VALUE, contentType: "", expiresAtMs: 0, isDeleted: false };
    const keys = (this.store = {
      effectiveN: () => 1,
      read: () => {
        this.reads++;
        this.order.push("read");
        return { siblings: [sibling] };
      },
      write: async (bucket, key) => {
        await Promise.resolve();
        this.written.push(`${bucket}/${byteText(key)}`);
        this.order.push("written");
      },
    });
    const lateWrites = { recentStall: () => 0 };
    const store = {
      keys,
      lateWrites,
      buckets: { properties: () => ({ valueBytesMax: VALUE.length }) },
    };
    const clock = {
      wallMs: () => 0,
      monoMs: () => 0,
      sleep: () => Promise.resolve(),
      after: () => ({ cancel() {} }),
    };
    const random = { u32: () => 1 };
    const node = {
      world: {
        store,
        clock,
        random,
        cursors: new NumberedCursors({ clock, random } as never),
        scripts: new Scripts(),
        channels: new Channels(),
        timeoutMs: 1000,
        keyBytesMax: 256,
      },
      openRuns: new OpenRuns(),
      turnEnd: new TurnEnd(clock),
      buckets: ["app", "other"],
      commandBytesMax: 2 * VALUE.length,
      wantsToken: false,
      gateOf: () => ({
        isOpen: true,
        mayBegin: () => true,
        begin: () => () => undefined,
        logIn: () => void (this.isKnown = true),
        logOut: () => void (this.isKnown = false),
        admit: () => {
          if (node.wantsToken && !this.isKnown) throw new HutchError("unauthenticated", "no token");
        },
        callerOf: () => ({ requirePrefix() {}, requireBucket() {} }),
        requireBucket() {},
        hold() {},
        received() {},
        observe: () => ({ fail() {}, end() {} }),
      }),
      ...options,
    };
    this.connection = new RespConnection(node, this);
  }

  write(bytes, length) {
    this.said += byteText(bytes, 0, length);
  }
  end() {
    this.isEnded = true;
  }
  pause() {}
  resume() {}

  /** What it hears once nothing is under way any more. */
  async ask(text) {
    this.connection.receive(utf8(text));
    await Bun.sleep(0);
    const heard = this.said;
    this.said = "";
    return heard;
  }
}

test("a transaction with a command that can never run changes nothing", async () => {
  for (const mistake of ["NOSUCH x", "GET", "DEL", "BLPOP a 0", "MSETNX a 1"]) {
    const client = new TestClient();
    const heard = await client.ask(`MULTI\r\nSET a 1\r\n${mistake}\r\nEXEC\r\n`);
    expect(heard).toMatch(/^\+OK\r\n\+QUEUED\r\n-ERR .*\r\n-EXECABORT .*\r\n$/);
    expect(client.written).toEqual([]);
    expect(await client.ask("MULTI\r\nSET a 1\r\nEXEC\r\n")).toEndWith("*1\r\n+OK\r\n");
  }
});

test("a word too few in commands of pairs is counted like any other, also in a transaction", async () => {
  const client = new TestClient();
  for (const mistake of ["MSET a 1 b", "mset a 1 b 2 c", "HSET h a 1 b", "HMSET h a 1 b"]) {
    const name = mistake.split(" ")[0].toLowerCase();
    const refusal = `-ERR wrong number of arguments for '${name}' command\r\n`;
    expect(await client.ask(`${mistake}\r\n`)).toBe(refusal);
    const heard = await client.ask(`MULTI\r\n${mistake}\r\nEXEC\r\n`);
    expect(heard).toStartWith(`+OK\r\n${refusal}-EXECABORT `);
  }
});

test("SELECT in a transaction is for those behind it", async () => {
  const client = new TestClient();
  await client.ask("MULTI\r\nSET a 1\r\nSELECT 1\r\nSET b 1\r\nEXEC\r\n");
  expect(client.written).toEqual(["app/a", "other/b"]);
});

test("a client that comes back to a database sees there what was asked before", async () => {
  const client = new TestClient();
  await client.ask("SET a 1\r\nSELECT 1\r\nSELECT 0\r\nMGET a b\r\n");
  expect(client.order).toEqual(["written", "read", "read"]);
});

test("typed words may stand in quotes", async () => {
  const client = new TestClient();
  expect(await client.ask(`ECHO "a \\"b\\" \\x41\\n"\r\n`)).toBe('$8\r\na "b" A\n\r\n');
  expect(await client.ask(`ECHO 'it\\'s "so"'\r\n`)).toBe('$9\r\nit\'s "so"\r\n');
  expect(await client.ask(`\r\nECHO ""\r\n`)).toBe("$0\r\n\r\n");
});

test("what is no command ends the connection, and nothing behind it runs", async () => {
  const requests = [
    "POST / HTTP/1.1\r\n\r\n",
    "OPTIONS / HTTP/1.1\r\nHost: a\r\n",
    'ECHO "a\r\n',
    "*2\r\n$3\r\nGET\r\n$-1\r\n",
    "*1\r\n:3\r\n",
  ];
  for (const request of requests) {
    const client = new TestClient();
    expect(await client.ask(`${request}SET a 1\r\n`)).toContain("-ERR Protocol error: ");
    expect([client.isEnded, client.written]).toEqual([true, []]);
  }
});

test("a long command in small pieces is read once", async () => {
  const client = new TestClient();
  const count = 200_000;
  const words = `*${count}\r\n$4\r\nECHO\r\n${"$1\r\na\r\n".repeat(count - 1)}`;
  for (let at = 0; at < words.length; at += 1000)
    client.connection.receive(utf8(words.slice(at, at + 1000)));
  expect(await client.ask("")).toStartWith("-ERR wrong number of arguments");
});

test("commands wait for a client that does not take its answers", async () => {
  const client = new TestClient();
  client.write = (_, length) => {
    client.said += `${length} `;
    client.isFull = true;
  };
  await client.ask("GET a\r\n".repeat(400));
  expect(client.reads).toBeLessThan(20);
  let answers = "";
  for (let i = 0; i < 400; i++) {
    client.isFull = false;
    client.connection.drained();
    answers += await client.ask("");
  }
  expect(client.reads).toBe(400);
  const lengths = answers.trim().split(" ").map(Number);
  expect(Math.max(...lengths)).toBeLessThan(3 * VALUE.length);
});

test("so many commands of a client are under way at once, and fewer where they are long", async () => {
  const client = new TestClient();
  const writing = Promise.withResolvers();
  const begun = [];
  client.store.write = (_, key) => (begun.push(byteText(key)), writing.promise);
  const ask = (length) => {
    const sets = Array.from({ length: 3000 }, (_, i) => `SET key${i} ${"x".repeat(length)}\r\n`);
    return client.ask(`PING\r\n${sets.join("")}`);
  };
  await ask(1);
  expect(begun.length).toBe(1024);
  writing.resolve();
  while (begun.length < 3000) await Bun.sleep(0);
  const later = Promise.withResolvers();
  client.store.write = (_, key) => (begun.push(byteText(key)), later.promise);
  await ask(10_000);
  expect(begun.length - 3000).toBe(Math.ceil(1024 / 3));
  later.resolve();
});

test("others have a turn while a long pipeline is answered", async () => {
  const turns = [];
  const sleep = () => new Promise((resolve) => turns.push(resolve));
  const client = new TestClient({ turnEnd: new TurnEnd({ sleep }) });
  await client.ask("GET a\r\n".repeat(100));
  const reads = [client.reads];
  for (let next = turns.shift(); next !== undefined; next = turns.shift()) {
    next();
    await client.ask("");
    reads.push(client.reads);
  }
  const most = Math.max(...reads.slice(1).map((count, i) => count - reads[i]));
  expect([reads.at(-1), most]).toEqual([100, 16]);
});

test("a transaction whose replies have no more room says which commands have run", async () => {
  const client = new TestClient();
  const gets = Array.from({ length: 700 }, (_, at) => `GET a${at}\r\n`).join("");
  const replies = await client.ask(`MULTI\r\n${gets}PUBLISH last x\r\nEXEC\r\n`);
  expect(replies.includes("-ERR The command has run, but its reply is dropped")).toBe(true);
  expect(replies.slice(-100)).toEndWith("an earlier part of the transaction failed\r\n");
});

test("an answer that would never end is refused", async () => {
  const client = new TestClient();
  const refusal = "-ERR Cannot reply with more than 67108864 bytes; request less at once\r\n";
  expect(await client.ask(`MGET${" a".repeat(1000)}\r\n`)).toBe(refusal);
  const tooMuch = "nothing of it is stored; do less at once, or raise redis-work-max\r\n";
  const script =
    "local a, t = redis.call('GET', KEYS[1]), {} for i = 1, 1000 do t[i] = a end return t";
  expect(await client.ask(`EVAL_RO "${script}" 1 a\r\n`)).toEndWith(tooMuch);
  expect(await client.ask(`HELLO 2\r\nMULTI\r\n${"GET a\r\n".repeat(100)}EXEC\r\n`)).toEndWith(
    tooMuch,
  );
});

test("a command that is not here is refused with the reason", async () => {
  for (const name of ["JSON.SET", "ft.search", "ZINTERCARD", "XADD", "BLPOP"])
    expect(await new TestClient().ask(`${name} a\r\n`)).toStartWith(
      `-ERR Cannot run ${name.toUpperCase()}: `,
    );
});

test("a script that is nested too deeply is a mistake", async () => {
  const script = `return ${"(".repeat(20_000)}1${")".repeat(20_000)}`;
  expect(await new TestClient().ask(`EVAL "${script}" 0\r\n`)).toContain("nested too deeply");
});

test("a client that has not shown a token sends short commands only", async () => {
  const long = `ECHO ${"a".repeat(20_000)}`;
  const typed = (words) => `*2\r\n$4\r\nECHO\r\n$${words.length}\r\n${words}\r\n`;
  const stranger = new TestClient({ wantsToken: true });
  expect(await stranger.ask(typed(long))).toContain("invalid bulk length");
  const client = new TestClient({ wantsToken: true });
  expect(await client.ask(`AUTH token\r\n${typed(long)}`)).toStartWith("+OK\r\n$20005\r\n");
  expect(await client.ask("RESET\r\nGET a\r\n")).toEndWith("-NOAUTH Authentication required.\r\n");
});

test("each answer is in the version that was spoken when its command came", async () => {
  const client = new TestClient();
  const heard = await client.ask("CLIENT GETNAME\r\nHELLO 3\r\nCLIENT GETNAME\r\nRESET\r\n");
  expect(heard).toStartWith("$-1\r\n%7\r\n");
  expect(heard).toEndWith("_\r\n+RESET\r\n");
});

test("each command of a pipeline has its own name, however like the last one it is", async () => {
  const client = new TestClient();
  client.store.read = () => ({ siblings: [] });
  const commands = ["GET a", "GET a", "SET b 1", "get a", "gEt a", "GE a", "GETX a", "TTL a"];
  const framed = commands
    .map((command) => command.split(" "))
    .map((words) => `*${words.length}\r\n${words.map((w) => `$${w.length}\r\n${w}\r\n`).join("")}`);
  const replies = (await client.ask(framed.join(""))).split("\r\n").map((line) => line.slice(0, 4));
  expect(replies).toEqual(["$-1", "$-1", "+OK", "$-1", "$-1", "-ERR", "-ERR", ":-2", ""]);
});

test("no command of the connection has a name in the table, which is asked first", () => {
  const own =
    "HELLO AUTH CLIENT SELECT QUIT RESET MULTI EXEC DISCARD WATCH UNWATCH FLUSHALL POST HOST:";
  const channels = "SUBSCRIBE PSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE PING";
  const names = [...`${own} ${channels}`.split(" "), ...Object.keys(SERVER_COMMANDS)];
  expect(names.filter((name) => commandNamed(name) !== undefined)).toEqual([]);
});

test("a read waits for the write before it, and needs no wait once that has ended", async () => {
  const client = new TestClient();
  await client.ask("SET a 1\r\nMGET a b\r\nSET a 2\r\nMGET a b\r\n");
  expect(client.order).toEqual(["written", "read", "read", "written", "read", "read"]);
  await client.ask("SET a 3\r\n");
  client.order = [];
  await client.ask("SET c 1\r\nGET a\r\n");
  expect(client.order).toEqual(["read", "written"]);
});

test("each connection has an id of its own, which HELLO reports too", async () => {
  const [one, other] = [new TestClient(), new TestClient()];
  const id = await one.ask("CLIENT ID\r\n");
  expect(await other.ask("CLIENT ID\r\n")).not.toBe(id);
  expect(await one.ask("HELLO 2\r\n")).toContain(`id\r\n${id}`);
});

test("a paused scan outlasts any number of pages of scans that go on, and a call may be repeated", () => {
  const cursors = new NumberedCursors({ clock: new StillClock(), random: new Prng("cursors") });
  const paused = cursors.cursorOf(utf8("k"));
  for (let page = 0; page < 3 * CURSORS_MAX; page++)
    cursors.keyOf(cursors.cursorOf(utf8(`${page}`)));
  expect([cursors.keyOf(paused), cursors.keyOf(paused)]).toEqual([utf8("k"), utf8("k")]);
  const abandoned = cursors.cursorOf(utf8("k"));
  for (let scan = 0; scan < CURSORS_MAX; scan++) cursors.cursorOf(utf8("k"));
  expect(cursors.keyOf(abandoned)).toBeUndefined();
});

/** The cursors of `SCAN` and the names that it reads ahead, on a store that is a sorted list. */
import { expect, test } from "bun:test";
import { Prng } from "../../src/base/prng.ts";
import type { ListRequest } from "../../src/quorum/operation.ts";
import { byteText, bytesOfText } from "../../src/redis/byte-text.ts";
import { KeyCursors } from "../../src/redis/key-cursors.ts";
import { manyKeysCommand } from "../../src/redis/many-keys.ts";
import { AHEAD_MS_MAX } from "../../src/redis/names-ahead.ts";
import { NumberedCursors } from "../../src/redis/scan-cursors.ts";

const keysOf = (count: number, prefix = "key"): string[] =>
  Array.from({ length: count }, (_, at) => prefix + String(at).padStart(4, "0"));

class Server {
  readonly buckets: Record<string, string[]>;
  /** The limit of each listing. */
  readonly listings: number[] = [];
  readonly releases: (() => void)[] = [];
  nowMs = 0;
  allowedPrefix = "";
  numbers!: NumberedCursors;
  readonly clock = { monoMs: () => this.nowMs };

  constructor(keys: string[]) {
    this.buckets = { app: keys };
    this.restart("first");
  }

  restart(seed: string): void {
    const onShortage = (release: () => void) => this.releases.push(release);
    const memory = { limitBytes: 64 * 1024 * 1024, onShortage };
    this.numbers = new NumberedCursors({
      clock: this.clock,
      random: new Prng(seed),
      memory,
    } as never);
  }

  async list(bucket: string, { prefix, start, limit }: ListRequest) {
    this.listings.push(limit);
    const [first, wanted] = [byteText(start), byteText(prefix)];
    const rest = this.buckets[bucket]!.filter((key) => key >= first && key.startsWith(wanted));
    const keys = rest.slice(0, limit).map((key) => ({ key: bytesOfText(key) }));
    return { keys, cursor: rest.length > limit ? "more" : "" };
  }

  async scan(words: string, { bucket = "app", isHttp = true } = {}): Promise<[string, string[]]> {
    const cursors = isHttp ? new KeyCursors(this.numbers) : this.numbers;
    const requirePrefix = (prefix: Uint8Array): void => {
      if (!byteText(prefix).startsWith(this.allowedPrefix)) throw new Error("forbidden");
    };
    const world = { store: { listings: this }, clock: this.clock, cursors };
    const run = manyKeysCommand(["SCAN", ...words.split(" ")])!;
    return (await run({ bucket, world, caller: { requirePrefix } } as never)) as never;
  }

  /** The cursor behind the second page, which has names ahead. */
  async begin(options = ""): Promise<string> {
    const [first] = await this.scan(`0${options}`);
    return (await this.scan(first + options))[0];
  }

  async pagesFrom(start: string, options = ""): Promise<string[][]> {
    const pages: string[][] = [];
    let cursor = start;
    do {
      const reply = await this.scan(cursor + options);
      cursor = reply[0];
      expect(pages.push(reply[1])).toBeLessThan(1000);
    } while (cursor !== "0");
    return pages;
  }
}

/** A server whose first page of one key ends at a random key of that length. The key "\xff" follows. */
async function pausedAt(length: number) {
  const key = `\0${byteText(new Prng(length).bytes(length - 1))}`;
  const server = new Server([key, `${key}\0`, "\xff"]);
  server.restart(`${length}`);
  const [cursor] = await server.scan("0 COUNT 1");
  return { server, cursor, key, rest: ["0", [`${key}\0`, "\xff"]] as [string, string[]] };
}

const SHORT_LENGTHS = [1, 2, 3, 4, 5, 6];
const LENGTHS = Array.from({ length: 110 }, (_, at) => at + 7);
const ROUNDINGS: readonly ((cursor: string) => string)[] = [
  (cursor) => JSON.stringify(Number(cursor)),
  (cursor) => String(BigInt(Number(cursor))),
  (cursor) => Number(cursor).toPrecision(17).replace("e+", "E"),
  (cursor) => cursor.slice(0, 17).padEnd(cursor.length, "0"),
];

test("a rounded cursor resumes behind a key of up to 116 bytes, and is refused after a restart", async () => {
  for (const length of LENGTHS) {
    const { server, cursor, rest } = await pausedAt(length);
    for (const round of ROUNDINGS) expect(await server.scan(round(cursor))).toEqual(rest);
    server.restart("second");
    await server.scan("0 COUNT 2");
    for (const round of ROUNDINGS)
      await expect(server.scan(round(cursor))).rejects.toThrow("it has lost digits");
  }
});

test("a cursor that overflows a double, or keeps only 14 digits, is refused with its cause", async () => {
  const long = await pausedAt(120);
  for (const print of [JSON.stringify, String])
    await expect(long.server.scan(print(Number(long.cursor)))).rejects.toThrow("too long");
  const { server, cursor } = await pausedAt(20);
  await expect(server.scan(Number(cursor).toPrecision(14))).rejects.toThrow("invalid cursor");
});

test("an exact cursor is an integer that survives a restart", async () => {
  for (const length of [...LENGTHS, 1023]) {
    const { server, cursor, rest } = await pausedAt(length);
    expect(cursor).toMatch(/^[1-9]\d*$/);
    // The same number now stands for another position.
    server.restart(`${length}`);
    expect((await server.scan("0 COUNT 2"))[0].slice(0, 15)).toBe(cursor.slice(0, 15));
    expect(await server.scan(cursor)).toEqual(rest);
  }
});

test("behind a key of up to six bytes, the cursor is that key, which no rounding changes", async () => {
  for (const length of SHORT_LENGTHS) {
    const { server, cursor, key, rest } = await pausedAt(length);
    expect(cursor).toBe(String(BigInt(`0x1${bytesOfText(key).toHex()}`)));
    server.restart("second");
    expect(await server.scan(JSON.stringify(Number(cursor)))).toEqual(rest);
  }
});

test("a scan with short cursors reads no names ahead, and one of mixed keys is whole", async () => {
  const server = new Server(keysOf(95, "k:"));
  expect((await server.pagesFrom("0")).flat()).toEqual(keysOf(95, "k:"));
  expect(new Set(server.listings)).toEqual(new Set([10]));
  server.buckets.app = keysOf(95, "k:").map((key, at) => (at % 3 === 0 ? key : `${key}-long`));
  expect((await server.pagesFrom("0")).flat()).toEqual(server.buckets.app);
});

test("a long key alone is no cursor", async () => {
  for (const length of [...LENGTHS, 1023]) {
    const { server, key } = await pausedAt(length);
    const cursor = String(BigInt(`0x1${bytesOfText(key).toHex()}`));
    await expect(server.scan(cursor)).rejects.toThrow("invalid cursor");
  }
});

test("a lone node's Redis port refuses a cursor from before its restart", async () => {
  const server = new Server(keysOf(30));
  const [cursor] = await server.scan("0", { isHttp: false });
  expect((await server.scan(cursor))[1][0]).toBe("key0010");
  server.restart("second");
  await server.scan("0 COUNT 20", { isHttp: false });
  await expect(server.scan(cursor, { isHttp: false })).rejects.toThrow("invalid cursor");
});

test.each([
  ["", 10, [10, 1000, 1000, 1000]],
  [" COUNT 7", 7, [7, 994, 994, 994]],
  [" TYPE string", 10, [10, 1000, 1000, 1000]],
  [" COUNT 5000", 1000, [1000, 1000, 1000]],
])("SCAN%s has whole pages of %d keys from few listings", async (options, size, listings) => {
  const server = new Server(keysOf(2500));
  const pages = await server.pagesFrom("0", options);
  expect([pages.flat(), server.listings]).toEqual([keysOf(2500), listings]);
  expect(pages.slice(0, -1).filter(({ length }) => length !== size)).toEqual([]);
});

test("a scan does not get the older names of another one", async () => {
  const server = new Server(keysOf(50));
  const first = await server.begin();
  server.buckets.app = [...keysOf(50), "late"];
  const second = await server.begin();
  expect((await server.pagesFrom(first)).flat()).toEqual(keysOf(50).slice(20));
  expect((await server.pagesFrom(second)).flat()).toEqual([...keysOf(50).slice(20), "late"]);
});

test("a call that is repeated gets the same page", async () => {
  const server = new Server(keysOf(50));
  const cursor = await server.begin();
  for (const _ of [1, 2]) expect((await server.scan(cursor))[1]).toEqual(keysOf(30).slice(20));
});

test("names are not given to another bucket, prefix or type, nor to a token that may not read them", async () => {
  const server = new Server([...keysOf(50), "mine"]);
  server.buckets.other = ["z"];
  expect(await server.scan(await server.begin(), { bucket: "other" })).toEqual(["0", ["z"]]);
  expect((await server.scan(`${await server.begin()} TYPE string`))[1]).toHaveLength(10);
  const cursor = await server.begin();
  server.allowedPrefix = "m";
  await expect(server.scan(cursor)).rejects.toThrow("forbidden");
  expect(await server.scan(`${cursor} MATCH m*`)).toEqual(["0", ["mine"]]);
});

test("names are listed again when they are old, and after a shortage of memory", async () => {
  const server = new Server(keysOf(50));
  const [young, old] = [await server.begin(), await server.begin()];
  server.buckets.app = keysOf(21);
  server.nowMs = AHEAD_MS_MAX;
  expect((await server.scan(young))[1]).toHaveLength(10);
  server.nowMs++;
  expect(await server.scan(old)).toEqual(["0", ["key0020"]]);
  server.buckets.app = keysOf(50);
  const dropped = await server.begin();
  server.buckets.app = keysOf(21);
  for (const release of server.releases) release();
  expect(await server.scan(dropped)).toEqual(["0", ["key0020"]]);
});

test("without room, a scan lists page by page until abandoned names are old", async () => {
  const server = new Server(keysOf(1100));
  for (let scan = 0; scan < 3; scan++) await server.begin();
  expect(server.listings.splice(0)).toEqual([10, 1000, 10, 1000, 10, 1000]);
  expect((await server.pagesFrom("0")).flat()).toEqual(keysOf(1100));
  expect(new Set(server.listings.splice(0))).toEqual(new Set([10]));
  server.nowMs += AHEAD_MS_MAX + 1;
  await server.begin();
  expect(server.listings).toEqual([10, 1000]);
});

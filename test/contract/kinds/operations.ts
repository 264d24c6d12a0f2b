/** The operations that every cell runs. Each returns nothing, or names how the result differs. */
import { expect } from "bun:test";
import type { Cell } from "./cell.ts";
import { onKey, rest } from "./http-interfaces.ts";
import type { Interface } from "./interface.ts";

export interface Operation {
  /** The method that an interface needs for it. */
  readonly needs: keyof Interface;
  readonly run: (cell: Cell) => Promise<string | void>;
}

export const operation = (needs: keyof Interface, run: Operation["run"]): Operation => ({
  needs,
  run,
});

const TTL_SECONDS = 2;
const ID = "1234567890123456789";
const textOf = (value: unknown) =>
  typeof value === "string" ? value : `${Buffer.from(value as Uint8Array)}`;
const etagOf = async ({ at, key }: Cell) => (await onKey(at, "GET", key)).headers.get("ETag")!;

const setNumber = (literal: string) =>
  operation("patch", async (cell) => {
    await cell.via.patch(cell.at, cell.key, `{"set":{"n":${literal}}}`);
    await cell.expectValue(`{"n":${literal}}`);
  });

export const OPERATIONS = {
  write: operation("write", async (cell) => {
    await cell.via.write(cell.at, cell.key, "new");
    await cell.expectValue("new");
  }),
  read: operation("read", async (cell) => {
    await cell.given("grün");
    expect(textOf(await cell.via.read(cell.at, cell.key))).toBe("grün");
    expect(await cell.via.read(cell.at, cell.other)).toBeUndefined();
  }),
  delete: operation("delete", async (cell) => {
    await cell.given("old");
    await cell.via.delete(cell.at, cell.key);
    await cell.expectValue(undefined);
  }),
  "create if absent": operation("create", async (cell) => {
    await cell.via.create(cell.at, cell.key, "first");
    const second = cell.via.create(cell.at, cell.key, "second");
    expect(await second.catch(({ code }) => code)).toBe("precondition-failed");
    await cell.expectValue("first");
  }),
  "compare-and-swap": operation("swap", async (cell) => {
    await cell.given("old");
    const etag = await etagOf(cell);
    await cell.via.swap(cell.at, cell.key, "first", etag);
    const second = cell.via.swap(cell.at, cell.key, "second", etag);
    expect(await second.catch(({ code }) => code)).toBe("precondition-failed");
    await cell.expectValue("first");
  }),
  "failed condition": operation("refusedCreate", async (cell) => {
    const before = await cell.given("old", { "X-TTL": "1h" });
    const { isExact, expiresAt } = await cell.via.refusedCreate(cell.at, cell.key);
    expect(expiresAt).toBe(before.expiresAt);
    return isExact ? "is exact" : undefined;
  }),
  "byte range": operation("readRange", async (cell) => {
    await cell.given("abcd");
    expect(textOf(await cell.via.readRange(cell.at, cell.key))).toBe("bc");
  }),
  TTL: operation("writeWithTtl", async (cell) => {
    await cell.via.writeWithTtl(cell.at, cell.key, "brief", TTL_SECONDS);
    await cell.expectValue("brief");
    // The clocks of the nodes differ a little.
    cell.at.site.world.run(TTL_SECONDS * 1000 + 500);
    await cell.expectValue(undefined);
  }),
  "write metadata": operation("writeWithOwner", async (cell) => {
    await cell.via.writeWithOwner(cell.at, cell.key, "mine", "ann");
    const readOwner = cell.via.readOwner ?? rest.readOwner;
    expect(await readOwner(cell.at, cell.key)).toBe("ann");
  }),
  "read metadata": operation("readOwner", async (cell) => {
    await cell.given("mine", { "X-Meta-Owner": "ann" });
    expect(await cell.via.readOwner(cell.at, cell.key)).toBe("ann");
  }),
  PATCH: operation("patch", async (cell) => {
    await cell.via.patch(cell.at, cell.key, `{"increment":{"n":2}}`);
    await cell.via.patch(cell.at, cell.key, `{"increment":{"n":3},"set":{"s":"x"}}`);
    await cell.expectValue(`{"n":5,"s":"x"}`);
  }),
  "PATCH adds to a set": operation("patch", async (cell) => {
    await cell.via.patch(cell.at, cell.key, `{"add":["z","a"]}`);
    if ((await cell.stored()).value === `["z","a"]`) return "insertion order";
    return cell.expectValue(`["a","z"]`);
  }),
  "PATCH after PUT": operation("patch", async (cell) => {
    const headers = { "Content-Type": "application/ld+json", "X-Meta-Owner": "ann", "X-TTL": "1h" };
    const json = (n: string) => `{"id":${ID},"price":1.10,"deep":[1e400],"n":${n}}`;
    const before = await cell.given(json("1.0"), headers);
    await cell.via.patch(cell.at, cell.key, `{"increment":{"n":1}}`);
    expect(await cell.stored()).toEqual({ ...before, value: json("2") });
    const rounding = cell.via.patch(cell.at, cell.key, `{"increment":{"id":1}}`);
    expect(await rounding.catch(({ code }) => code)).toBe("wrong-type");
  }),
  "PATCH with a 64-bit integer": setNumber(ID),
  "PATCH with a long decimal": setNumber("0.1234567890123456789012"),
  retry: operation("incrementOnce", async (cell) => {
    await cell.via.incrementOnce(cell.at, cell.key, "once");
    await cell.via.incrementOnce(cell.at, cell.key, "once");
    return (await cell.stored()).value === "2" ? "applied twice" : cell.expectValue("1");
  }),
  list: operation("list", async (cell) => {
    await cell.given("1");
    await cell.given("2", {}, cell.other);
    expect(await cell.via.list(cell.at, cell.prefix)).toEqual([cell.key, cell.other]);
  }),
  "adapter clear": operation("clear", async (cell) => {
    const outside = `${cell.prefix.slice(0, -1)}-outside`;
    await cell.given("1", {}, outside);
    await cell.given("2");
    await cell.via.clear(cell.at, cell.prefix);
    await cell.expectValue(undefined);
    await cell.expectValue("1", outside);
  }),
  watch: operation("watch", async (cell) => {
    await cell.given("1");
    const changes = cell.via.watch(cell.at, cell.prefix);
    // A change may be reported more than once.
    const hear = async (key: string, isDeleted: boolean) => {
      let { value } = await changes.next();
      while (value!.key !== key || value!.isDeleted !== isDeleted)
        ({ value } = await changes.next());
    };
    await hear(cell.key, false);
    await cell.given("2", {}, cell.other);
    await hear(cell.other, false);
    await cell.arrange((origin) => rest.delete(origin, cell.key));
    await hear(cell.key, true);
    await changes.return();
  }),
  "Redis commands": operation("command", async (cell) => {
    const send = (name: string, ...words: string[]) =>
      cell.via.command(cell.at, name, cell.key, ...words);
    expect([await send("INCRBY", "5"), await send("INCR"), await send("DEL")]).toEqual([5, 6, 1]);
    expect([await send("RPUSH", "b", "a"), await send("LPOP")]).toEqual([2, "b"]);
    await cell.expectValue(`["a"]`);
  }),
  "cache a page": operation("cachePage", async (cell) => {
    expect(await cell.via.cachePage(cell.at, cell.key, "<p>")).toBe("<p>");
  }),
};

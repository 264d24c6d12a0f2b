/** Options of `hutch token create`: what is wrong is named as it was typed, before any file is made. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createToken } from "../../../src/cli/admin/token.ts";
import { parseTokenFile } from "../../../src/http/tokens/token-file.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-"));
afterAll(() => rmSync(directory, { recursive: true }));
const file = join(directory, "tokens.json");
const sound = { id: "app", role: "read", file };

test.each([
  [{ role: "reed" }, '--role "reed": want one or more of read, write, admin, metrics'],
  [{ id: "my app" }, '--id "my app"'],
  [{ rate: "fast" }, '--rate "fast": want a whole number from 1 to'],
  [{ expires: "never" }, '--expires "never"'],
  [{ bucket: "Users" }, 'bucket "Users"'],
])("%p is refused by the name of the option", (slip, message) => {
  expect(() => createToken({ ...sound, ...slip })).toThrow(`Cannot use ${message}`);
  expect(existsSync(file)).toBe(false);
});

test("roles are read as people write them; a slip in the file is told by its token", () => {
  createToken({ ...sound, role: "Read, write,", out: join(directory, "app.token") });
  const text = readFileSync(file, "utf8");
  expect(parseTokenFile(text)[0]!.roles).toEqual(["read", "write"]);
  expect(() => parseTokenFile(text.replace('"write"', '"wriet"'))).toThrow(
    "token 1, roles: want read, write",
  );
});

test("what is given several times means all of it", () => {
  const several = join(directory, "several.json");
  const rolesAndPlaces = (given: object): unknown => {
    rmSync(several, { force: true });
    const out = join(directory, `${crypto.randomUUID()}.token`);
    createToken({ id: "app", file: several, out, ...given });
    const [{ roles, scopes }] = parseTokenFile(readFileSync(several, "utf8")) as any;
    return { roles, scopes };
  };
  expect(rolesAndPlaces({ role: ["read", "write"], bucket: ["a", "b"] })).toEqual({
    roles: ["read", "write"],
    scopes: [{ bucket: "a" }, { bucket: "b" }],
  });
  expect(rolesAndPlaces({ role: ["read"], bucket: ["a"], prefix: ["eu/", "us/"] })).toEqual({
    roles: ["read"],
    scopes: [
      { bucket: "a", prefix: "eu/" },
      { bucket: "a", prefix: "us/" },
    ],
  });
  expect(rolesAndPlaces({ role: ["read"], bucket: ["a", "b"], prefix: ["eu/"] })).toEqual({
    roles: ["read"],
    scopes: [
      { bucket: "a", prefix: "eu/" },
      { bucket: "b", prefix: "eu/" },
    ],
  });
  const unclear = { role: ["read"], bucket: ["a", "b"], prefix: ["eu/", "us/"] };
  expect(() => rolesAndPlaces(unclear)).toThrow("pass one --bucket, or one --prefix");
  expect(existsSync(several)).toBe(false);
});

test("a token is not written over another one", () => {
  const [tokens, out] = [join(directory, "kept.json"), join(directory, "kept.token")];
  const create = (id: string) => createToken({ id, role: "read", file: tokens, out });
  create("first");
  const before = [readFileSync(tokens, "utf8"), readFileSync(out, "utf8")];
  expect(() => create("second")).toThrow("a token that is kept nowhere else");
  expect([readFileSync(tokens, "utf8"), readFileSync(out, "utf8")]).toEqual(before);
  writeFileSync(out, "");
  create("second");
  expect(readFileSync(out, "utf8")).toStartWith("hutch_");
});

/** Files with secrets that are taken for each other: their reader says what it is, and never a word of what is in it. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import { newToken } from "../../src/cli/admin/token.ts";
import { readTokenEntries } from "../../src/cli/console/client-security.ts";
import { readKeyFile, readSecretFile } from "../../src/cli/console/key-file.ts";
import { configFrom } from "../../src/cli/console/setting-options.ts";
import { readLinkTokens } from "../../src/cli/console/link-tokens.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-"));
afterAll(() => rmSync(directory, { recursive: true }));

const { token } = newToken();
const key = Buffer.from(token).subarray(0, 32).toString("base64");

const FILES: Readonly<Record<string, string>> = {
  "the token": `${token}\n`,
  "the token, quoted": `"${token}"\n`,
  "an environment": `HUTCH_TOKEN=${token}\n`,
  "an environment, quoted": `export HUTCH_TOKEN="${token}"\n`,
  "a setting": `auth-token = ${token}\n`,
  "JSON around it": `{"id":"app","token":${token}}`,
  "JSON with it as a name": `{"tokens":[{"${token}":"read"}]}`,
  "JSON with it twice": `{"${token}":1,"${token}":2}`,
  "JSON without an end": `{"tokens":[{"id":"${token}`,
  "keys of a cluster": `${key}\n${key}x\n`,
  "a private key": `-----BEGIN PRIVATE KEY-----\n${key}\n-----END PRIVATE KEY-----\n`,
};
const READERS: Readonly<Record<string, (path: string) => unknown>> = {
  "auth-tokens": readTokenEntries,
  "cluster-key-file": readKeyFile,
  "--config": (path) => configFrom({ config: path }),
};

function refusalOf(read: () => unknown): string {
  try {
    read();
  } catch (thrown) {
    return messageOf(thrown);
  }
  return "";
}

/** Not even a part of it. */
function expectNoSecret(message: string): void {
  for (const secret of [token, key])
    for (let at = 0; at + 8 <= secret.length; at++)
      expect([secret.slice(at, at + 8), message]).not.toEqual([
        expect.any(String),
        expect.stringContaining(secret.slice(at, at + 8)),
      ]);
}

test.each(Object.keys(FILES))("%s in the place of another file", (name) => {
  for (const ending of ["", ".json"]) {
    const path = join(directory, `file${ending}`);
    writeFileSync(path, FILES[name]!, { mode: 0o600 });
    for (const [reader, read] of Object.entries(READERS)) {
      const message = refusalOf(() => read(path));
      expect([reader, message]).toEqual([
        reader,
        expect.stringContaining(reader === "cluster-key-file" ? "key" : path),
      ]);
      expectNoSecret(message);
    }
  }
});

test("a secret in the place of its file", () => {
  const readers = [readSecretFile, readKeyFile, readTokenEntries, readLinkTokens];
  for (const secret of [token, key])
    for (const read of readers) {
      const message = refusalOf(() => read(secret));
      expect(message).toContain("want the name of a file");
      expectNoSecret(message);
    }
});

test("the message says what the file is", () => {
  const path = join(directory, "ops.token");
  writeFileSync(path, `${token}\n`, { mode: 0o600 });
  expect(refusalOf(() => readTokenEntries(path))).toContain("a token itself");
  expect(refusalOf(() => configFrom({ config: path }))).toContain("a token itself");
});

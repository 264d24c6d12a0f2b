/**
 * `hutch token`: creates, lists and revokes the tokens of a file that nodes read (`auth-tokens`).
 * The token itself is shown once and never stored.
 */
import { createHash } from "node:crypto";
import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { base64url } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { BunRandom } from "../../bun/random.ts";
import { parseDurationMs, parseList, parseWord } from "../../base/text/spellings.ts";
import {
  RATE_MAX,
  TOKEN_ID,
  TOKEN_ROLES,
  type TokenEntry,
  parseTokenFile,
  showTokenFile,
} from "../../http/tokens/token-file.ts";
import { readTokenEntries } from "../console/client-security.ts";
import { checkBucket } from "../console/connect.ts";
import { ownerToKeep } from "../console/file-owner.ts";
import { writeSecretFile } from "../console/key-file.ts";
import { configFrom } from "../console/setting-options.ts";
import { printAnswer } from "../console/screen.ts";
import { type Cell, type Column, tableLines } from "../console/table.ts";
import { note, print } from "../console/terminal.ts";
import { type Options, optionValue, wholeNumber } from "../console/option-values.ts";

const TOKEN_BYTES = 32;
/** The prefix lets secret scanners recognise a token. */
const TOKEN_PREFIX = "hutch_";

export function newToken(): { readonly token: string; readonly sha256: string } {
  const token = TOKEN_PREFIX + base64url(new BunRandom().bytes(TOKEN_BYTES));
  return { token, sha256: digestOfToken(token) };
}

export function digestOfToken(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

export function createToken(options: Options): void {
  const path = fileFrom(options);
  refuseOneFileForBoth(path, options);
  refuseLoss(options);
  const { token, sha256 } = newToken();
  const entries = existsSync(path) ? readTokenEntries(path) : [];
  const entry = entryFrom(options, sha256);
  const text = showTokenFile([...entries, entry]);
  // Validates the file as a node would, before anything is written.
  parseTokenFile(text);
  writeSecretFile(path, text, ownerToKeep(path));
  hand(options, entry.id, token);
  note(
    `hutch: ${path} has the digest of token "${entry.id}"; the token itself is kept nowhere else`,
  );
  note("hutch: a running node reads the file again on SIGHUP");
}

/** The token would replace the digests of all others. @throws HutchError `bad-config` */
function refuseOneFileForBoth(path: string, { out }: Options): void {
  if (typeof out !== "string" || placeOf(out) !== placeOf(path)) return;
  throw new HutchError(
    "bad-config",
    `Cannot use --out "${out}": it is the file of tokens; choose another file for the token itself`,
  );
}

/** The token's output is its only copy. @throws HutchError `bad-config` */
function refuseLoss({ out }: Options): void {
  if (typeof out !== "string" || (statSync(out, { throwIfNoEntry: false })?.size ?? 0) === 0)
    return;
  throw new HutchError(
    "bad-config",
    `Cannot use --out "${out}": the file is not empty, and what is in it may be a token that ` +
      "is kept nowhere else; delete the file if you have revoked its token, or choose another name",
  );
}

/** Returns the same string for all spellings of a path, and for links to it. */
function placeOf(path: string): string {
  const full = resolve(path);
  if (existsSync(full)) return realpathSync(full);
  const parent = dirname(full);
  return existsSync(parent) ? join(realpathSync(parent), basename(full)) : full;
}

function hand({ out, json }: Options, id: string, token: string): void {
  if (typeof out === "string") return writeSecretFile(out, `${token}\n`);
  print(json === true ? JSON.stringify({ id, token }) : token);
}

const COLUMNS: readonly Column<TokenEntry>[] = [
  { title: "id", cell: ({ id }) => id },
  { title: "roles", cell: ({ roles }) => roles.join(",") },
  { title: "places", cell: placesOf },
  { title: "expires", cell: expiryOf },
  { title: "requests/s", cell: ({ requestsPerSecond = "-" }) => String(requestsPerSecond) },
];

export function listTokens(options: Options): void {
  const tokens = readTokenEntries(fileFrom(options));
  printAnswer({ tokens }, options, (answer, width) => tableLines(COLUMNS, answer.tokens, width));
}

export function revokeToken(id: string, options: Options): void {
  const path = fileFrom(options);
  const entries = readTokenEntries(path);
  const left = entries.filter((entry) => entry.id !== id);
  if (left.length === entries.length)
    throw new HutchError("key-not-found", `Cannot revoke "${id}": ${path} has no such token`);
  writeSecretFile(path, showTokenFile(left), ownerToKeep(path));
  note(`hutch: token "${id}" is withdrawn; a running node reads the file again on SIGHUP`);
}

function fileFrom(options: Options): string {
  const { file } = options;
  const path =
    typeof file === "string" ? file : configFrom({ config: options["config"] }).config.authTokens;
  if (path !== "") return path;
  throw new HutchError(
    "usage",
    "Cannot determine the token file; pass --file, or set auth-tokens in the configuration",
  );
}

function entryFrom(options: Options, sha256: string): TokenEntry {
  const { role, expires, rate } = options;
  const scopes = scopesFrom(options);
  const ownId = (text: string): string | undefined => (TOKEN_ID.test(text) ? text : undefined);
  return {
    id: optionValue(options, "id", ownId, "1 to 63 letters, digits, . _ -"),
    sha256,
    roles: rolesFrom(allOf(role).join()),
    ...(scopes.length === 0 ? {} : { scopes }),
    ...(expires === undefined
      ? {}
      : { expiresAt: optionValue(options, "expires", instantAfter, "a time such as 12h or 30d") }),
    ...(rate === undefined ? {} : { requestsPerSecond: wholeNumber(options, "rate", RATE_MAX) }),
  };
}

/** Several prefixes with several buckets could mean pairs or all combinations, so they are refused. */
function scopesFrom(options: Options): NonNullable<TokenEntry["scopes"]> {
  const [buckets, prefixes] = [allOf(options["bucket"]), allOf(options["prefix"])];
  if (prefixes.length === 0) return buckets.map((bucket) => ({ bucket: checkBucket(bucket) }));
  if (buckets.length === 1 || (buckets.length > 1 && prefixes.length === 1))
    return buckets.flatMap((bucket) =>
      prefixes.map((prefix) => ({ bucket: checkBucket(bucket), prefix })),
    );
  throw new HutchError(
    "usage",
    buckets.length === 0
      ? "Cannot use --prefix alone; pass the --bucket that it is in"
      : "Cannot use several prefixes with several buckets; pass one --bucket, or one --prefix",
  );
}

function allOf(given: unknown): readonly string[] {
  return given === undefined ? [] : [given].flat().map(String);
}

function rolesFrom(text: string): TokenEntry["roles"] {
  return parseList(text).map((word) => {
    const role = parseWord(word, TOKEN_ROLES);
    if (role !== undefined) return role;
    const known = TOKEN_ROLES.join(", ");
    throw new HutchError("bad-config", `Cannot use --role "${word}": want one or more of ${known}`);
  });
}

function instantAfter(text: string): string | undefined {
  const ms = parseDurationMs(text) ?? 0;
  return ms > 0 ? new Date(Date.now() + ms).toISOString() : undefined;
}

function placesOf({ scopes }: TokenEntry): string {
  if (scopes === undefined) return "everywhere";
  return scopes.map(({ bucket, prefix = "" }) => `${bucket}/${prefix}*`).join(" ");
}

function expiryOf({ expiresAt }: TokenEntry): Cell {
  if (expiresAt === undefined) return "never";
  if (Date.parse(expiresAt) > Date.now()) return expiresAt;
  return { text: `${expiresAt} (over)`, style: "red" };
}

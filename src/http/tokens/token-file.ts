/**
 * The file of tokens, each with its permissions. It holds only digests, so reading the file grants
 * no access.
 *
 *   {"tokens":[{"id":"app","sha256":"<64 hex digits>","roles":["read","write"],
 *               "scopes":[{"bucket":"users","prefix":"eu/"}],
 *               "expiresAt":"2027-01-01T00:00:00Z","requestsPerSecond":500}]}
 *
 * Without `scopes` a token is valid for every bucket. `admin` implies every other role and has no
 * scopes.
 */
import { z } from "zod";
import { BUCKET_NAME } from "../../base/bucket-name.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { kindOfFile, withoutQuotes } from "../../base/text/secrets.ts";
import { parseInstant } from "../../base/text/dates.ts";
import { parseJsonText } from "../text/json-text.ts";

/** Tokens in one file. Every request with an unknown token is compared with all of them. */
export const TOKENS_MAX = 1000;
export const SCOPES_MAX = 64;
/** The digest of an empty string, which `printf "$TOKEN" | sha256sum` prints if the variable is not set. */
const DIGEST_OF_NOTHING = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

export const TOKEN_ROLES = ["read", "write", "admin", "metrics", "link"] as const;
export type TokenRole = (typeof TOKEN_ROLES)[number];

export const TOKEN_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
/** Requests per second. */
export const RATE_MAX = 1_000_000;

const scope = z.strictObject({
  bucket: z.string().regex(BUCKET_NAME, "want a bucket's name"),
  prefix: z.string().max(1024).optional(),
});

const entry = z.strictObject({
  id: z.string().regex(TOKEN_ID, "want 1 to 63 letters, digits, . _ -"),
  sha256: z.string().regex(/^[0-9a-f]{64}$/, "want 64 hex digits in lower case"),
  roles: z.array(z.enum(TOKEN_ROLES, `want ${TOKEN_ROLES.join(", ")}`)).min(1),
  scopes: z.array(scope).min(1).max(SCOPES_MAX).optional(),
  expiresAt: z
    .string()
    .refine(
      (text) => parseInstant(text) !== undefined,
      "want an instant with its offset, such as 2030-01-31T12:00:00Z",
    )
    .optional(),
  requestsPerSecond: z.number().int().min(1).max(RATE_MAX).optional(),
});

const UNKNOWN_MEMBER = `a member is none of ${Object.keys(entry.shape).join(", ")}`;

const file = z.strictObject({ tokens: z.array(entry).max(TOKENS_MAX) });

/** One line of the file. */
export type TokenEntry = z.output<typeof entry>;

/** @throws HutchError `bad-config` with the first thing that is wrong; never with a digest. */
export function parseTokenFile(text: string): TokenEntry[] {
  const result = file.safeParse(jsonOf(text));
  if (!result.success) {
    const [issue] = result.error.issues;
    // The names of members are as secret as the rest.
    const what = issue!.code === "unrecognized_keys" ? UNKNOWN_MEMBER : issue!.message;
    throw refuse(`${placeOf(issue!.path)}: ${what}`);
  }
  const { tokens } = result.data;
  const ids = new Set<string>();
  const digests = new Set<string>();
  for (const { id, sha256, roles, scopes } of tokens) {
    if (ids.has(id)) throw refuse(`the id "${id}" is given twice`);
    if (sha256 === DIGEST_OF_NOTHING) throw refuse(`the digest of "${id}" is that of no text`);
    if (digests.has(sha256)) throw refuse(`the digest of "${id}" is given twice`);
    if (roles.includes("admin") && scopes !== undefined)
      throw refuse(`"${id}" has the role admin, which has no scopes`);
    ids.add(id);
    digests.add(sha256);
  }
  return tokens;
}

/** `token 2, roles` for `tokens.1.roles.0`. */
function placeOf([list, index, member]: readonly PropertyKey[]): string {
  if (typeof index !== "number") return list === undefined ? "the file" : String(list);
  return `token ${index + 1}${member === undefined ? "" : `, ${String(member)}`}`;
}

/** The text of a file with these entries. */
export function showTokenFile(tokens: readonly TokenEntry[]): string {
  return `${JSON.stringify({ tokens }, null, 2)}\n`;
}

function jsonOf(text: string): unknown {
  try {
    return parseJsonText(text);
  } catch (thrown) {
    const kind = kindOfFile(text);
    const isOther = !["", "a file of tokens"].includes(kind);
    const why = isOther ? `it is ${kind}` : withoutQuotes(messageOf(thrown));
    throw refuse(`${why}; use the file that \`hutch token create --file\` writes`);
  }
}

function refuse(why: string): HutchError {
  return new HutchError("bad-config", `Cannot use the file of tokens: ${why}`);
}

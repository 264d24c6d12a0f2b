/**
 * Expiries that programs write for a time that was never set. As dates they have passed, so their keys would be lost.
 *
 *   the year 1                  Go and .NET; it means never
 *   1970-01-01, and earlier     the zero of Unix, and of several databases; it also marks revoked sessions, so the user
 *                               has to choose
 */
import { HutchError, attempt } from "../base/errors.ts";
import { parseInstant } from "../base/text/dates.ts";
import { keyInText } from "./failed-key.ts";
import { readMembers } from "./members.ts";
import { type Row, refusedRow } from "./row.ts";

export const EPOCH_EXPIRIES = ["never", "expired"] as const;
export type EpochExpiry = (typeof EPOCH_EXPIRIES)[number];

const YEAR_2_MS = parseInstant("0002-01-01T00:00:00Z")!;
/** The zero of any time zone is earlier. */
const FIRST_REAL_TIME = "1970-01-02T00:00:00Z";
const FIRST_REAL_MS = parseInstant(FIRST_REAL_TIME)!;
/** Spares nearly all records a parse. `expiration` is the member of Workers KV. */
const EARLY_EXPIRY = /"expiresAt"\s*:\s*"\s*[01]|"expiration"\s*:\s*"?\d{1,5}(?!\d)/;

/** Any other record, or a faulty one, stays as it is. */
export function withUnsetExpiryRead(row: Row, epochExpiry: EpochExpiry | undefined): Row {
  const { line, json } = row;
  if (!EARLY_EXPIRY.test(json)) return row;
  const { expiresAt = "", ...members } = attempt(HutchError, () => readMembers(json)) ?? {};
  const atMs = parseInstant(expiresAt) ?? Infinity;
  if (atMs >= FIRST_REAL_MS || members.ttl !== undefined) return row;
  const meaning = atMs < YEAR_2_MS ? "never" : epochExpiry;
  if (meaning !== undefined) {
    const expiry = meaning === "never" ? { ttl: "never" } : { expiresAt: FIRST_REAL_TIME };
    return { ...row, json: JSON.stringify({ ...members, ...expiry }) };
  }
  const why =
    `its expiry ${expiresAt.trim()} may mean that it has none, or that it was revoked; pass ` +
    "--epoch-expiry never or --epoch-expiry expired (in a request ?epoch-expiry=)";
  return { ...refusedRow(line, "bad-ttl", why), refusedKey: keyInText(json) };
}

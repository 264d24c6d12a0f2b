/**
 * How the program exits (sysexits.h where it has a word for it). Scripts and service managers match on these: frozen.
 *
 *   0 ok · 1 not found, findings, or a broken simulation · 64 usage ·
 *     69 unavailable, or a simulation that proves nothing · 71 cannot bind ·
 *     73 cannot use the data directory · 74 I/O error
 *   75 temporary, stuck disk · 77 permission · 78 configuration, or input or data that can never be accepted
 */

import { type ErrorCode, HutchError, PROBLEM_KINDS, type RestCode } from "../../base/errors.ts";

export const EXIT = {
  ok: 0,
  notFound: 1,
  /** Used by `hutch sim`. */
  broken: 1,
  /** Used by `hutch doctor`. */
  findings: 1,
  usage: 64,
  unavailable: 69,
  bind: 71,
  dataDirectory: 73,
  io: 74,
  temporary: 75,
  permission: 77,
  refused: 78,
} as const;

/** Exit codes by HTTP status. Any other status means that the request can never be accepted. */
const EXIT_BY_STATUS: Readonly<Record<number, number>> = {
  401: EXIT.permission,
  403: EXIT.permission,
  404: EXIT.notFound,
  408: EXIT.temporary,
  421: EXIT.unavailable,
  429: EXIT.temporary,
  500: EXIT.unavailable,
  503: EXIT.unavailable,
  504: EXIT.temporary,
};

/** Error codes that no node returns, and those whose status is too unspecific. */
const EXIT_BY_CODE: Readonly<
  Record<Exclude<ErrorCode, RestCode>, number> & Partial<Record<RestCode, number>>
> = {
  usage: EXIT.usage,
  "bad-config": EXIT.refused,
  "node-unreachable": EXIT.unavailable,
  "port-in-use": EXIT.bind,
  "data-dir-in-use": EXIT.dataDirectory,
  "data-dir-unusable": EXIT.dataDirectory,
  "permission-denied": EXIT.permission,
  "data-refused": EXIT.refused,
  "io-error": EXIT.io,
  "disk-stuck": EXIT.temporary,

  siblings: EXIT.refused,
  "bad-value": EXIT.refused,
  "lease-lost": EXIT.temporary,

  "not-owner": EXIT.io,
  "bad-dot": EXIT.io,
  "suspect-state": EXIT.io,

  overloaded: EXIT.temporary,
  "data-corrupt": EXIT.io,
  "disk-full": EXIT.io,
  "cache-full": EXIT.temporary,
  "quota-exceeded": EXIT.io,
};

/** The exit code for anything that was thrown. A defect of the program itself counts as an I/O error: it stopped. */
export function exitCodeOf(thrown: unknown): number {
  if (!(thrown instanceof HutchError)) return EXIT.io;
  return EXIT_BY_CODE[thrown.code] ?? exitCodeOfAnswer(thrown.code as RestCode); // the table has all others
}

function exitCodeOfAnswer(code: RestCode): number {
  return EXIT_BY_STATUS[PROBLEM_KINDS[code].status] ?? EXIT.refused;
}

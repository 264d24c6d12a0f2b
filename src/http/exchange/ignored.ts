/**
 * The options that a request carries in vain. Its response names them in `X-Ignored`, and the log names each of them
 * once for a route.
 *
 * Invariant: neither shows a value, and a name only if it is a short word. The log's memory is keyed by names from the
 * program's own tables, so a caller cannot make it grow.
 */
import { HutchError, attempt } from "../../base/errors.ts";
import type { Exchange } from "./exchange.ts";

/** Further names are left out. */
export const IGNORED_NAMES_MAX = 8;
const PLAIN_NAME = /^\??[\w.-]{1,40}$/;

/**
 * Notes that the request is served without an option.
 *
 * @param name a header, or a parameter after `?`, as the caller has sent it
 * @param option what the log knows it by; never a text of the caller
 */
export function ignore(exchange: Exchange, name: string, option: string): void {
  const shown = shownName(name);
  const { names } = notesOf(exchange);
  if (names.includes(shown)) return;
  if (names.length < IGNORED_NAMES_MAX) names.push(shown);
  const { routeName: route, services, id: requestId } = exchange;
  const { loggedOptions, logger } = services;
  if (loggedOptions.has(`${route} ${option}`)) return;
  loggedOptions.add(`${route} ${option}`);
  logger.warn("option_ignored", { route, option: shown, requestId });
}

/** Does `ignore` for a header, or else for its parameter, if the request has one of them. */
export function ignoreIfGiven(exchange: Exchange, header: string, parameter: string): void {
  if (exchange.header(header)) ignore(exchange, header, parameter);
  else if (
    exchange.hasQuery &&
    attempt(HutchError, () => exchange.query.names().includes(parameter))
  )
    ignore(exchange, `?${parameter}`, parameter);
}

/**
 * Notes an option that would prevent or narrow a write. It counts as ignored unless `requireUnnarrowed` is called.
 *
 * @param option `undefined` if a read takes it as an argument, and so does not ignore it
 */
export function noteNarrowing(exchange: Exchange, name: string, option: string | undefined): void {
  const { narrowing } = notesOf(exchange);
  if (narrowing.length < IGNORED_NAMES_MAX) narrowing.push([name, option]);
}

/** Call it before a write. @throws HutchError `bad-request` if an option would prevent or narrow that write */
export function requireUnnarrowed({ optionNotes: notes, routeName }: Exchange): void {
  const [name] = notes?.narrowing[0] ?? [];
  if (notes === undefined || name === undefined) return;
  notes.isRefused = true;
  throw new HutchError(
    "bad-request",
    `Cannot obey "${shownName(name)}": ${routeName} does not take it in this form, and would write without it; ` +
      "nothing was changed; leave it out to write all the same; /v1/openapi.json has the options of each route",
  );
}

/** Adds `X-Ignored`. A stream that finds an option unmet after its headers have left can only log it. */
export function withIgnored(
  exchange: Exchange,
  answer: Response | Promise<Response>,
): Response | Promise<Response> {
  if (answer instanceof Promise) return answer.then((response) => withIgnored(exchange, response));
  const notes = exchange.optionNotes;
  if (notes === undefined || notes.isRefused) return answer;
  for (const [name, option] of notes.narrowing)
    if (option !== undefined) ignore(exchange, name, option);
  if (notes.names.length > 0) answer.headers.set("X-Ignored", notes.names.join(", "));
  return answer;
}

function notesOf(exchange: Exchange): NonNullable<Exchange["optionNotes"]> {
  return (exchange.optionNotes ??= { names: [], narrowing: [], isRefused: false });
}

function shownName(name: string): string {
  return PLAIN_NAME.test(name) ? name : "?...";
}

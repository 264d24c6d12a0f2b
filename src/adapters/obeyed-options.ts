/** An adapter passes only some options on to the client, which therefore cannot refuse the others. */

import { type Effect, lostOptionMistake } from "../base/text/lost-options.ts";
import { RequestError } from "../client/index.ts";

/** @throws RequestError `bad-request` for an option that is not `obeyed`, and whose loss changes the outcome */
export function refuseLostOptions(
  options: object | undefined,
  obeyed: readonly string[],
  effect: Effect,
  where: string,
): void {
  if (!options) return;
  for (const name of Object.keys(options)) {
    if (obeyed.includes(name)) continue;
    const mistake = lostOptionMistake(name, options, obeyed, effect, where);
    if (mistake !== "") throw new RequestError("bad-request", mistake);
  }
}

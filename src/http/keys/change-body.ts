/** The body of a PATCH of a key: an update of a CRDT (`causality/change.ts`). */
import { z } from "zod";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { CHANGES_MAX, readChange } from "../../causality/change.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readJsonText } from "../exchange/json-body.ts";
import { type JsonBounds, parseJsonSteps, parseJsonText } from "../text/json-text.ts";

/** For the OpenAPI document. `readChange` does the validation, and nodes also use it among themselves. */
export const CHANGE_BODY = z.strictObject({
  increment: z.unknown().optional().describe("a number, or one for each of some fields"),
  add: z.unknown().optional().describe("members of a set, or of the sets in some fields"),
  remove: z.unknown().optional().describe("members to remove, in the same form"),
  set: z.unknown().optional().describe("values of some fields"),
  delete: z.unknown().optional().describe("names of fields"),
  replace: z.unknown().optional().describe("the whole value, which becomes a CRDT; stands alone"),
});

/** A value of a field may be a document of its own. */
const CHANGE_BOUNDS: JsonBounds = {
  valuesMax: 64 * 1024,
  listLengthMax: 10 * CHANGES_MAX,
  refusesRounding: true,
};

/** Returns the update as it is stored and replicated. @throws HutchError as `readJson` and `readChange` do */
export async function receivedChange(exchange: Exchange, bytesMax: number): Promise<Uint8Array> {
  const text = await readJsonText(exchange, bytesMax);
  return changeBytes(await exchange.services.turns.run(parseJsonSteps(text, CHANGE_BOUNDS)));
}

/** The same for an update that is embedded in a larger text. */
export function changeOf(text: string): Uint8Array {
  return changeBytes(parseJsonText(text, CHANGE_BOUNDS));
}

/** The update that writes a whole value as a CRDT. */
export function replacementOf(value: Uint8Array): Uint8Array {
  return changeBytes({ replace: parseJsonText(utf8Text(value) ?? "", CHANGE_BOUNDS) });
}

function changeBytes(json: unknown): Uint8Array {
  readChange(json);
  return utf8(JSON.stringify(json));
}

/**
 * A node needs several times the length of a line to restore it. A backup spells a value as text wherever it can, and
 * JSON takes up to six bytes for a character, so the values of a long line are sent in base64 instead. Its length then
 * depends only on their size (`ports/memory-shares.ts`).
 */
import { base64url, utf8, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";

/** No node refuses a shorter line for good. */
export const LONG_LINE_BYTES = 2 * 1024 * 1024;

/** The shorter of both spellings. A line that is no exported state is left for the node to report. */
export function shortened(line: Uint8Array): Uint8Array {
  const saved = attempt(SyntaxError, () => JSON.parse(utf8Text(line) ?? ""));
  const entries: unknown = saved?.record?.entries;
  if (!Array.isArray(entries)) return line;
  for (const sibling of entries.flatMap((entry) => entry?.values)) {
    if (typeof sibling?.value !== "string") continue;
    sibling.valueB64 = base64url(utf8(sibling.value));
    delete sibling.value;
  }
  const respelled = utf8(`${JSON.stringify(saved)}\n`);
  return respelled.length < line.length ? respelled : line;
}

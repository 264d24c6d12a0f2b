/** The fast path for reading a line as an export has written it. It takes a fraction of the time of a walk. */
import { attempt } from "../../base/errors.ts";
import type { Members } from "../../records/members.ts";
import { FORBIDDEN_NAME, JSON_DEPTH_MAX } from "../text/json-text.ts";

/** A line of this length is parsed in one short step, and cannot exceed the bounds of a record. */
const SHORT_LINE_CHARACTERS_MAX = 32 * 1024;

export interface ExportedLine {
  readonly members: Pick<Members, "key" | "keyB64">;
  readonly record: unknown;
}

/**
 * Returns what `memberSteps` and `parseJsonSteps` would, or `undefined` to leave the line to them. A line that
 * `JSON.stringify` reproduces has no name twice.
 */
export function readExportedLine(line: string): ExportedLine | undefined {
  if (line.length > SHORT_LINE_CHARACTERS_MAX || !line.includes('","record":{')) return undefined;
  const json: unknown = attempt(SyntaxError, () => JSON.parse(line));
  const object: Record<string, unknown> = Object(json);
  const { key, keyB64, record } = object;
  if (Object.keys(object).length !== 2 || !record || !isAllowed(record, JSON_DEPTH_MAX))
    return undefined;
  if (JSON.stringify(json) !== line.trimEnd()) return undefined;
  if (typeof key === "string") return { members: { key }, record };
  return typeof keyB64 === "string" ? { members: { keyB64 }, record } : undefined;
}

function isAllowed(json: unknown, depthMax: number): boolean {
  if (typeof json !== "object" || json === null) return true;
  if (depthMax === 0) return false;
  if (Array.isArray(json)) return json.every((item) => isAllowed(item, depthMax - 1));
  const object: Record<string, unknown> = Object(json);
  for (const name in object)
    if (name === FORBIDDEN_NAME || !isAllowed(object[name], depthMax - 1)) return false;
  return true;
}

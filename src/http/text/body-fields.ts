/** The fields of a short body, whatever type it claims: a JSON object, the parts of `curl -F`, or a form. */
import { attempt } from "../../base/errors.ts";

type Field = readonly [name: string, value: string];

const PART = /; name="([^"\r\n]*)"[^\r\n]*\r\n(?:[^\r\n]+\r\n){0,4}\r\n([^\r\n]*)/g;

/** A member that is `null` is left out. Any other text is a form, if only of one name. */
export function bodyFields(text: string): Field[] {
  if (text.startsWith("--"))
    return Array.from(text.matchAll(PART), ([, name = "", value = ""]) => [name, value]);
  const json = attempt(SyntaxError, (): unknown => JSON.parse(text));
  if (typeof json !== "object") return [...new URLSearchParams(text.trim())];
  return Object.entries(json ?? {})
    .filter(([, value]) => value !== null)
    .map(([name, value]) => [name, typeof value === "object" ? "[object]" : String(value)]);
}

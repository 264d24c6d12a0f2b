/** Turns a schema violation into one sentence, with the name as typed and the expected value. */
import type { z } from "zod";
import { HutchError, type RestCode } from "../../base/errors.ts";

type Issue = z.core.$ZodIssue;

/** Members of a body that have a code of their own, wherever a header with their name has it. */
const MEMBER_CODES: Readonly<Record<string, RestCode>> = { ttl: "bad-ttl" };

/** The first issue decides; `unknown-field` where the input has an unknown field. */
export function schemaError(what: string, issues: readonly Issue[], code: RestCode): HutchError {
  const unknown = issues.find((issue) => issue.code === "unrecognized_keys");
  const issue = unknown ?? issues[0]!;
  const memberCode = code === "bad-request" ? MEMBER_CODES[String(issue.path.at(-1))] : undefined;
  const place = placeOf(issue.path);
  return new HutchError(
    unknown === undefined ? (memberCode ?? code) : "unknown-field",
    `Cannot read ${what}: ${place && `${place}: `}${wantedBy(issue).slice(0, 256)}`,
  );
}

/** `"weight"`, and of a list which one, after the first. */
function placeOf(path: Issue["path"]): string {
  const names = path.filter((part) => typeof part === "string");
  const index = path.findLast((part) => typeof part === "number") ?? 0;
  const name = names.length === 0 ? "" : `"${names.at(-1)!.slice(0, 64)}"`;
  if (index === 0) return name;
  const item = `number ${index + 1}`;
  return typeof path.at(-1) === "number" ? `${item} of ${name}` : `${name} of ${item}`;
}

function wantedBy(issue: Issue): string {
  switch (issue.code) {
    case "unrecognized_keys":
      return `there is no ${issue.keys.map((key) => `"${key.slice(0, 64)}"`).join(" or ")}`;
    case "too_big":
      return `want at most ${issue.maximum}${unitOf(issue.origin)}`;
    case "too_small":
      if (issue.minimum === 1 && issue.origin === "string") return "want some text";
      return `want at least ${issue.minimum}${unitOf(issue.origin)}`;
    case "invalid_type":
      return `want ${TYPES[issue.expected] ?? issue.expected}`;
    case "invalid_value":
      return `want ${issue.values.filter((value) => value !== "").join(", ")}`.replace(
        /, ([^,]*)$/,
        " or $1",
      );
    default:
      return issue.message;
  }
}

const unitOf = (origin: string): string => UNITS[origin] ?? "";

const UNITS: Readonly<Record<string, string>> = { string: " characters", array: " of them" };

const TYPES: Readonly<Record<string, string>> = {
  int: "a whole number",
  number: "a number",
  string: "text",
  boolean: "true or false",
  array: "a list",
  object: "an object",
};

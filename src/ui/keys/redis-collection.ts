/**
 * The JSON that Redis commands read as a hash, list, set or sorted set. They take any other value of
 * such a content type for a string (`redis/values/typed-value.ts`), so the editor must not save one.
 */

interface Shape {
  readonly name: string;
  readonly isArray: boolean;
  /** The word for one of its parts. */
  readonly part: string;
  readonly wanted: string;
  readonly accepts: (member: unknown) => boolean;
}

const SCORE = /^[+-]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|inf(?:inity)?)$/i;

const STRINGS = {
  wanted: "a string in quotes",
  accepts: (member: unknown): boolean => typeof member === "string",
};
const SCORES = {
  wanted: "a number",
  accepts: (member: unknown): boolean =>
    typeof member === "number" || (typeof member === "string" && SCORE.test(member)),
};

const SHAPES: ReadonlyMap<string, Shape> = new Map([
  ["application/vnd.hutch.hash+json", { name: "hash", isArray: false, part: "field", ...STRINGS }],
  ["application/vnd.hutch.list+json", { name: "list", isArray: true, part: "item", ...STRINGS }],
  ["application/vnd.hutch.set+json", { name: "set", isArray: true, part: "member", ...STRINGS }],
  [
    "application/vnd.hutch.zset+json",
    { name: "sorted set", isArray: false, part: "member", ...SCORES },
  ],
]);

const SHOWN_CHARACTERS_MAX = 64;

/** @throws Error if the content type names a collection of Redis, and the JSON is none */
export function checkCollection(contentType: string, json: unknown): void {
  const shape = SHAPES.get(contentType);
  if (shape === undefined) return;
  const { name, isArray, part, wanted, accepts } = shape;
  const refusal = (why: string): Error => new Error(`Cannot save the Redis ${name}: ${why}`);
  if (typeof json !== "object" || json === null || Array.isArray(json) !== isArray)
    throw refusal(`want a JSON ${isArray ? "array" : "object"}`);
  const members = Object.entries(json);
  if (members.length === 0) throw refusal("it is empty; delete the key instead");
  const wrong = members.find(([, member]) => !accepts(member));
  if (wrong === undefined) return;
  const place = isArray ? `at index ${wrong[0]}` : shown(wrong[0]);
  throw refusal(`the ${part} ${place} is ${shown(wrong[1])}, want ${wanted}`);
}

function shown(json: unknown): string {
  const text = JSON.stringify(json);
  return text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}…` : text;
}

/** Values in queries and bodies: as a schema has them, or as people write them elsewhere (`base/text/spellings.ts`). */
import { z } from "zod";
import {
  parseDurationMs,
  parseSizeBytes,
  parseSwitch,
  parseWord,
} from "../../base/text/spellings.ts";

/** @param read returns `undefined` for a value of another kind; the schema then reports what it expects */
function spelled<Schema extends z.ZodType>(schema: Schema, read: (text: string) => unknown) {
  return z.preprocess((raw) => (typeof raw === "string" ? (read(raw) ?? raw) : raw), schema);
}

export function spelledNumber<Schema extends z.ZodType<number>>(schema: Schema) {
  return spelled(schema, (text) => (/^\s*\d{1,15}\s*$/.test(text) ? Number(text) : undefined));
}

export function spelledSize<Schema extends z.ZodType<number>>(schema: Schema) {
  return spelled(schema, parseSizeBytes);
}

/** Whole seconds, also without a unit. */
export function spelledSeconds<Schema extends z.ZodType<number>>(schema: Schema) {
  return spelled(schema, (text) => {
    const ms = parseDurationMs(text, 1000);
    return ms === undefined ? undefined : ms / 1000;
  });
}

export function spelledSwitch() {
  return spelled(z.boolean(), parseSwitch);
}

export function spelledWord<const Word extends string>(...words: readonly Word[]) {
  return spelled(z.enum(words), (text) => parseWord(text, words));
}

/** A switch in a query, where an empty string means false. `Query.flag` reads it. */
export function querySwitch() {
  return spelled(z.enum(["0", "1", "true", "false", ""]), (text) => parseSwitch(text)?.toString());
}

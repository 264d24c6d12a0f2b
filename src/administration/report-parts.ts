/**
 * The parts of the schemas of reports. One Zod schema gives a report its type and its place in the OpenAPI document.
 * A `describe` is published there, and a comment is not.
 *
 * Objects stay open, because a later version may add members. The tests close them, so a member that a schema lacks
 * fails there.
 *
 * Building schemas takes time and memory, so other files import only the types of reports. The exceptions are
 * `node-reports.ts`, which nodes parse, and the OpenAPI document, which loads at its first request.
 */
import { z } from "zod";

/** The type of the report that a schema describes. */
export type ReportOf<Schema extends z.ZodType> = DeepReadonly<z.output<Schema>>;

type DeepReadonly<Value> = Value extends object
  ? { readonly [Name in keyof Value]: DeepReadonly<Value[Name]> }
  : Value;

export const TEXT = z.string();
export const TEXTS = z.array(TEXT);
export const TIME = TEXT.meta({ format: "date-time" });
export const NUMBER = z.number();
/** Unlike `z.int()`, it publishes no range, and a parser takes any number. */
export const INTEGER = NUMBER.meta({ type: "integer" });
export const BOOLEAN = z.boolean();
export const TRUE = z.literal(true);

/** A text that the API does not limit to the words that this version writes. */
export function openEnum<Word extends string>(): z.ZodType<Word> {
  // Reports are never parsed with it, so only the type checker sees the narrower type.
  return TEXT as z.ZodType as z.ZodType<Word>;
}

/** An object with an integer for each member of `zeros`. */
export function countsLike<Counts extends object>(zeros: Counts): z.ZodType<Counts> {
  const shape = Object.fromEntries(Object.keys(zeros).map((name) => [name, INTEGER]));
  // The shape has exactly the members of `zeros`.
  return z.object(shape) as z.ZodType as z.ZodType<Counts>;
}

/**
 * Builders of the JSON Schemas of responses. A node publishes these schemas and never evaluates them.
 *
 * Objects stay open, because a later version may add members. The tests close them, so a member that a schema lacks
 * fails there.
 */

export type Schema = Readonly<Record<string, unknown>>;

interface Optional {
  readonly optional: Schema;
  readonly isOptional: true;
}

type Mandatory = Schema & { readonly isOptional?: never };

/** A schema for each member of `Shape`. The type checker reports a member that is added to only one of the two. */
export type Members<Shape> = {
  readonly [Name in keyof Shape]-?: object extends Pick<Shape, Name> ? Optional : Mandatory;
};

export const TEXT = { type: "string" } as const;
export const TIME = { type: "string", format: "date-time" } as const;
export const INTEGER = { type: "integer" } as const;
export const NUMBER = { type: "number" } as const;
export const BOOLEAN = { type: "boolean" } as const;
export const TRUE = { type: "boolean", const: true } as const;
export const TEXTS = list(TEXT);

export function optional(schema: Schema): Optional {
  return { optional: schema, isOptional: true };
}

export function about(description: string, schema: Schema): Mandatory {
  return { ...schema, description };
}

export function list(items: Schema): Mandatory {
  return { type: "array", items };
}

export function dictionary(values: Schema): Mandatory {
  return { type: "object", additionalProperties: values };
}

export function word(...words: readonly string[]): Mandatory {
  return { type: "string", enum: words };
}

export function either(...schemas: readonly Schema[]): Mandatory {
  return { anyOf: schemas };
}

export function nullable(schema: Schema): Mandatory {
  return either(schema, { type: "null" });
}

export function object(members: Readonly<Record<string, Mandatory | Optional>>): Mandatory {
  const entries = Object.entries(members);
  return {
    type: "object",
    required: entries.filter(([, member]) => !member.isOptional).map(([name]) => name),
    properties: Object.fromEntries(
      entries.map(([name, member]) => [name, member.isOptional ? member.optional : member]),
    ),
  };
}

/** The schema of a type of the source. */
export function objectOf<Shape>(members: Members<Shape>): Mandatory {
  return object(members as Readonly<Record<string, Mandatory | Optional>>);
}

/** An object with further members that are not part of the contract. */
export function openObject(members: Parameters<typeof object>[0]): Mandatory {
  return { ...object(members), additionalProperties: true };
}

/** A reference to a named schema of the OpenAPI document. */
export function named(name: string): Mandatory {
  return { $ref: `#/components/schemas/${name}` };
}

/**
 * Checks the fields of a patch against the type of the bucket's values, at compile time. The check is optional,
 * because a stored value may have fields that its type lacks.
 *
 * Only names that are known at compile time are checked. A computed name, a value of the type `Patch`, and a bucket
 * whose type has no fields (`unknown`, text, bytes) are left to the node.
 */

import type { Patch } from "./types.ts";

/** The type that `Change` must have to be a patch of `Value`. A field that `Value` lacks is `never`. */
export type PatchOf<Value, Change> = {
  readonly [Op in keyof Change]: Op extends keyof Patch ? Argument<Value, Op, Change[Op]> : never;
};

type Argument<Value, Op, Given> = Op extends "replace"
  ? unknown extends Value
    ? unknown
    : DeepReadonly<Value>
  : Operands<Value, Op, Given>;

type Operands<Value, Op, Given> = Given extends readonly (infer Name)[]
  ? Op extends "delete"
    ? string extends Name
      ? unknown
      : readonly FieldName<Value>[]
    : unknown
  : Given extends object
    ? string extends keyof Given
      ? unknown
      : { readonly [Name in keyof Given]: Operand<Value, Op, Name> }
    : unknown;

type HasFields<Value> = Value extends readonly unknown[] | Uint8Array
  ? false
  : Value extends object
    ? [keyof Value] extends [never]
      ? false
      : true
    : false;

type FieldName<Value> = Value extends null | undefined
  ? never
  : HasFields<Value> extends true
    ? `${keyof Value & (string | number)}`
    : string;

type Operand<Value, Op, Name> = Value extends null | undefined
  ? never
  : HasFields<Value> extends true
    ? Name extends keyof Value
      ? FieldOperand<Value[Name], Op>
      : `${Name & (string | number)}` extends FieldName<Value>
        ? unknown
        : never
    : unknown;

type FieldOperand<Field, Op> = unknown extends Field
  ? unknown
  : Op extends "set"
    ? DeepReadonly<Field>
    : Op extends "increment"
      ? Field extends number
        ? number
        : never
      : Field extends readonly (infer Item)[]
        ? readonly Item[]
        : never;

/** The literals of a patch are inferred as read-only. */
type DeepReadonly<Value> = Value extends object
  ? { readonly [Name in keyof Value]: DeepReadonly<Value[Name]> }
  : Value;

/**
 * The hashes of Redis 8.10 that share their field names. A dump has each template before its keys.
 *
 *   template  0xf2 | id | count | names
 *   type 29   names | listpack of id and values        names: 0 | listpack, or 1 | count | strings
 *   type 30   listpack of id and values
 *   type 31   names | values
 *   type 32   id | values
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { listpackItems } from "./packed-lists.ts";
import { type DumpInput, damaged } from "./rdb-input.ts";
import type { DumpedValue, ValueReaders } from "./rdb-values.ts";

/** For the field names of all templates together. A dump with more is refused. */
const TEMPLATES_BYTES_MAX = 32 * 1024 * 1024;
/** The memory of a template besides its names. */
const TEMPLATE_OVERHEAD_BYTES = 128;

interface Template {
  readonly names: readonly string[];
  /** They count towards the size of each hash. */
  readonly bytes: number;
}

export class HashTemplates {
  readonly readers: ValueReaders = {
    29: async (input) => {
      const template = await this.#readOwn(input);
      return hashOf(input, template, (await readListpack(input)).slice(1));
    },
    30: async (input) => {
      const [id, ...values] = await readListpack(input);
      return input.hasSkipped ? SKIPPED : hashOf(input, this.#withId(Number(id)), values);
    },
    31: async (input) => readValues(input, await this.#readOwn(input)),
    32: async (input) => readValues(input, this.#withId(await input.length())),
  };
  readonly #byId = new Map<number, Template>();
  #bytesLeft = TEMPLATES_BYTES_MAX;

  /** Reads the entry that defines a template. */
  async define(input: DumpInput): Promise<void> {
    const id = await input.length();
    const template = await this.#readNames(input, false);
    this.#bytesLeft -= template.bytes + TEMPLATE_OVERHEAD_BYTES;
    this.#byId.set(id, template);
  }

  async #readOwn(input: DumpInput): Promise<Template> {
    const form = await input.length();
    if (form > 1) throw damaged(`a hash has field names of form ${form}`);
    return this.#readNames(input, form === 0);
  }

  /** Names are kept even for a key that is skipped, because their number says where it ends. */
  async #readNames(input: DumpInput, isPacked: boolean): Promise<Template> {
    const allowedBytes = input.bytesLeft;
    input.allow(this.#bytesLeft);
    const names = isPacked ? await readListpack(input) : await input.texts(await input.length());
    if (input.hasSkipped)
      throw new DecodeError(
        `Cannot read the dump: its hash templates take more than ${TEMPLATES_BYTES_MAX} bytes; ` +
          "divide its keys among several dumps",
      );
    const bytes = this.#bytesLeft - input.bytesLeft;
    input.allow(allowedBytes);
    return { names, bytes };
  }

  #withId(id: number): Template {
    const template = this.#byId.get(id);
    if (template === undefined) throw damaged(`the hash template ${id} is missing`);
    return template;
  }
}

/** Stands for a hash that is too large; the caller discards it. */
const SKIPPED: DumpedValue = { kind: "hash", items: new Map() };

async function readListpack(input: DumpInput): Promise<string[]> {
  const bytes = await input.string();
  return input.hasSkipped ? [] : listpackItems(bytes);
}

async function readValues(input: DumpInput, template: Template): Promise<DumpedValue> {
  return hashOf(input, template, await input.texts(template.names.length));
}

function hashOf(
  input: DumpInput,
  { names, bytes }: Template,
  values: readonly string[],
): DumpedValue {
  input.allow(input.bytesLeft - bytes);
  if (input.hasSkipped) return SKIPPED;
  if (values.length !== names.length)
    throw damaged(`a hash has ${values.length} values for ${names.length} fields`);
  return { kind: "hash", items: new Map(names.map((name, at) => [name, values[at]!])) };
}

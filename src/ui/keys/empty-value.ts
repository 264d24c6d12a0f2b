/** Tells the saves that leave no value: a CRDT without members or fields is an absent key. */
import { attempt } from "../../base/errors.ts";
import { textOf } from "./draft.ts";
import type { Editing } from "./editing.ts";
import type { KeyReading } from "./key-client.ts";

type Fields = Readonly<Record<string, unknown>>;

/** A partial update is judged by the value that the page shows. */
export function leavesNoValue({ kind, draft }: Editing, shown: KeyReading): boolean {
  if (kind === "value") return draft.isCrdt && isEmpty(parsed(draft.text));
  const { replace, remove, delete: deleted, add, set, increment } = fieldsOf(parsed(draft.text));
  if (replace !== undefined) return isEmpty(replace);
  const additions = [
    set,
    increment,
    ...(Array.isArray(add) ? [add] : Object.values(fieldsOf(add))),
  ];
  if (additions.some((each) => each !== undefined && !isEmpty(each))) return false;
  if (shown.kind !== "found" || shown.siblings.length !== 1) return false;
  const value = parsed(textOf(shown.siblings[0]!));
  if (Array.isArray(value)) return includesAll(remove, value);
  const isGone = ([name, held]: [string, unknown]): boolean =>
    includesAll(deleted, [name]) ||
    (Array.isArray(held) && includesAll(fieldsOf(remove)[name], held));
  return typeof value === "object" && Object.entries(fieldsOf(value)).every(isGone);
}

/** The node or the editor reports a text that is no JSON. */
function parsed(text: string): unknown {
  return attempt(SyntaxError, () => JSON.parse(text));
}

function fieldsOf(json: unknown): Fields {
  return Object(json);
}

function isEmpty(json: unknown): boolean {
  return typeof json === "object" && json !== null && Object.keys(json).length === 0;
}

function includesAll(list: unknown, members: readonly unknown[]): boolean {
  return Array.isArray(list) && new Set(members).isSubsetOf(new Set(list));
}

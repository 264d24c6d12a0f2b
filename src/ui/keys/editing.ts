/**
 * The open editor of a key. A draft that the user has changed outlives its panel, so that it is there
 * again after a visit to another key or view, and after a token has expired.
 */
import { useState } from "preact/hooks";
import type { Attempts } from "./attempts.ts";
import type { Draft } from "./draft.ts";
import type { Version } from "./key-client.ts";

export interface Editing {
  /** A whole value, or a partial update of a CRDT. */
  readonly kind: "value" | "change";
  readonly title: string;
  readonly hint: string;
  readonly initial: Draft;
  readonly draft: Draft;
  /** What the page showed when the editor opened. Only the user may replace it with a later read. */
  readonly base: Version;
  readonly attempts: Attempts;
}

/** One more drops the draft that was changed longest ago. */
const DRAFTS_MAX = 100;

/** By the path of the key. */
const drafts = new Map<string, Editing>();

export function forgetDrafts(): void {
  drafts.clear();
}

export function isChanged({ initial, draft }: Editing): boolean {
  return JSON.stringify(initial) !== JSON.stringify(draft);
}

/** @param first the editor to start with if the key has no draft */
export function useEditing(
  path: string,
  first: Editing | undefined,
): readonly [Editing | undefined, (editing: Editing | undefined) => void] {
  const [editing, show] = useState(drafts.get(path) ?? first);
  const set = (next: Editing | undefined): void => {
    drafts.delete(path);
    if (next !== undefined && isChanged(next)) drafts.set(path, next);
    if (drafts.size > DRAFTS_MAX) drafts.delete(drafts.keys().next().value!);
    show(next);
  };
  return [editing, set];
}

/**
 * The open editor of a key. A draft that the user has changed outlives its panel, so that it is there
 * again after a visit to another key or view. A draft ends only when it has been saved, when the user
 * agrees, or when another token signs in, which may not be allowed to read it.
 */
import { useLayoutEffect, useState } from "preact/hooks";
import { session } from "../session/session.ts";
import { Attempts } from "./attempts.ts";
import type { Draft } from "./draft.ts";
import { type Version, isReplacement } from "./key-client.ts";

export interface Editing {
  /** A whole value, or a partial update of a CRDT. */
  readonly kind: "value" | "change";
  readonly title: string;
  readonly hint: string;
  readonly initial: Draft;
  readonly draft: Draft;
  /** What the page showed when the editor opened, or what it has saved since. Only the user may choose a later read. */
  readonly base: Version;
  readonly attempts: Attempts;
}

/** By the path of the key: the editor on the page, and each changed draft. Only typing adds to them. */
const editors = new Map<string, Editing>();
/** The token under which they were typed; "" if the node has asked for none. */
let owner = "";
/** Draws the panel that is on the page, which need not be the one that began a save. */
let redraw: (() => void) | undefined;

export function isChanged({ initial, draft }: Editing): boolean {
  return JSON.stringify(initial) !== JSON.stringify(draft);
}

/** Such a draft is saved only over its base. */
export function replacesValue({ kind, draft }: Editing): boolean {
  return kind === "value" || isReplacement(draft.text);
}

export function draftCount(): number {
  return [...editors.values()].filter(isChanged).length;
}

/** The drafts that another token would discard. */
export function ownedDraftCount(): number {
  return owner === "" ? 0 : draftCount();
}

export function forgetDrafts(): void {
  editors.clear();
  owner = "";
}

/** Makes the browser ask before it reloads or leaves a page with drafts, and keeps them from other tokens. */
export function guardDrafts(): void {
  session.listen(() => {
    if (session.status !== "signed-in") return;
    if (owner !== "" && owner !== session.token) forgetDrafts();
    owner = session.token;
  });
  window.addEventListener("beforeunload", (event) => {
    if (draftCount() > 0) event.preventDefault();
  });
}

/** `undefined` closes the editor. */
export function setEditing(path: string, editing: Editing | undefined): void {
  if (editing === undefined) editors.delete(path);
  else editors.set(path, editing);
  redraw?.();
}

/**
 * Closes the editor whose draft was saved, unless the user has typed on meanwhile.
 *
 * @param base the version that the next save replaces
 */
export function noteSaved(path: string, saved: Editing, base: Version): void {
  const open = editors.get(path);
  // The user has closed that editor, and may have opened another.
  if (open?.attempts !== saved.attempts) return;
  const next = { ...open, initial: saved.draft, base, attempts: new Attempts() };
  setEditing(path, isChanged(next) ? next : undefined);
}

/** @param first the editor to start with if the key has no draft */
export function useEditing(path: string, first: Editing | undefined): Editing | undefined {
  const [, draw] = useState({});
  useLayoutEffect(() => {
    redraw = () => draw({});
    if (first !== undefined && !editors.has(path)) setEditing(path, first);
    return () => {
      redraw = undefined;
      const open = editors.get(path);
      if (open !== undefined && !isChanged(open)) editors.delete(path);
    };
  }, [path]);
  return editors.get(path);
}

/** The writes of a key's panel. Each is conditional on a version that the page has shown. */
import type { Written } from "../../client/values/types.ts";
import { isProblem, isUncertain, uncertainWords } from "../api.ts";
import type { Work } from "../parts/work.tsx";
import type { Attempt, Attempts } from "./attempts.ts";
import {
  expiryOfDraft,
  hasCrdt,
  replacementOf,
  textOf,
  valueOfDraft,
  valueOfSibling,
} from "./draft.ts";
import { type Editing, noteSaved, replacesValue } from "./editing.ts";
import type { Found, KeyOfBucket, Level, Sibling, Version } from "./key-client.ts";
import { acksText } from "./words.ts";

export interface Writer {
  readonly stored: KeyOfBucket;
  readonly writeLevel: Level;
  readonly work: Work;
}

const OUTDATED = "The key has changed or expired since the page read it, so it was left as it is.";
const NO_EXPIRY_TO_KEEP =
  "Cannot keep the expiry of a key that is gone: enter a TTL, or empty the field for the bucket's default";
const EXPIRED = "That sibling has expired, so it cannot be kept. The key was left as it is.";
const HOLDS_CRDT =
  'The key holds a CRDT, which a plain value cannot replace here. Select "Store as a CRDT".';
const CHECK_FIRST = "Check the value on this page before you repeat it.";

function repeatAdvice({ untilMs }: Attempts): string {
  const until = new Date(untilMs).toLocaleTimeString();
  return `Send the unchanged draft again before ${until}, and it is applied once. Later, check the value first.`;
}

/** Replaces the message of one refusal, whose advice is for programs. */
function explaining(code: string, words: string): (thrown: unknown) => never {
  return (thrown) => {
    throw isProblem(thrown) && thrown.code === code ? new Error(words) : thrown;
  };
}

async function sendDraft(
  { stored, writeLevel }: Writer,
  { kind, draft }: Editing,
  base: Version,
  sent: Attempt,
): Promise<Written> {
  if (kind === "change") return stored.patch({ json: draft.text }, base, writeLevel, sent);
  const isKept = draft.ttl.trim().toLowerCase() === "keep";
  if (base.kind === "absent" && isKept) throw new Error(NO_EXPIRY_TO_KEEP);
  if (draft.isCrdt) {
    const change = { json: replacementOf(draft.text), ...expiryOfDraft(draft) };
    return stored.patch(change, base, writeLevel, sent);
  }
  const value = { ...(await valueOfDraft(draft, base.context)), ...stored.conditionOn(base) };
  return stored.put(value, writeLevel, sent).catch(explaining("wrong-type", HOLDS_CRDT));
}

/** The write names the sibling's expiry, so the node's clock decides whether that has passed. */
function sendSibling(
  { stored, writeLevel }: Writer,
  kept: Sibling,
  found: Found,
): Promise<Written> {
  if (kept.isMerged) {
    const { expiresAt } = kept;
    const change = { json: replacementOf(textOf(kept)), ...(expiresAt && { expiresAt }) };
    return stored.patch(change, found, writeLevel);
  }
  const value = { ...valueOfSibling(kept, found.context), ...stored.conditionOn(found) };
  return stored.put({ ...value, replaceCrdt: hasCrdt(found.siblings) }, writeLevel);
}

export function writesOf(writer: Writer) {
  const { stored, writeLevel, work } = writer;
  const write = (word: string, act: () => Promise<Written>, attempts?: Attempts): void =>
    void work.run(async () => {
      try {
        return `${word}: ${acksText((await act()).acks)}.`;
      } catch (thrown) {
        const isOutdated = isProblem(thrown) && thrown.status === 412;
        if (!isUncertain(thrown) && attempts?.isUncertain !== true)
          throw isOutdated ? new Error(OUTDATED) : thrown;
        if (attempts === undefined || isOutdated)
          throw new Error(uncertainWords(thrown, CHECK_FIRST));
        attempts.isUncertain = true;
        throw new Error(uncertainWords(thrown, repeatAdvice(attempts)));
      }
    });
  const save = (editing: Editing, base: Version): void => {
    const { kind, draft, attempts } = editing;
    const sent = attempts.next(JSON.stringify([draft, base.kind, base.context]));
    const act = async (): Promise<Written> => {
      const written = await sendDraft(writer, editing, base, sent);
      const { etag, context } = written;
      // The response to a repeat or to a partial update may name a version that includes the write of another client.
      const isOwn = sent.isFirst && replacesValue(editing);
      noteSaved(stored.path, editing, isOwn ? { kind: "found", etag, context } : base);
      return written;
    };
    write(kind === "change" ? "Changed" : "Saved", act, attempts);
  };
  const remove = (base: Version): void =>
    write("Deleted", () => stored.delete(stored.conditionOn(base), writeLevel));
  const keep = (sibling: Sibling, found: Found): void =>
    write("Resolved", () =>
      sendSibling(writer, sibling, found).catch(explaining("bad-ttl", EXPIRED)),
    );
  return { keep, save, remove };
}

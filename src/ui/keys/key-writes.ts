/** The writes of a key's panel. Each is conditional on a version that the page has shown, and is true on success. */
import { isProblem, isUncertain, uncertainWords } from "../api.ts";
import type { Work } from "../parts/work.tsx";
import type { Attempts } from "./attempts.ts";
import { hasCrdt, replacementOf, textOf, valueOfDraft, valueOfSibling } from "./draft.ts";
import type { Editing } from "./editing.ts";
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
const CHECK_FIRST = "Check the value on this page before you repeat it.";

function repeatAdvice({ untilMs }: Attempts): string {
  const until = new Date(untilMs).toLocaleTimeString();
  return `Send the unchanged draft again before ${until}, and it is applied once. Later, check the value first.`;
}

export function writesOf({ stored, writeLevel, work }: Writer) {
  const write = (word: string, act: () => Promise<string>, attempts?: Attempts): Promise<boolean> =>
    work.run(async () => {
      try {
        return `${word}: ${acksText(await act())}.`;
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
  const save = ({ kind, draft, attempts }: Editing, base: Version): Promise<boolean> => {
    const sent = attempts.next(JSON.stringify([draft, base.kind, base.context]));
    if (kind === "change")
      return write("Changed", () => stored.patch(draft.text, base, writeLevel, sent), attempts);
    const put = async (): Promise<string> => {
      const isKept = draft.ttl.trim().toLowerCase() === "keep";
      if (base.kind === "absent" && isKept) throw new Error(NO_EXPIRY_TO_KEEP);
      const value = await valueOfDraft(draft, base.context);
      return stored.put({ ...value, ...stored.conditionOn(base) }, writeLevel, sent);
    };
    return write("Saved", put, attempts);
  };
  const remove = (base: Version): Promise<boolean> =>
    write("Deleted", () => stored.delete(stored.conditionOn(base), writeLevel));
  const keep = (sibling: Sibling, found: Found): Promise<boolean> => {
    const { siblings, context } = found;
    if (sibling.isDeleted) return remove(found);
    return write("Resolved", () =>
      hasCrdt(siblings)
        ? stored.patch(replacementOf(textOf(sibling)), found, writeLevel)
        : stored.put(
            { ...valueOfSibling(sibling, context), ...stored.conditionOn(found) },
            writeLevel,
          ),
    );
  };
  return { keep, save, remove };
}

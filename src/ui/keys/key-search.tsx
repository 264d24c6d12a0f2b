/**
 * The listing options: bucket, prefix, folders, consistency of reads and writes; and a key by its
 * whole name.
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { BUCKET_NAME } from "../../base/bucket-name.ts";
import type { BucketFacts } from "../buckets/bucket-facts.ts";
import { Choice } from "../parts/choice.tsx";
import { KeyOfBucket, LEVELS, type Level, bucketsThere } from "./key-client.ts";
import { DELIMITERS, type KeysPlace, keysPlaceHere, move } from "./keys-place.ts";
import { keyOfText, labelOf } from "./stored-key.ts";

export interface KeySearchProps {
  readonly at: KeysPlace;
  readonly buckets: readonly BucketFacts[];
  readonly readLevel: Level;
  readonly writeLevel: Level;
  readonly onReadLevel: (level: Level) => void;
  readonly onWriteLevel: (level: Level) => void;
}

/** Long enough that a word is typed before the list is fetched, short enough to seem at once. */
const TYPING_MS = 200;

export function KeySearch(props: KeySearchProps): preact.JSX.Element {
  const { at, readLevel, writeLevel, onReadLevel, onWriteLevel } = props;
  return (
    <div class="key-search" role="search">
      <BucketField {...props} />
      <PrefixField {...props} />
      <Choice
        name="Delimiter"
        value={at.delimiter}
        options={[...DELIMITERS, ["", "none"]]}
        onChange={(delimiter) => move({ delimiter })}
      />
      <Choice name="Read consistency" value={readLevel} options={LEVELS} onChange={onReadLevel} />
      <Choice
        name="Write consistency"
        value={writeLevel}
        options={LEVELS}
        onChange={onWriteLevel}
      />
    </div>
  );
}

interface Typed {
  readonly field: { readonly current: HTMLInputElement | null };
  readonly text: string;
  readonly type: (text: string | undefined) => void;
}

/**
 * The text of a field that follows the URL. Typed text stays until the URL has it, whatever is
 * rendered or received meanwhile. A change of the URL replaces it only while the field is not
 * focused.
 */
function useTyped(shown: string, bucket: string): Typed {
  const field = useRef<HTMLInputElement>(null);
  const [typed, type] = useState<string>();
  useEffect(() => {
    if (document.activeElement !== field.current) type(undefined);
  }, [shown, bucket]);
  useEffect(() => {
    if (typed === shown) type(undefined);
  }, [typed, shown]);
  return { field, text: typed ?? shown, type };
}

/** A write may create its bucket, so any name may be typed. */
function BucketField({ at, buckets }: KeySearchProps): preact.JSX.Element {
  const { field, text, type } = useTyped(at.bucket, at.bucket);
  const choose = (name: string): void => {
    type(undefined);
    move({ bucket: name, prefix: keyOfText(""), key: undefined });
  };
  return (
    <label class="field">
      Bucket
      <input
        ref={field}
        list="bucket-names"
        value={text}
        autocomplete="off"
        spellcheck={false}
        onInput={({ currentTarget }) => type(currentTarget.value)}
        onChange={({ currentTarget }) => choose(currentTarget.value.trim())}
      />
      <datalist id="bucket-names">
        {buckets.map(({ name }) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </label>
  );
}

function PrefixField({ at, readLevel }: KeySearchProps): preact.JSX.Element {
  const { field, text, type } = useTyped(at.prefix.text ?? labelOf(at.prefix), at.bucket);
  const timer = useRef(0);
  // A folder that was clicked meanwhile is newer than the letters.
  useEffect(() => {
    if (document.activeElement !== field.current) window.clearTimeout(timer.current);
  }, [at.bucket, at.prefix.text]);
  useEffect(() => () => window.clearTimeout(timer.current), []);
  const search = (prefix: string): void => {
    type(prefix);
    window.clearTimeout(timer.current);
    // Typing adds no entries to the browser's history.
    timer.current = window.setTimeout(
      () => move({ prefix: keyOfText(prefix) }, "no step back"),
      TYPING_MS,
    );
  };
  const open = async (): Promise<void> => {
    const { bucket } = keysPlaceHere();
    const other = await keyElsewhere(text, bucket, readLevel);
    if (other === undefined) return move({ key: keyOfText(text) });
    window.clearTimeout(timer.current);
    type(undefined);
    move({ ...other, prefix: keyOfText("") });
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === "Enter" && text !== "") void open();
    if (event.key !== "ArrowDown") return;
    event.preventDefault();
    document.querySelector<HTMLElement>(".key-list button")?.focus();
  };
  return (
    <label class="field field-wide">
      <span class="field-head">
        Keys that start with
        <span class="shortcut" aria-hidden="true">
          press <kbd>/</kbd> to search
        </span>
      </span>
      <input
        ref={field}
        type="search"
        data-search
        aria-keyshortcuts="/"
        value={text}
        placeholder="A prefix, or a full key and Enter"
        autocomplete="off"
        spellcheck={false}
        onInput={({ currentTarget }) => search(currentTarget.value)}
        onKeyDown={onKeyDown}
      />
    </label>
  );
}

/** The longest acceptable delay before a key opens. */
const LOOK_MS_MAX = 3000;

/**
 * `demo/hello` names a key of the bucket `demo`, as all pages write it; but a key of the open bucket that is called so
 * comes first.
 */
async function keyElsewhere(
  text: string,
  bucket: string,
  level: Level,
): Promise<Pick<KeysPlace, "bucket" | "key"> | undefined> {
  const [, named = "", rest = ""] = /^([^/]+)\/(.+)$/s.exec(text) ?? [];
  if (rest === "") return undefined;
  const signal = AbortSignal.timeout(LOOK_MS_MAX);
  try {
    if (!(await bucketsThere(signal)).some(({ name }) => name === named)) return undefined;
    const isHere =
      BUCKET_NAME.test(bucket) &&
      (await new KeyOfBucket(bucket, keyOfText(text)).read(level, signal)).kind !== "absent";
    return isHere ? undefined : { bucket: named, key: keyOfText(rest) };
  } catch {
    // The view that opens the key reports the error.
    return undefined;
  }
}

/**
 * The key browser: a bucket, a prefix, folders, one page after the other; a key opens beside the list.
 *
 * All of that is in the address (`keys-place.ts`). Keys: `/` goes to the search, arrows walk through the list, Enter
 * opens, Esc closes and goes back to where one was.
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { BUCKET_NAME } from "../../base/bucket-name.ts";
import type { ListAnswer } from "../../client/client.ts";
import { client } from "../api.ts";
import { type BucketFacts, bucketToBrowse, kindOf } from "../buckets/bucket-facts.ts";
import { Scopes } from "../session/scopes.tsx";
import { session } from "../session/session.ts";
import type { Place } from "../shell/place.ts";
import { useChanges } from "./changes.ts";
import { filledPage, isEmptyPage } from "./filled-page.ts";
import { HotKeys } from "./hot-keys.tsx";
import { KeyOfBucket, type Level, bucketsThere } from "./key-client.ts";
import { Failure } from "../parts/work.tsx";
import { KeyList } from "./key-list.tsx";
import { KeyPanel } from "./key-panel.tsx";
import { KeySearch } from "./key-search.tsx";
import { NewKey } from "./new-key.tsx";
import { type KeysPlace, hashOf, keysPlaceHere, keysPlaceOf, move } from "./keys-place.ts";
import { type Loaded, useLoaded } from "../parts/loaded.ts";
import { type StoredKey, identityOf, keyOfText, labelOf } from "./stored-key.ts";
import { Pager } from "../parts/pager.tsx";

export function KeysView({ place }: { readonly place: Place }): preact.JSX.Element {
  const at = keysPlaceOf(place);
  const [readLevel, setReadLevel] = useState<Level>("");
  const [writeLevel, setWriteLevel] = useState<Level>("");
  const buckets = useLoaded(`buckets ${at.bucket}`, bucketsThere);
  const facts = buckets.value?.find(({ name }) => name === at.bucket);
  const isCache = !!facts?.cache;
  // A cache refuses listings, so the list waits until the kind of the bucket is known.
  const isKindPending = buckets.value === undefined && buckets.error === "";
  const listed = isCache || isKindPending ? { ...at, bucket: "" } : at;
  const pages = usePages(listed, readLevel);
  useChanges(listed, pages.again);
  const openId = at.key === undefined ? "" : identityOf(at.key);
  const close = (): void => {
    move({ key: undefined });
    document.querySelector<HTMLElement>(`[data-key="${openId}"]`)?.focus();
  };
  useShortcuts(at.key === undefined ? undefined : close);
  useFirstBucket(at, buckets.value);
  return (
    <div class="keys">
      <div class="keys-head">
        <h1>Keys</h1>
        {session.may("write") && <NewKey at={at} />}
      </div>
      <Scopes />
      <KeySearch
        {...{ at, readLevel, writeLevel }}
        buckets={buckets.value ?? []}
        onReadLevel={setReadLevel}
        onWriteLevel={setWriteLevel}
      />
      <div class={`keys-both ${at.key === undefined ? "" : "is-open"}`}>
        <Listing {...{ at, pages, openId, isCache }} buckets={buckets} />
        {at.key !== undefined && BUCKET_NAME.test(at.bucket) && (
          <KeyPanel
            key={`${at.bucket}/${openId}/${at.isNew}`}
            stored={new KeyOfBucket(at.bucket, at.key)}
            {...{ readLevel, writeLevel }}
            isNew={at.isNew}
            mayHoldCrdts={facts === undefined || kindOf(facts) === "ordinary"}
            whyReadOnly={whyReadOnly(facts)}
            onClose={close}
            onChanged={pages.again}
          />
        )}
      </div>
      <HotKeys />
    </div>
  );
}

function whyReadOnly(facts: BucketFacts | undefined): string {
  if (!session.may("write")) return 'This token lacks the role "write".';
  return facts?.readOnly === true ? "This bucket is read-only." : "";
}

/**
 * Selects the token's first scope, or a bucket with keys, if the URL names none. It adds no history
 * entry, so the back button does not stop here.
 */
function useFirstBucket(at: KeysPlace, buckets: readonly BucketFacts[] | undefined): void {
  const scope = session.holder?.scopes?.[0];
  const first = scope?.bucket ?? bucketToBrowse(buckets ?? []);
  useEffect(() => {
    if (keysPlaceHere().bucket === "" && first !== undefined)
      move({ bucket: first, ...(scope && { prefix: keyOfText(scope.prefix) }) }, "no step back");
  }, [at.bucket, first]);
}

/** `/` focuses the search unless the user is typing. Esc closes the open key, unless it is being edited. */
function useShortcuts(close: (() => void) | undefined): void {
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.ctrlKey || event.altKey || event.metaKey || event.defaultPrevented) return;
      const isTyping = event.target instanceof Element && event.target.matches(TYPED);
      if (event.key === "/" && !isTyping) {
        event.preventDefault();
        document.querySelector<HTMLElement>("[data-search]")?.focus();
      } else if (
        event.key === "Escape" &&
        document.querySelector("dialog[open], .editor") === null
      ) {
        close?.();
      }
    };
    window.addEventListener("keydown", onKey);
    return () => window.removeEventListener("keydown", onKey);
  });
}

const NO_SUCH_NAME =
  "The bucket name is invalid. A name has up to 63 characters of a-z, 0-9, dot, underscore and " +
  'hyphen, and starts with a letter or a digit. It may end in ":grouped".';
const TYPED = "input, textarea, select, [contenteditable]";

interface Pages extends Loaded<ListAnswer> {
  readonly id: string;
  /** The number of the page, in words that say if the rows are still those of another one. */
  readonly position: string;
  readonly next: (() => void) | undefined;
  readonly back: (() => void) | undefined;
}

/** The rows of a page. The document never holds more. */
const PAGE_KEYS = 100;

/** A cursor leads only forward; the ones that led here lead back. */
function usePages(at: KeysPlace, level: Level): Pages {
  const { bucket, prefix, delimiter } = at;
  const listId = !BUCKET_NAME.test(bucket)
    ? ""
    : `${bucket} ${delimiter} ${identityOf(prefix)} ${level}`;
  const [walked, setWalked] = useState({ listId: "", cursors: [] as readonly string[] });
  const cursors = walked.listId === listId ? walked.cursors : [];
  const cursor = cursors.at(-1) ?? "";
  const id = listId === "" ? "" : `${listId} ${cursor}`;
  const page = useLoaded(id, (signal) => {
    const options = {
      ...{ prefix: prefix.bytes, delimiter, signal, limit: PAGE_KEYS },
      ...(level !== "" && { consistency: level }),
    };
    return filledPage((from) => client.list(bucket, { ...options, cursor: from }), cursor);
  });
  // Until the next page is here the one before stays, so the page does not jump while one types.
  const last = useRef({ bucket, value: page.value });
  const isAwaited = page.value === undefined && page.error === "";
  const before = last.current.bucket === bucket && isAwaited ? last.current.value : undefined;
  last.current = { bucket, value: page.value ?? before };
  const next = page.value?.cursor ?? "";
  const walk = (to: readonly string[]) => () => setWalked({ listId, cursors: to });
  return {
    ...page,
    id,
    value: last.current.value,
    position: isAwaited ? `Loading page ${cursors.length + 1}…` : `Page ${cursors.length + 1}`,
    next: next === "" ? undefined : walk([...cursors, next]),
    back: cursors.length === 0 ? undefined : walk(cursors.slice(0, -1)),
  };
}

interface ListingProps {
  readonly at: KeysPlace;
  readonly pages: Pages;
  readonly openId: string;
  /** The keys of a cache cannot be listed. */
  readonly isCache: boolean;
  readonly buckets: Loaded<readonly BucketFacts[]>;
}

function Listing({ at, pages, openId, isCache, buckets }: ListingProps): preact.JSX.Element {
  const { value: page } = pages;
  const isEmpty = page !== undefined && isEmptyPage(page);
  return (
    <section class="card keys-listing" aria-label="List of keys" aria-busy={pages.isLoading}>
      <Crumbs at={at} />
      <Failure words={buckets.error} />
      <Failure words={pages.error} onAgain={pages.again} />
      {page?.partial === true && (
        <p class="notice is-bad" role="alert">
          A part of the ring could not be read: keys are missing from this list.
        </p>
      )}
      {isCache && (
        <p class="soft">
          The keys of a cache cannot be listed. Type a full key above and press Enter.
        </p>
      )}
      {isEmpty && pages.next !== undefined && (
        <p class="soft">Only deleted and expired keys so far. The list goes on.</p>
      )}
      {isEmpty && pages.next === undefined && (
        <p class="soft">No keys here{at.prefix.bytes.length > 0 && " with this prefix"}.</p>
      )}
      {at.bucket !== "" && !BUCKET_NAME.test(at.bucket) && <Failure words={NO_SUCH_NAME} />}
      {at.bucket === "" && buckets.value?.length === 0 && (
        <p class="soft">There are no buckets yet. Type a bucket name above.</p>
      )}
      {page !== undefined && !isEmpty && (
        <KeyList
          {...{ page, openId }}
          pageId={pages.id}
          prefix={at.prefix}
          nowMs={Date.now()}
          onFolder={(prefix) => move({ prefix, key: undefined })}
          onKey={(key) => move({ key })}
        />
      )}
      <Pager position={pages.position} back={pages.back} next={pages.next} />
    </section>
  );
}

/** The breadcrumbs: each parent folder as a link. */
function Crumbs({ at }: { readonly at: KeysPlace }): preact.JSX.Element | null {
  const { bucket, prefix, delimiter } = at;
  if (bucket === "" || prefix.text === undefined || delimiter === "") return null;
  const parts = prefix.text.split(delimiter).slice(0, -1);
  if (parts.length === 0) return null;
  const prefixAt = (depth: number): StoredKey =>
    keyOfText([...parts.slice(0, depth), ""].join(delimiter));
  return (
    <nav class="crumbs" aria-label="Folders">
      {[bucket, ...parts].map((name, depth) => (
        <span key={depth}>
          {depth > 0 && <span class="soft">{delimiter}</span>}
          <a href={hashOf({ bucket, delimiter, prefix: prefixAt(depth) })}>
            {labelOf(keyOfText(name)) || "(empty)"}
          </a>
        </span>
      ))}
    </nav>
  );
}

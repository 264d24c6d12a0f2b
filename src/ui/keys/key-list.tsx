/** A page of a bucket: folders first, then keys, each one button in a list that arrow keys walk through. */
import { useLayoutEffect, useRef } from "preact/hooks";
import { formatBytes } from "../../base/text/rounded.ts";
import type { ListAnswer } from "../../client/client.ts";
import type { ListedJson } from "../../client/wire/listing.ts";
import { type StoredKey, identityOf, keyOfJson, keyOfPrefix, labelOf } from "./stored-key.ts";
import { untilText } from "./words.ts";

export interface KeyListProps {
  readonly page: ListAnswer;
  /** Another page starts at its top. A page that is only read again keeps its position. */
  readonly pageId: string;
  /** The common prefix of the page, shown once above the list. */
  readonly prefix: StoredKey;
  /** Identity of the key that is open, or empty. */
  readonly openId: string;
  readonly nowMs: number;
  readonly onFolder: (folder: StoredKey) => void;
  readonly onKey: (key: StoredKey) => void;
}

const STEPS: Readonly<Record<string, (index: number, count: number) => number>> = {
  ArrowDown: (index, count) => Math.min(index + 1, count - 1),
  ArrowUp: (index) => Math.max(index - 1, 0),
  Home: () => 0,
  End: (_, count) => count - 1,
  PageDown: (index, count) => Math.min(index + 10, count - 1),
  PageUp: (index) => Math.max(index - 10, 0),
};

export function KeyList({
  page,
  pageId,
  prefix,
  openId,
  nowMs,
  onFolder,
  onKey,
}: KeyListProps): preact.JSX.Element {
  const list = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => void list.current?.scrollTo(0, 0), [pageId]);
  const walk = (event: KeyboardEvent): void => {
    const step = STEPS[event.key];
    if (step === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    const rows = [...(list.current?.querySelectorAll("button") ?? [])];
    const index = rows.findIndex((row) => row === document.activeElement);
    rows[step(index, rows.length)]?.focus();
    event.preventDefault();
  };
  return (
    <ul class="plain key-list" ref={list} onKeyDown={walk} aria-label="Keys">
      {page.prefixes?.map(keyOfPrefix).map((folder) => (
        <li key={`folder ${identityOf(folder)}`}>
          <button type="button" class="row key-row" onClick={() => onFolder(folder)}>
            <span class="key-name">
              <span class="folder-mark" aria-hidden="true">
                ▸
              </span>
              <KeyName stored={folder} prefix={prefix} />
            </span>
            <span class="key-note">folder</span>
          </button>
        </li>
      ))}
      {page.keys.map((listed) => (
        <KeyRow key={listed.key ?? listed.keyB64} {...{ listed, prefix, openId, nowMs, onKey }} />
      ))}
    </ul>
  );
}

interface KeyRowProps extends Omit<KeyListProps, "page" | "pageId" | "onFolder"> {
  readonly listed: ListedJson;
}

function KeyRow({ listed, prefix, openId, nowMs, onKey }: KeyRowProps): preact.JSX.Element {
  const key = keyOfJson(listed);
  const id = identityOf(key);
  const siblingCount = Number(listed.siblings);
  return (
    <li>
      <button
        type="button"
        class="row key-row"
        data-key={id}
        aria-current={id === openId ? "true" : undefined}
        onClick={() => onKey(key)}
      >
        <span class="key-name">
          <KeyName stored={key} prefix={prefix} />
          {key.text === undefined && <span class="badge">bytes</span>}
          {siblingCount > 1 && <span class="badge badge-conflict">{siblingCount} siblings</span>}
        </span>
        <span class="key-note">
          {formatBytes(listed.size)}
          {listed.expiresAt && <span>, expires {untilText(listed.expiresAt, nowMs)}</span>}
        </span>
      </button>
    </li>
  );
}

interface KeyNameProps {
  readonly stored: StoredKey;
  readonly prefix: StoredKey;
}

/** The whole name, with the common prefix dimmed. */
export function KeyName({ stored, prefix }: KeyNameProps): preact.JSX.Element {
  const shared = prefix.text ?? "";
  const isBelow = shared !== "" && stored.text?.startsWith(shared) === true;
  if (!isBelow) return <bdi>{labelOf(stored)}</bdi>;
  const rest = stored.text.slice(shared.length);
  return (
    <bdi>
      <span class="soft">{labelOf(prefix)}</span>
      {labelOf({ bytes: stored.bytes, text: rest })}
    </bdi>
  );
}

/** Shows the result of reading a key, with its actions: edit, delete, resolve. */
import { useState } from "preact/hooks";
import { isProblem } from "../api.ts";
import { Confirm } from "../parts/dialog.tsx";
import { Fact } from "../parts/fact.tsx";
import { Failure, type Work } from "../parts/work.tsx";
import { fileNameOf } from "./download.ts";
import {
  type Draft,
  NEW_DRAFT,
  draftOf,
  hasCrdt,
  isEditable,
  mergedDraft,
  textOf,
  valueOfDraft,
  valueOfSibling,
} from "./draft.ts";
import { type Editing, useEditing } from "./editing.ts";
import { Editor } from "./editor.tsx";
import {
  type KeyOfBucket,
  type KeyReading,
  type Level,
  type NewValue,
  type Sibling,
  type Version,
  isSameVersion,
} from "./key-client.ts";
import { SiblingValue } from "./sibling-value.tsx";
import { Siblings, type SiblingsProps } from "./siblings.tsx";
import { labelOf } from "./stored-key.ts";

import { ValueFacts } from "./value-facts.tsx";
import { acksText } from "./words.ts";
import { Button } from "../parts/button.tsx";

export interface KeyContentProps {
  readonly stored: KeyOfBucket;
  readonly reading: KeyReading;
  readonly writeLevel: Level;
  /** An absent key starts in the editor. */
  readonly isNew: boolean;
  readonly work: Work;
  readonly onReload: () => void;
}

const MERGE_HINT =
  "This value combines all siblings. If they differ in a field, the newest sibling wins.";
const CHANGE_HINT =
  "This value is a CRDT. Enter a partial update, which merges with concurrent updates, " +
  'or a whole value as {"replace": VALUE}.';
const replacementOf = (json: string): string => `{"replace": ${json}}`;
const OUTDATED = "The key has changed or expired since the page read it, so it was left as it is.";
const NO_EXPIRY_TO_KEEP =
  "Cannot keep the expiry of a key that is gone: enter a TTL, or empty the field for the bucket's default";

function editingOf(base: Version, title: string, initial: Draft, hint = ""): Editing {
  return { kind: "value", title, hint, initial, draft: initial, base };
}

function mergeEditing(base: Version, siblings: readonly Sibling[]): Editing {
  const draft = mergedDraft(siblings);
  const title = "Merge the siblings";
  if (!hasCrdt(siblings)) return editingOf(base, title, draft, MERGE_HINT);
  const change = { ...NEW_DRAFT, text: replacementOf(draft.text) };
  return { ...editingOf(base, title, change, MERGE_HINT), kind: "change" };
}

function firstEditing({ isNew, reading }: KeyContentProps): Editing | undefined {
  if (!isNew || reading.kind !== "absent") return undefined;
  return editingOf(reading, "Write a value", NEW_DRAFT);
}

/** Each write is conditional on a version that the page has shown, and returns true on success. */
function writesOf({ stored, writeLevel, work }: KeyContentProps) {
  const write = (word: string, act: () => Promise<string>): Promise<boolean> =>
    work.run(async () => {
      try {
        return `${word}: ${acksText(await act())}.`;
      } catch (thrown) {
        throw isProblem(thrown) && thrown.status === 412 ? new Error(OUTDATED) : thrown;
      }
    });
  const put = (word: string, base: Version, value: () => NewValue | Promise<NewValue>) =>
    write(word, async () =>
      stored.put({ ...(await value()), ...stored.conditionOn(base) }, writeLevel),
    );
  const save = ({ kind, draft }: Editing, base: Version): Promise<boolean> =>
    kind === "change"
      ? write("Changed", () => stored.patch(draft.text, base, writeLevel))
      : put("Saved", base, () => {
          const isKept = draft.ttl.trim().toLowerCase() === "keep";
          if (base.kind === "absent" && isKept) throw new Error(NO_EXPIRY_TO_KEEP);
          return valueOfDraft(draft, base.context);
        });
  const remove = (base: Version): Promise<boolean> =>
    write("Deleted", () => stored.delete(stored.conditionOn(base), writeLevel));
  const keep = (sibling: Sibling, found: Found): Promise<boolean> => {
    const { siblings, context } = found;
    if (sibling.isDeleted) return remove(found);
    if (!hasCrdt(siblings))
      return put("Resolved", found, () => valueOfSibling(sibling, siblings, context));
    return write("Resolved", () => stored.patch(replacementOf(textOf(sibling)), found, writeLevel));
  };
  return { keep, save, remove };
}

export function KeyContent(props: KeyContentProps): preact.JSX.Element {
  const { stored, reading, work, onReload } = props;
  const [editing, setEditing] = useEditing(stored.path, firstEditing(props));
  const [deleting, setDeleting] = useState<Version>();
  const siblings = reading.kind === "found" ? reading.siblings : [];
  const { isBusy, failed, done } = work;
  const { keep, save, remove } = writesOf(props);
  const merge = (): void => setEditing(mergeEditing(reading, siblings));
  const saveOn = (open: Editing, base: Version): void =>
    void save(open, base).then((isDone) => isDone && setEditing(undefined));
  return (
    <>
      {editing === undefined && <Failure words={failed} />}
      <Reading
        reading={reading}
        isBusy={isBusy || editing !== undefined}
        fileName={fileNameOf(stored.key)}
        onKeep={(sibling) => reading.kind === "found" && void keep(sibling, reading)}
        onMerge={merge}
      />
      <div class="said" aria-live="polite">
        {done !== "" && <p class="notice">{done}</p>}
      </div>
      {editing === undefined ? (
        <Actions
          {...{ reading, isBusy, onReload }}
          onEdit={setEditing}
          onDelete={() => setDeleting(reading)}
        />
      ) : (
        <Editor
          {...{ editing, work }}
          notice={
            <Outdated {...{ editing, reading, isBusy }} onSave={() => saveOn(editing, reading)} />
          }
          onDraft={(draft) => setEditing({ ...editing, draft })}
          onSubmit={() => saveOn(editing, editing.base)}
          onCancel={() => setEditing(undefined)}
        />
      )}
      {deleting !== undefined && (
        <ConfirmDelete
          stored={stored}
          onAnswer={(isYes) => (setDeleting(undefined), isYes && void remove(deleting))}
        />
      )}
    </>
  );
}

interface OutdatedProps {
  readonly editing: Editing;
  readonly reading: KeyReading;
  readonly isBusy: boolean;
  readonly onSave: () => void;
}

/** The way on for a draft whose key has changed. It has its own button, so a second press of Save replaces nothing. */
function Outdated({ editing, reading, isBusy, onSave }: OutdatedProps): preact.JSX.Element | null {
  if (editing.kind === "change" || isSameVersion(editing.base, reading)) return null;
  const isGone = reading.kind === "absent";
  return (
    <p class="notice is-warn">
      {isGone ? "The value that you edited is gone." : "The key now has the value above."} Your
      draft is kept.{" "}
      <Button disabled={isBusy} onClick={onSave}>
        {isGone ? "Create the key again" : "Replace that value"}
      </Button>
    </p>
  );
}

interface ConfirmDeleteProps {
  readonly stored: KeyOfBucket;
  readonly onAnswer: (isYes: boolean) => void;
}

function ConfirmDelete({ stored, onAnswer }: ConfirmDeleteProps): preact.JSX.Element {
  return (
    <Confirm
      title={`Delete ${stored.bucket}/${labelOf(stored.key)}?`}
      action="Delete"
      isDanger
      onAnswer={onAnswer}
    >
      <p>The key is deleted on every node, unless it has changed since the page read it.</p>
    </Confirm>
  );
}

type Found = Extract<KeyReading, { kind: "found" }>;

interface ReadingProps extends Pick<SiblingsProps, "fileName" | "isBusy" | "onKeep" | "onMerge"> {
  readonly reading: KeyReading;
}

const onlyValue = (reading: KeyReading): Sibling | undefined =>
  reading.kind === "found" && reading.siblings.length === 1 ? reading.siblings[0] : undefined;

function Reading({ reading, fileName, isBusy, onKeep, onMerge }: ReadingProps): preact.JSX.Element {
  const nowMs = Date.now();
  if (reading.kind === "absent")
    return (
      <p class="notice">
        {reading.isDeleted ? "This key is deleted or has expired." : "There is no such key."}
      </p>
    );
  if (reading.kind === "too-large")
    return (
      <p class="notice">
        The siblings of this key are too large for this page. Read them with <code>hutch get</code>{" "}
        or <code>curl</code>.
      </p>
    );
  const only = onlyValue(reading);
  if (only === undefined)
    return (
      <>
        <Siblings siblings={reading.siblings} {...{ fileName, nowMs, isBusy, onKeep, onMerge }} />
        <dl class="key-facts">
          <ReadingFacts reading={reading} />
        </dl>
      </>
    );
  return (
    <>
      <SiblingValue sibling={only} fileName={fileName} label="Value" />
      <ValueFacts sibling={only} nowMs={nowMs}>
        <ReadingFacts reading={reading} />
      </ValueFacts>
    </>
  );
}

function ReadingFacts({ reading }: { readonly reading: Found }): preact.JSX.Element {
  const { etag, context, replies, node } = reading;
  return (
    <>
      <Fact name="ETag">
        <code class="one-line">{etag}</code>
      </Fact>
      <Fact name="Replies">
        <code>{replies}</code> to <code>{node}</code>
      </Fact>
      <Fact name="Context">
        <code class="one-line" title={context}>
          {context}
        </code>
      </Fact>
    </>
  );
}

interface ActionsProps extends Pick<KeyContentProps, "reading" | "onReload"> {
  readonly isBusy: boolean;
  readonly onEdit: (editing: Editing) => void;
  readonly onDelete: () => void;
}

function Actions(props: ActionsProps): preact.JSX.Element {
  const { reading, isBusy, onEdit, onDelete, onReload } = props;
  const edit = (title: string, initial: Draft): void => onEdit(editingOf(reading, title, initial));
  const change = (): void =>
    onEdit({ ...editingOf(reading, "Change the value", NEW_DRAFT, CHANGE_HINT), kind: "change" });
  const only = onlyValue(reading);
  return (
    <div class="actions">
      {only?.isMerged === true && (
        <Button disabled={isBusy} onClick={change}>
          Change
        </Button>
      )}
      {only !== undefined && !only.isMerged && isEditable(only) && (
        <Button disabled={isBusy} onClick={() => edit("Edit the value", draftOf(only))}>
          Edit
        </Button>
      )}
      {reading.kind === "absent" && (
        <Button disabled={isBusy} onClick={() => edit("Write a value", NEW_DRAFT)}>
          Write a value
        </Button>
      )}
      {reading.kind !== "absent" && (
        <Button kind="danger" disabled={isBusy} onClick={onDelete}>
          Delete
        </Button>
      )}
      <Button kind="quiet" disabled={isBusy} onClick={onReload}>
        Read again
      </Button>
    </div>
  );
}

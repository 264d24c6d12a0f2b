/** Shows the result of reading a key, with its actions: edit, delete, resolve. */
import { useState } from "preact/hooks";
import { Confirm } from "../parts/dialog.tsx";
import { Fact } from "../parts/fact.tsx";
import { Failure } from "../parts/work.tsx";
import { Attempts } from "./attempts.ts";
import { fileNameOf } from "./download.ts";
import {
  type Draft,
  NEW_DRAFT,
  draftOf,
  hasCrdt,
  isEditable,
  mergedDraft,
  replacementOf,
} from "./draft.ts";
import { type Editing, useEditing } from "./editing.ts";
import { Editor } from "./editor.tsx";
import {
  type Found,
  type KeyOfBucket,
  type KeyReading,
  type Sibling,
  type Version,
  isSameVersion,
} from "./key-client.ts";
import { type Writer, writesOf } from "./key-writes.ts";
import { SiblingValue } from "./sibling-value.tsx";
import { Siblings, type SiblingsProps } from "./siblings.tsx";
import { labelOf } from "./stored-key.ts";

import { ValueFacts } from "./value-facts.tsx";
import { Button } from "../parts/button.tsx";

export interface KeyContentProps extends Writer {
  readonly reading: KeyReading;
  /** An absent key starts in the editor. */
  readonly isNew: boolean;
  /** "" if the key can be written. */
  readonly whyReadOnly: string;
  readonly onReload: () => void;
}

const MERGE_HINT =
  "This value combines all siblings. If they differ in a field, the newest sibling wins.";
const CHANGE_HINT =
  "This value is a CRDT. Enter a partial update, which merges with concurrent updates, " +
  'or a whole value as {"replace": VALUE}.';

function editingOf(base: Version, title: string, initial: Draft, hint = ""): Editing {
  return { kind: "value", title, hint, initial, draft: initial, base, attempts: new Attempts() };
}

function mergeEditing(base: Version, siblings: readonly Sibling[]): Editing {
  const draft = mergedDraft(siblings);
  const title = "Merge the siblings";
  const hint = `${MERGE_HINT} The expiry is the latest of theirs: ${draft.ttl}.`;
  if (!hasCrdt(siblings)) return editingOf(base, title, draft, hint);
  const change = { ...NEW_DRAFT, text: replacementOf(draft.text) };
  return { ...editingOf(base, title, change, hint), kind: "change" };
}

function firstEditing({ isNew, reading }: KeyContentProps): Editing | undefined {
  if (!isNew || reading.kind !== "absent") return undefined;
  return editingOf(reading, "Write a value", NEW_DRAFT);
}

export function KeyContent(props: KeyContentProps): preact.JSX.Element {
  const { stored, reading, whyReadOnly, work, onReload } = props;
  const [kept, setEditing] = useEditing(stored.path, firstEditing(props));
  const mayWrite = whyReadOnly === "";
  const editing = mayWrite ? kept : undefined;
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
      <Taken {...props} />
      <Reading
        {...{ reading, mayWrite }}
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
          {...{ reading, isBusy, whyReadOnly, onReload }}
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

/** Says that "New key" has opened an existing one, until that is written. */
function Taken({ isNew, reading }: KeyContentProps): preact.JSX.Element | null {
  const [first] = useState<Version>(reading);
  if (!isNew || first.kind === "absent" || !isSameVersion(first, reading)) return null;
  return <p class="notice is-warn">This key exists already, so no new one was created.</p>;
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

interface ReadingProps extends Omit<SiblingsProps, "siblings" | "nowMs"> {
  readonly reading: KeyReading;
}

const onlyValue = (reading: KeyReading): Sibling | undefined =>
  reading.kind === "found" && reading.siblings.length === 1 ? reading.siblings[0] : undefined;

function Reading({ reading, ...others }: ReadingProps): preact.JSX.Element {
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
        <Siblings siblings={reading.siblings} nowMs={nowMs} {...others} />
        <dl class="key-facts">
          <ReadingFacts reading={reading} />
        </dl>
      </>
    );
  return (
    <>
      <SiblingValue sibling={only} fileName={others.fileName} label="Value" />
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

interface ActionsProps extends Pick<KeyContentProps, "reading" | "whyReadOnly" | "onReload"> {
  readonly isBusy: boolean;
  readonly onEdit: (editing: Editing) => void;
  readonly onDelete: () => void;
}

function Actions(props: ActionsProps): preact.JSX.Element {
  const { reading, isBusy, whyReadOnly, onEdit, onDelete, onReload } = props;
  const edit = (title: string, initial: Draft): void => onEdit(editingOf(reading, title, initial));
  const change = (): void =>
    onEdit({ ...editingOf(reading, "Change the value", NEW_DRAFT, CHANGE_HINT), kind: "change" });
  const only = onlyValue(reading);
  const reload = (
    <Button kind="quiet" disabled={isBusy} onClick={onReload}>
      Read again
    </Button>
  );
  if (whyReadOnly !== "")
    return (
      <div class="actions">
        {reload}
        <span class="soft">{whyReadOnly}</span>
      </div>
    );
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
      {reload}
    </div>
  );
}

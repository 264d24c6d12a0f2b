/** Shows the result of reading a key, with its actions: edit, delete, resolve. */
import { useState } from "preact/hooks";
import { Confirm } from "../parts/dialog.tsx";
import { Fact } from "../parts/fact.tsx";
import { Failure } from "../parts/work.tsx";
import { Attempts } from "./attempts.ts";
import { fileNameOf } from "./download.ts";
import { type Draft, NEW_DRAFT, draftOf, mergedDraft, whyNotEditable } from "./draft.ts";
import { type Editing, isChanged, replacesValue, setEditing, useEditing } from "./editing.ts";
import { Editor } from "./editor.tsx";
import { leavesNoValue } from "./empty-value.ts";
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
  /** A newer reading is on its way. */
  readonly isReading: boolean;
  /** False if the bucket is known to be of a kind without CRDTs. */
  readonly mayHoldCrdts: boolean;
  /** An absent key starts in the editor. */
  readonly isNew: boolean;
  /** "" if the key can be written. */
  readonly whyReadOnly: string;
  readonly onReload: () => void;
}

const MERGE_HINT =
  "This value combines all siblings. If they differ in a field, the newest sibling wins.";
const CHANGE_HINT =
  "This value is a CRDT. Enter a partial update, which merges with concurrent updates.";

function editingOf(base: Version, title: string, initial: Draft, hint = ""): Editing {
  return { kind: "value", title, hint, initial, draft: initial, base, attempts: new Attempts() };
}

function mergeEditing(base: Version, siblings: readonly Sibling[]): Editing {
  const draft = mergedDraft(siblings);
  const hint = `${MERGE_HINT} The expiry is the latest of theirs: ${draft.ttl}.`;
  return editingOf(base, "Merge the siblings", draft, hint);
}

function firstEditing({ isNew, reading }: KeyContentProps): Editing | undefined {
  if (!isNew || reading.kind !== "absent") return undefined;
  return editingOf(reading, "Write a value", NEW_DRAFT);
}

export function KeyContent(props: KeyContentProps): preact.JSX.Element {
  const { stored, reading, whyReadOnly, work, onReload } = props;
  const kept = useEditing(stored.path, firstEditing(props));
  const edit = (next: Editing | undefined): void => setEditing(stored.path, next);
  const mayWrite = whyReadOnly === "";
  const editing = mayWrite ? kept : undefined;
  const [deleting, setDeleting] = useState<KeyReading>();
  const siblings = reading.kind === "found" ? reading.siblings : [];
  const { isBusy, failed } = work;
  const { keep, save, remove } = writesOf(props);
  const onDelete = (): void => setDeleting(reading);
  return (
    <>
      {editing === undefined && <Failure words={failed} />}
      <Taken {...props} />
      <Reading
        {...{ reading, mayWrite, onDelete }}
        isBusy={isBusy || editing !== undefined}
        fileName={fileNameOf(stored.key)}
        onKeep={(sibling) => reading.kind === "found" && keep(sibling, reading)}
        onMerge={() => edit(mergeEditing(reading, siblings))}
      />
      <Done words={work.done} hasDraft={editing !== undefined && isChanged(editing)} />
      {editing === undefined ? (
        <Actions {...{ reading, isBusy, whyReadOnly, onReload, onDelete }} onEdit={edit} />
      ) : (
        <OpenEditor {...props} {...{ editing, save }} onEdit={edit} />
      )}
      {deleting !== undefined && (
        <ConfirmDelete
          stored={stored}
          reading={deleting}
          onAnswer={(isYes) => (setDeleting(undefined), isYes && remove(deleting))}
        />
      )}
    </>
  );
}

interface OpenEditorProps extends KeyContentProps {
  readonly editing: Editing;
  readonly save: (editing: Editing, base: Version) => void;
  readonly onEdit: (editing: Editing | undefined) => void;
}

function OpenEditor(props: OpenEditorProps): preact.JSX.Element {
  const { stored, editing, reading, isReading, mayHoldCrdts, work, save, onEdit } = props;
  const [askedBase, ask] = useState<Version>();
  const saveOver = (base: Version): void =>
    leavesNoValue(editing, reading) ? ask(base) : save(editing, base);
  return (
    <>
      <Editor
        {...{ editing, work, mayHoldCrdts }}
        notice={
          !isReading && (
            <Outdated
              {...{ editing, reading }}
              isBusy={work.isBusy}
              onSave={() => saveOver(reading)}
            />
          )
        }
        onDraft={(draft) => onEdit({ ...editing, draft })}
        onSubmit={() => saveOver(editing.base)}
        onCancel={() => onEdit(undefined)}
      />
      {askedBase !== undefined && (
        <Confirm
          title={`Leave ${stored.bucket}/${labelOf(stored.key)} without a value?`}
          action="Save"
          isDanger
          onAnswer={(isYes) => (ask(undefined), isYes && save(editing, askedBase))}
        >
          <p>A CRDT without members or fields leaves no value, so the key will read as deleted.</p>
        </Confirm>
      )}
    </>
  );
}

/** The result of the last write, which does not cover what was typed after it began. */
function Done({ words, hasDraft }: { readonly words: string; readonly hasDraft: boolean }) {
  return (
    <div class="said" aria-live="polite">
      {words !== "" && (
        <p class={hasDraft ? "notice is-warn" : "notice"}>
          {words}
          {hasDraft && " Your later changes in the editor are not saved yet."}
        </p>
      )}
    </div>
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
  if (!replacesValue(editing) || isSameVersion(editing.base, reading)) return null;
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
  readonly reading: KeyReading;
  readonly onAnswer: (isYes: boolean) => void;
}

function ConfirmDelete({ stored, reading, onAnswer }: ConfirmDeleteProps): preact.JSX.Element {
  const hasSiblings = onlyValue(reading) === undefined;
  return (
    <Confirm
      title={`Delete ${stored.bucket}/${labelOf(stored.key)}?`}
      action="Delete"
      isDanger
      onAnswer={onAnswer}
    >
      <p>
        The key is deleted on every node{hasSiblings && ", with all its siblings"}, unless it has
        changed since the page read it.
      </p>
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
  const whyNot = only === undefined ? "" : whyNotEditable(only);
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
      {only !== undefined && whyNot === "" && (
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
      {whyNot !== "" && <span class="soft">This value cannot be edited here: {whyNot}.</span>}
    </div>
  );
}

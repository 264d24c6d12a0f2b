/** Shows the result of reading a key, with its actions: edit, delete, resolve. */
import { useState } from "preact/hooks";
import { Confirm } from "../parts/dialog.tsx";
import { Fact } from "../parts/fact.tsx";

import { Failure, type Work } from "../parts/work.tsx";
import { fileNameOf } from "./download.ts";
import {
  type Draft,
  NEW_DRAFT,
  draftOf,
  isEditable,
  mergedDraft,
  valueOfDraft,
  valueOfSibling,
} from "./draft.ts";
import { ChangeEditor, Editor } from "./editor.tsx";
import {
  type KeyOfBucket,
  type KeyReading,
  type Level,
  type NewValue,
  type Sibling,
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

/** An editor that is open: on what, and under which title. */
interface Editing {
  readonly title: string;
  readonly hint: string;
  readonly initial: Draft;
  /** The context of the read that was shown when the editor opened. A later read must not replace it. */
  readonly context: string;
}

const MERGE_HINT =
  "This value combines all siblings. If they differ in a field, the newest sibling wins.";

function firstEditing({ isNew, reading: { kind, context } }: KeyContentProps): Editing | undefined {
  if (!isNew || kind !== "absent") return undefined;
  return { title: "Write a value", hint: "", initial: NEW_DRAFT, context };
}

export function KeyContent(props: KeyContentProps): preact.JSX.Element {
  const { stored, reading, writeLevel, work, onReload } = props;
  const [open, setOpen] = useState<Editing | "change" | "delete" | undefined>(firstEditing(props));
  const isEditing = open !== undefined && open !== "delete";
  const siblings = reading.kind === "found" ? reading.siblings : [];
  const context = reading.context;
  const { isBusy, failed, done } = work;
  const close = (): void => setOpen(undefined);
  /** Returns true on success. */
  const write = (word: string, act: () => Promise<string>): Promise<boolean> =>
    work.run(async () => `${word}: ${acksText(await act())}.`);
  const put = (word: string, value: () => NewValue | Promise<NewValue>): Promise<boolean> =>
    write(word, async () => stored.put(await value(), writeLevel));
  const change = (text: string): Promise<boolean> =>
    write("Changed", () => stored.patch(text, writeLevel));
  const remove = (): void => void write("Deleted", () => stored.delete(context, writeLevel));
  const keep = (sibling: Sibling): void => {
    if (sibling.isDeleted) remove();
    else void put("Resolved", () => valueOfSibling(sibling, siblings, context));
  };
  const edit = (title: string, initial: Draft, hint = ""): void =>
    setOpen({ title, hint, initial, context });
  return (
    <>
      {!isEditing && <Failure words={failed} />}
      <Reading
        {...{ reading, isBusy }}
        fileName={fileNameOf(stored.key)}
        onKeep={keep}
        onMerge={() => edit("Merge the siblings", mergedDraft(siblings), MERGE_HINT)}
      />
      <div class="said" aria-live="polite">
        {done !== "" && <p class="notice">{done}</p>}
      </div>
      {!isEditing && <Actions {...{ reading, isBusy, onReload }} onEdit={edit} onOpen={setOpen} />}
      {open === "change" && (
        <ChangeEditor
          work={work}
          onCancel={close}
          onChange={(text) => void change(text).then((isDone) => isDone && close())}
        />
      )}
      {typeof open === "object" && (
        <Editor
          {...{ ...open, work }}
          onCancel={close}
          onSave={(draft) =>
            void put("Saved", () => valueOfDraft(draft, open.context)).then(
              (isDone) => isDone && close(),
            )
          }
        />
      )}
      {open === "delete" && (
        <ConfirmDelete stored={stored} onAnswer={(isYes) => (close(), isYes && remove())} />
      )}
    </>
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
      <p>
        The version that you read is deleted on every node. A value that another client has written
        since stays.
      </p>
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
  readonly onEdit: (title: string, draft: Draft) => void;
  readonly onOpen: (what: "change" | "delete") => void;
}

function Actions(props: ActionsProps): preact.JSX.Element {
  const { reading, isBusy, onEdit, onOpen, onReload } = props;
  const only = onlyValue(reading);
  return (
    <div class="actions">
      {only?.isMerged === true && (
        <Button disabled={isBusy} onClick={() => onOpen("change")}>
          Change
        </Button>
      )}
      {only !== undefined && !only.isMerged && isEditable(only) && (
        <Button disabled={isBusy} onClick={() => onEdit("Edit the value", draftOf(only))}>
          Edit
        </Button>
      )}
      {reading.kind === "absent" && (
        <Button disabled={isBusy} onClick={() => onEdit("Write a value", NEW_DRAFT)}>
          Write a value
        </Button>
      )}
      {reading.kind !== "absent" && (
        <Button kind="danger" disabled={isBusy} onClick={() => onOpen("delete")}>
          Delete
        </Button>
      )}
      <Button kind="quiet" disabled={isBusy} onClick={onReload}>
        Read again
      </Button>
    </div>
  );
}

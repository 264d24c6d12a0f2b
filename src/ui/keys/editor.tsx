/** Editors for one value: for its text, and for an update to a CRDT. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Button } from "../parts/button.tsx";
import { Failure, type Work } from "../parts/work.tsx";
import type { Draft } from "./draft.ts";

interface EditingProps {
  readonly title: string;
  readonly hint: string;
  readonly work: Work;
  readonly onCancel: () => void;
}

export interface EditorProps extends EditingProps {
  readonly initial: Draft;
  readonly onSave: (draft: Draft) => void;
}

/** Produces a draft, which the caller writes. */
export function Editor({ initial, onSave, ...editing }: EditorProps): preact.JSX.Element {
  const [draft, setDraft] = useState(initial);
  const change = (part: Partial<Draft>): void => setDraft({ ...draft, ...part });
  return (
    <EditorForm {...editing} words={["Save", "Saving…"]} onSubmit={() => onSave(draft)}>
      <label class="field">
        Value
        <textarea
          rows={8}
          spellcheck={false}
          value={draft.text}
          onInput={({ currentTarget }) => change({ text: currentTarget.value })}
        />
      </label>
      <div class="editor-fields">
        <label class="field">
          Type
          <input
            value={draft.contentType}
            onInput={({ currentTarget }) => change({ contentType: currentTarget.value })}
          />
        </label>
        <label class="field">
          TTL
          <input
            value={draft.ttl}
            placeholder="bucket default; 60s, 5m, 7d, keep"
            onInput={({ currentTarget }) => change({ ttl: currentTarget.value })}
          />
        </label>
        <label class="field field-wide">
          <span>
            Metadata, one <code>name: value</code> per line
          </span>
          <textarea
            rows={2}
            spellcheck={false}
            value={draft.meta}
            onInput={({ currentTarget }) => change({ meta: currentTarget.value })}
          />
        </label>
      </div>
    </EditorForm>
  );
}

export interface ChangeEditorProps extends Pick<EditingProps, "work" | "onCancel"> {
  readonly onChange: (change: string) => void;
}

const EXAMPLES = [
  '{"increment":1}',
  '{"increment":{"tea":2},"delete":["milk"]}',
  '{"add":["new"],"remove":["old"]}',
  '{"set":{"name":"Ann"}}',
];

/** The input is a partial update, which merges with concurrent ones. */
export function ChangeEditor({ onChange, ...editing }: ChangeEditorProps): preact.JSX.Element {
  const [change, setChange] = useState("");
  return (
    <EditorForm
      {...editing}
      title="Change the value"
      hint="This value is a CRDT. Enter a partial update, which merges with concurrent updates."
      words={["Change", "Changing…"]}
      isReady={change.trim() !== ""}
      onSubmit={() => onChange(change)}
    >
      <label class="field">
        Change
        <textarea
          rows={4}
          spellcheck={false}
          placeholder={EXAMPLES.join("\n")}
          value={change}
          onInput={({ currentTarget }) => setChange(currentTarget.value)}
        />
      </label>
    </EditorForm>
  );
}

interface EditorFormProps extends EditingProps {
  /** The button's labels: before it is pressed, and while it works. */
  readonly words: readonly [string, string];
  readonly isReady?: boolean;
  readonly onSubmit: () => void;
  readonly children: ComponentChildren;
}

function EditorForm(props: EditorFormProps): preact.JSX.Element {
  const { title, hint, words, work, isReady = true, onSubmit, onCancel, children } = props;
  const form = useRef<HTMLFormElement>(null);
  useEffect(() => form.current?.querySelector("textarea")?.focus(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    onSubmit();
  };
  const keys = (event: KeyboardEvent): void => {
    if (event.key !== "Escape") return;
    event.stopPropagation();
    onCancel();
  };
  return (
    <form class="editor" aria-label={title} ref={form} onSubmit={submit} onKeyDown={keys}>
      <h3>{title}</h3>
      {hint !== "" && <p class="soft">{hint}</p>}
      {children}
      <Failure words={work.failed} />
      <div class="actions">
        <Button type="submit" kind="primary" disabled={work.isBusy || !isReady}>
          {words[work.isBusy ? 1 : 0]}
        </Button>
        <Button onClick={onCancel}>Cancel</Button>
      </div>
    </form>
  );
}

/** Editors for one value: for its text, and for an update to a CRDT. */
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Button } from "../parts/button.tsx";
import { Failure, type Work } from "../parts/work.tsx";
import type { Draft } from "./draft.ts";
import { type Editing, isChanged } from "./editing.ts";

export interface EditorProps {
  readonly editing: Editing;
  readonly work: Work;
  readonly mayHoldCrdts: boolean;
  /** Shown above the buttons. */
  readonly notice: ComponentChildren;
  readonly onDraft: (draft: Draft) => void;
  readonly onSubmit: () => void;
  readonly onCancel: () => void;
}

/** Changes a draft, which the caller writes. */
export function Editor(props: EditorProps): preact.JSX.Element {
  return props.editing.kind === "value" ? <ValueEditor {...props} /> : <ChangeEditor {...props} />;
}

const CRDT_HINT =
  "Enter JSON: an integer, a list or an object. An empty list or object leaves no value. No metadata is kept.";

function ValueEditor(props: EditorProps): preact.JSX.Element {
  const { draft } = props.editing;
  const change = (part: Partial<Draft>): void => props.onDraft({ ...draft, ...part });
  return (
    <EditorForm {...props} words={["Save", "Saving…"]}>
      <label class="field">
        Value
        <textarea
          rows={8}
          spellcheck={false}
          value={draft.text}
          onInput={({ currentTarget }) => change({ text: currentTarget.value })}
        />
      </label>
      {(props.mayHoldCrdts || draft.isCrdt) && (
        <label class="editor-switch">
          <input
            type="checkbox"
            checked={draft.isCrdt}
            onChange={({ currentTarget }) => change({ isCrdt: currentTarget.checked })}
          />
          Store as a CRDT, which applications can PATCH
        </label>
      )}
      {draft.isCrdt && <p class="soft">{CRDT_HINT}</p>}
      <ValueFields editing={props.editing} change={change} />
    </EditorForm>
  );
}

interface ValueFieldsProps {
  readonly editing: Editing;
  readonly change: (part: Partial<Draft>) => void;
}

function ValueFields({ editing: { draft, base }, change }: ValueFieldsProps): preact.JSX.Element {
  const withoutTtl = draft.isCrdt && base.kind !== "absent" ? "unchanged" : "bucket default";
  return (
    <div class="editor-fields">
      {!draft.isCrdt && (
        <label class="field">
          Type
          <input
            value={draft.contentType}
            onInput={({ currentTarget }) => change({ contentType: currentTarget.value })}
          />
        </label>
      )}
      <label class="field">
        TTL
        <input
          value={draft.ttl}
          placeholder={`${withoutTtl}; 60s, 5m, 7d, keep, never`}
          onInput={({ currentTarget }) => change({ ttl: currentTarget.value })}
        />
      </label>
      {!draft.isCrdt && (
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
      )}
    </div>
  );
}

const EXAMPLES = [
  '{"increment":1}',
  '{"increment":{"tea":2},"delete":["milk"]}',
  '{"add":["new"],"remove":["old"]}',
  '{"set":{"name":"Ann"}}',
];

/** The input is a partial update, which merges with concurrent ones. */
function ChangeEditor(props: EditorProps): preact.JSX.Element {
  const { draft } = props.editing;
  return (
    <EditorForm {...props} words={["Change", "Changing…"]} isReady={draft.text.trim() !== ""}>
      <label class="field">
        Change
        <textarea
          rows={4}
          spellcheck={false}
          placeholder={EXAMPLES.join("\n")}
          value={draft.text}
          onInput={({ currentTarget }) => props.onDraft({ ...draft, text: currentTarget.value })}
        />
      </label>
    </EditorForm>
  );
}

interface EditorFormProps extends EditorProps {
  /** The button's labels: before it is pressed, and while it works. */
  readonly words: readonly [string, string];
  readonly isReady?: boolean;
  readonly children: ComponentChildren;
}

function EditorForm(props: EditorFormProps): preact.JSX.Element {
  const { editing, words, work, notice, isReady = true, onSubmit, onCancel, children } = props;
  const { title, hint } = editing;
  const form = useRef<HTMLFormElement>(null);
  useEffect(() => form.current?.querySelector("textarea")?.focus(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    onSubmit();
  };
  const keys = (event: KeyboardEvent): void => {
    if (event.key !== "Escape") return;
    event.stopPropagation();
    // Only the button discards what the user has typed.
    if (!isChanged(editing)) onCancel();
  };
  return (
    <form class="editor" aria-label={title} ref={form} onSubmit={submit} onKeyDown={keys}>
      <h3>{title}</h3>
      {hint !== "" && <p class="soft">{hint}</p>}
      {children}
      <Failure words={work.failed} />
      {notice}
      <div class="actions">
        <Button type="submit" kind="primary" disabled={work.isBusy || !isReady}>
          {words[work.isBusy ? 1 : 0]}
        </Button>
        <Button onClick={onCancel}>Cancel</Button>
      </div>
    </form>
  );
}

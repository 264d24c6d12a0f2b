/**
 * Siblings side by side: the content of each, where two of them differ, and one click to decide.
 *
 * No sibling is chosen automatically. Keeping one, or writing a merged value, is conditional on
 * the read that is shown, so a value that came meanwhile is not lost.
 */
import { useState } from "preact/hooks";
import { hasCrdt, isEditable, isMergeable, textOf } from "./draft.ts";
import type { Sibling } from "./key-client.ts";
import { lineDiff } from "./line-diff.ts";
import { SiblingValue } from "./sibling-value.tsx";
import { ValueFacts } from "./value-facts.tsx";
import { jsonOf } from "./value-text.ts";
import { Button } from "../parts/button.tsx";
import { Choice } from "../parts/choice.tsx";

export interface SiblingsProps {
  readonly siblings: readonly Sibling[];
  readonly fileName: string;
  readonly nowMs: number;
  readonly isBusy: boolean;
  readonly mayWrite: boolean;
  readonly onKeep: (sibling: Sibling) => void;
  readonly onMerge: () => void;
  /** Asks first. */
  readonly onDelete: () => void;
}

/** `A`, `B`, ...; above 26 by number. */
export const letterOf = (index: number): string =>
  index < 26 ? String.fromCharCode(65 + index) : String(index + 1);

export function Siblings(props: SiblingsProps): preact.JSX.Element {
  const { siblings, fileName, nowMs, isBusy, mayWrite, onKeep, onDelete } = props;
  return (
    <section aria-label="Siblings" class="siblings">
      <p class="notice is-warn">
        <strong>{siblings.length} siblings.</strong> They were written concurrently.
        {mayWrite && adviceOn(siblings)}
      </p>
      <div class="sibling-columns">
        {siblings.map((sibling, index) => (
          <article key={sibling.dot} class="sibling" aria-label={`Sibling ${letterOf(index)}`}>
            <header class="sibling-head">
              <h3>
                {letterOf(index)}
                {index === 0 && <span class="soft"> newest</span>}
                {sibling.isMerged && <span class="soft"> (CRDT)</span>}
              </h3>
              {mayWrite && (
                <Button
                  kind={sibling.isDeleted ? "danger" : "primary"}
                  disabled={isBusy || sibling.unloaded !== undefined}
                  onClick={sibling.isDeleted ? onDelete : () => onKeep(sibling)}
                >
                  {sibling.isDeleted ? "Delete the key" : `Keep ${letterOf(index)}`}
                </Button>
              )}
            </header>
            {sibling.isDeleted ? (
              <p class="notice">Deleted or expired.</p>
            ) : (
              <SiblingValue
                {...{ sibling, fileName }}
                label={`Value of sibling ${letterOf(index)}`}
              />
            )}
            <ValueFacts sibling={sibling} nowMs={nowMs} />
          </article>
        ))}
      </div>
      <Differences siblings={siblings} />
      {mayWrite && <Merge {...props} />}
    </section>
  );
}

function adviceOn(siblings: readonly Sibling[]): string {
  let advice = " Keep one, or merge them.";
  if (hasCrdt(siblings))
    advice +=
      " One is a CRDT. If you keep a plain value, applications cannot PATCH it. A merged value is stored as a CRDT, " +
      "without metadata.";
  if (siblings.some(({ unloaded }) => unloaded))
    advice += " To keep a large value, download it and write it again with the context below.";
  return advice;
}

function Merge({ siblings, isBusy, onMerge }: SiblingsProps): preact.JSX.Element {
  return (
    <div class="actions">
      <Button disabled={isBusy || !isMergeable(siblings)} onClick={onMerge}>
        Keep all, merged in an editor
      </Button>
      {!isMergeable(siblings) && (
        <span class="soft">Only short text values can be merged here.</span>
      )}
    </div>
  );
}

/** Lines of a difference in the document; a page is no place for more. */
const DIFFERENCES_MAX = 400;

function comparedText(sibling: Sibling): string | undefined {
  if (!isEditable(sibling)) return undefined;
  const text = textOf(sibling);
  return jsonOf(text) ?? text;
}

const SIGNS = { both: " ", left: "−", right: "+" } as const;

function Differences({ siblings }: Pick<SiblingsProps, "siblings">): preact.JSX.Element {
  const [[left, right], choose] = useState<readonly [number, number]>([0, 1]);
  const [a, b] = [siblings[left], siblings[right]];
  const texts = [a, b].map((each) => (each === undefined ? undefined : comparedText(each)));
  const lines =
    texts[0] === undefined || texts[1] === undefined ? undefined : lineDiff(texts[0], texts[1]);
  const choices = siblings.map((_, index) => [String(index), letterOf(index)] as const);
  return (
    <details class="differences" open>
      <summary>
        Difference of {letterOf(left)} and {letterOf(right)}
      </summary>
      {siblings.length > 2 && (
        <div class="actions">
          <Choice
            name="from"
            value={String(left)}
            options={choices}
            onChange={(index) => choose([Number(index), right])}
          />
          <Choice
            name="to"
            value={String(right)}
            options={choices}
            onChange={(index) => choose([left, Number(index)])}
          />
        </div>
      )}
      {lines === undefined ? (
        <p class="soft">Only text values can be compared.</p>
      ) : (
        <pre class="value diff" tabIndex={0} aria-label="Lines that differ">
          {lines.slice(0, DIFFERENCES_MAX).map(({ side, text }, index) => (
            <div key={index} class={`diff-${side}`}>
              <span class="diff-sign">{SIGNS[side]}</span> {text}
            </div>
          ))}
        </pre>
      )}
    </details>
  );
}

/** A value, as text, indented JSON or hexadecimal. Stored content is only ever rendered as text. */
import { useState } from "preact/hooks";
import { Button } from "../parts/button.tsx";
import { formatBytes } from "../parts/format.ts";
import { type ValueForm, formsOf, shownAs } from "./value-text.ts";

const FORM_NAMES: Readonly<Record<ValueForm, string>> = { text: "Text", json: "JSON", hex: "Hex" };

export interface ValueBoxProps {
  readonly bytes: Uint8Array;
  /** For the name of a downloaded file and for screen readers. */
  readonly label: string;
}

export function ValueBox({ bytes, label }: ValueBoxProps): preact.JSX.Element {
  const forms = formsOf(bytes);
  const [chosen, setChosen] = useState<ValueForm>(forms[0]!);
  const form = forms.includes(chosen) ? chosen : forms[0]!;
  const { text, isCut } = shownAs(bytes, form);
  return (
    <div class="value-box">
      <div class="value-bar">
        <div role="group" aria-label={`Form of ${label}`} class="segments">
          {forms.map((each) => (
            <button
              type="button"
              key={each}
              aria-pressed={each === form}
              onClick={() => setChosen(each)}
            >
              {FORM_NAMES[each]}
            </button>
          ))}
        </div>
        <span class="soft">{formatBytes(bytes.length)}</span>
        <Button kind="quiet" onClick={() => saveAs(bytes)}>
          Download
        </Button>
      </div>
      <pre class={form === "hex" ? "value is-hex" : "value"} tabIndex={0} aria-label={label}>
        {bytes.length === 0 ? <span class="soft">(empty)</span> : text}
      </pre>
      {isCut && <p class="soft">Only the beginning is shown. Download it to see all.</p>}
    </div>
  );
}

/** As bytes without a type, so that no browser renders it under our origin. */
function saveAs(bytes: Uint8Array): void {
  const part = bytes as Uint8Array<ArrayBuffer>; // never a SharedArrayBuffer
  const url = URL.createObjectURL(new Blob([part], { type: "application/octet-stream" }));
  const link = document.createElement("a");
  link.href = url;
  link.download = "value";
  link.click();
  URL.revokeObjectURL(url);
}

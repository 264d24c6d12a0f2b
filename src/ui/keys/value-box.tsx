/** A value, as text, indented JSON, hexadecimal or a raster image. Stored markup is never rendered. */
import { useEffect, useState } from "preact/hooks";
import { formatBytes } from "../../base/text/rounded.ts";
import { Button } from "../parts/button.tsx";
import { saveBytes } from "./download.ts";
import { imageTypeOf } from "./image-type.ts";
import { type ValueForm, formsOf, shownAs } from "./value-text.ts";

const FORM_NAMES: Readonly<Record<ValueForm, string>> = {
  image: "Image",
  text: "Text",
  json: "JSON",
  hex: "Hex",
};

export interface ValueBoxProps {
  readonly bytes: Uint8Array;
  readonly fileName: string;
  /** For screen readers. */
  readonly label: string;
}

export function ValueBox({ bytes, label, fileName }: ValueBoxProps): preact.JSX.Element {
  const forms = formsOf(bytes);
  const [chosen, setChosen] = useState<ValueForm>(forms[0]!);
  const form = forms.includes(chosen) ? chosen : forms[0]!;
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
        <Button kind="quiet" onClick={() => saveBytes(bytes, fileName)}>
          Download
        </Button>
      </div>
      {form === "image" ? (
        <ValueImage {...{ bytes, label }} />
      ) : (
        <ValueText {...{ bytes, label, form }} />
      )}
    </div>
  );
}

type ShownProps = Omit<ValueBoxProps, "fileName">;

function ValueText({ bytes, label, form }: ShownProps & { form: ValueForm }) {
  const { text, isCut } = shownAs(bytes, form);
  return (
    <>
      <pre class={form === "hex" ? "value is-hex" : "value"} tabIndex={0} aria-label={label}>
        {bytes.length === 0 ? <span class="soft">(empty)</span> : text}
      </pre>
      {isCut && <p class="soft">Only the beginning is shown. The download has the whole value.</p>}
    </>
  );
}

function ValueImage({ bytes, label }: ShownProps) {
  const [url, setUrl] = useState("");
  const [brokenUrl, setBrokenUrl] = useState<string>();
  useEffect(() => {
    const part = bytes as Uint8Array<ArrayBuffer>; // never a SharedArrayBuffer
    const created = URL.createObjectURL(new Blob([part], { type: imageTypeOf(bytes)! }));
    setUrl(created);
    return () => URL.revokeObjectURL(created);
  }, [bytes]);
  if (url === brokenUrl) return <p class="notice">The browser cannot decode this image.</p>;
  return (
    <div class="value value-image">
      {url !== "" && <img src={url} alt={label} onError={() => setBrokenUrl(url)} />}
    </div>
  );
}

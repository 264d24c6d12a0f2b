/** The button for a new key. It asks for the name, and opens that key, whose panel has the editor. */
import { useState } from "preact/hooks";
import { BUCKET_NAME } from "../../base/bucket-name.ts";
import { Button } from "../parts/button.tsx";
import { Dialog } from "../parts/dialog.tsx";
import { type KeysPlace, move } from "./keys-place.ts";
import { keyOfText } from "./stored-key.ts";

export function NewKey({ at }: { readonly at: KeysPlace }): preact.JSX.Element {
  const [isAsking, setAsking] = useState(false);
  return (
    <>
      <Button onClick={() => setAsking(true)}>New key</Button>
      {isAsking && <NameDialog at={at} onClose={() => setAsking(false)} />}
    </>
  );
}

interface NameDialogProps {
  readonly at: KeysPlace;
  readonly onClose: () => void;
}

function NameDialog({ at, onClose }: NameDialogProps): preact.JSX.Element {
  const [bucket, setBucket] = useState(at.bucket);
  const [key, setKey] = useState(at.prefix.text ?? "");
  const isBucketValid = BUCKET_NAME.test(bucket);
  const open = (event: Event): void => {
    event.preventDefault();
    onClose();
    const prefix = bucket === at.bucket ? at.prefix : keyOfText("");
    move({ bucket, prefix, key: keyOfText(key), isNew: true });
  };
  return (
    <Dialog title="New key" onCancel={onClose}>
      <form class="stack" onSubmit={open}>
        <label class="field">
          Bucket
          <input
            list="bucket-names"
            value={bucket}
            autocomplete="off"
            spellcheck={false}
            onInput={({ currentTarget }) => setBucket(currentTarget.value.trim())}
          />
        </label>
        {bucket !== "" && !isBucketValid && (
          <p class="soft">
            A bucket name has a-z, 0-9, dot, underscore and hyphen, and may end in ":grouped".
          </p>
        )}
        <label class="field">
          Name of the key
          <input
            value={key}
            autofocus={at.bucket !== ""}
            autocomplete="off"
            spellcheck={false}
            onInput={({ currentTarget }) => setKey(currentTarget.value)}
          />
        </label>
        <div class="actions">
          <Button onClick={onClose}>Cancel</Button>
          <Button kind="primary" type="submit" disabled={key === "" || !isBucketValid}>
            Continue
          </Button>
        </div>
      </form>
    </Dialog>
  );
}

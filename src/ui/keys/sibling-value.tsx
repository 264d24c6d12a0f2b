/** The value of a sibling. A large one is transferred only when the user asks for it. */
import { useState } from "preact/hooks";
import { formatBytes } from "../../base/text/rounded.ts";
import { Button } from "../parts/button.tsx";
import { Failure, useWork } from "../parts/work.tsx";
import { download, fetchBlob } from "./download.ts";
import type { Sibling, Unloaded } from "./key-client.ts";
import { ValueBox, type ValueBoxProps } from "./value-box.tsx";

/** The page does not show a larger value, even on request. */
const SHOWN_BYTES_MAX = 16 * 1024 * 1024;

type Names = Omit<ValueBoxProps, "bytes">;

export function SiblingValue({ sibling, ...names }: Names & { readonly sibling: Sibling }) {
  const { unloaded, content, bytes } = sibling;
  if (unloaded === undefined) return <ValueBox bytes={content ?? bytes} {...names} />;
  return <LargeValue key={unloaded.path} {...unloaded} {...names} />;
}

function LargeValue({ path, sizeBytes, label, fileName }: Names & Unloaded) {
  const [bytes, setBytes] = useState<Uint8Array>();
  const { run, isBusy, failed } = useWork(() => undefined);
  if (bytes !== undefined) return <ValueBox {...{ bytes, label, fileName }} />;
  const show = async (): Promise<void> =>
    setBytes(new Uint8Array(await (await fetchBlob(path)).arrayBuffer()));
  return (
    <div class="value-box">
      <div class="notice actions large-value" aria-busy={isBusy}>
        <span>
          {isBusy ? "Transferring" : "Large value:"} <strong>{formatBytes(sizeBytes)}</strong>
        </span>
        {sizeBytes <= SHOWN_BYTES_MAX && (
          <Button disabled={isBusy} onClick={() => void run(show)}>
            Show
          </Button>
        )}
        <Button disabled={isBusy} onClick={() => void run(() => download(path, fileName))}>
          Download
        </Button>
      </div>
      <Failure words={failed} />
    </div>
  );
}

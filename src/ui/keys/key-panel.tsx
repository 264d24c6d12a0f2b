/**
 * One key: its value or its siblings, their metadata, its replicas, and its actions.
 *
 * Every write is conditional on a reading that the page has shown. After it the key is read
 * again, so the page shows the cluster's state and not what was sent.
 */
import { useEffect, useRef, useState } from "preact/hooks";
import type { KeyOfBucket, Level } from "./key-client.ts";
import { KeyContent } from "./key-content.tsx";
import { KeyExplain } from "./key-explain.tsx";
import { Button } from "../parts/button.tsx";
import { useLoaded } from "../parts/loaded.ts";
import { Failure, useWork } from "../parts/work.tsx";
import { labelOf } from "./stored-key.ts";

export interface KeyPanelProps {
  readonly stored: KeyOfBucket;
  readonly readLevel: Level;
  readonly writeLevel: Level;
  readonly isNew: boolean;
  readonly mayHoldCrdts: boolean;
  /** "" if the key can be written. */
  readonly whyReadOnly: string;
  readonly onClose: () => void;
  /** Something was written, so a list may be old. */
  readonly onChanged: () => void;
}

export function KeyPanel(props: KeyPanelProps): preact.JSX.Element {
  const { stored, readLevel, onClose, onChanged, ...content } = props;
  const heading = useRef<HTMLHeadingElement>(null);
  const { path } = stored;
  useEffect(() => {
    heading.current?.focus({ preventScroll: true });
    heading.current?.scrollIntoView({ block: "nearest" });
  }, [path]);
  const reading = useLoaded(path, (signal) => stored.read(readLevel, signal), {
    version: readLevel,
  });
  const [writes, setWrites] = useState(0);
  const work = useWork(() => {
    setWrites(writes + 1);
    reading.again();
    onChanged();
  });
  return (
    <section class="key-panel card" aria-label="Key">
      <header class="key-head">
        <h2 ref={heading} tabIndex={-1}>
          <span class="soft">{stored.bucket}/</span>
          <bdi>{labelOf(stored.key)}</bdi>
        </h2>
        <Button kind="quiet" onClick={onClose} aria-label="Close key">
          ✕
        </Button>
      </header>
      <Failure words={reading.error} onAgain={reading.again} />
      {reading.value === undefined && reading.error === "" && <p class="soft">Reading…</p>}
      {reading.value !== undefined && (
        <KeyContent
          {...{ ...content, stored, work }}
          reading={reading.value}
          isReading={reading.isLoading}
          onReload={reading.again}
        />
      )}
      <KeyExplain stored={stored} turn={writes} />
    </section>
  );
}

/** The hot keys of this node, from a sample of its requests. */
import type { HotKey } from "../../http/api/live-api.ts";
import { provenCount, writePercent } from "../../base/telemetry/proven-count.ts";
import { useLive } from "../live/live.ts";
import { Card } from "../parts/card.tsx";
import { Meter } from "../parts/meter.tsx";
import { type Column, Table, column, numbers } from "../parts/table.tsx";
import { hashOf } from "./keys-place.ts";
import { keyOfPath, labelOf } from "./stored-key.ts";

const SHOWN_MAX = 10;

export function HotKeys(): preact.JSX.Element | null {
  const { sample } = useLive();
  if (sample === undefined) return null;
  const { samples, sampleEvery } = sample.hotKeys;
  const keys = sample.hotKeys.keys.filter((key) => provenCount(key) > 0);
  const columns: readonly Column<HotKey>[] = [
    column("Key", HotName),
    numbers("Share", (key) => <Meter part={samples === 0 ? 0 : provenCount(key) / samples} />),
    numbers("Writes", (key) => `${writePercent(key)} %`),
  ];
  return (
    <Card title="Hot keys">
      {keys.length === 0 ? (
        <p class="soft">{sample.node} has had no recent requests for keys.</p>
      ) : (
        <>
          <Table
            label="Keys by requests"
            columns={columns}
            rows={keys.slice(0, SHOWN_MAX)}
            keyOf={({ bucket, path }) => `${bucket}/${path}`}
          />
          <p class="soft">This node samples one in {sampleEvery} of its requests.</p>
        </>
      )}
    </Card>
  );
}

function HotName({ bucket, path }: HotKey): preact.JSX.Element {
  const key = keyOfPath(path);
  return (
    <a class="hot-name" href={hashOf({ bucket, key })}>
      <span class="soft">{bucket}/</span>
      <bdi>{labelOf(key)}</bdi>
    </a>
  );
}

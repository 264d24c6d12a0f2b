/** Keys with siblings from concurrent writes, each linked to the view in which they can be merged. */
import { useState } from "preact/hooks";
import { Failure } from "../parts/work.tsx";
import { hashOf } from "../keys/keys-place.ts";
import { useLoaded } from "../parts/loaded.ts";
import { identityOf, labelOf } from "../keys/stored-key.ts";
import { useLive } from "../live/live.ts";
import { Card } from "../parts/card.tsx";
import { counted, listed } from "../parts/format.ts";
import { CONFLICTS_MAX, type Conflict, type Looked, coverageOf, look } from "./look.ts";
import { SampleCarts } from "./sample-carts.tsx";
import { SAMPLE } from "./sample.ts";
import { Button } from "../parts/button.tsx";

export function ConflictsView(): preact.JSX.Element {
  const [before, setBefore] = useState<Looked>();
  const from = before?.next === undefined ? "start" : Object.values(before.next).join(" ");
  const found = useLoaded(`conflicts from ${from}`, (signal) => look(before, signal));
  const looked = found.value ?? before;
  const lookAgain = (): void => {
    setBefore(undefined);
    found.again();
  };
  return (
    <>
      <div class="page-head">
        <h1>Conflicts</h1>
        <p>Concurrent writes to a key are stored as siblings until you keep one or merge them.</p>
      </div>
      <section class="card stack" aria-label="Keys in conflict" aria-busy={found.isLoading}>
        <Failure words={found.error} onAgain={found.again} />
        {looked === undefined && found.error === "" && <p class="soft">Looking…</p>}
        {looked !== undefined && <Found looked={looked} />}
        <div class="actions">
          {looked?.next !== undefined && looked.conflicts.length < CONFLICTS_MAX && (
            <Button disabled={found.isLoading} onClick={() => setBefore(looked)}>
              Look further
            </Button>
          )}
          <Button disabled={found.isLoading} onClick={lookAgain}>
            Scan again
          </Button>
        </div>
      </section>
      {looked !== undefined && (
        <SampleCarts isThere={looked.buckets.includes(SAMPLE.bucket)} onChanged={lookAgain} />
      )}
      <Unread />
    </>
  );
}

/** Writes that replaced a value without creating siblings, because they carried no causal context. */
function Unread(): preact.JSX.Element | null {
  const { sample } = useLive();
  // A node of an earlier version does not count them.
  const count = sample?.replacedUnread ?? 0;
  if (sample === undefined || count === 0) return null;
  return (
    <Card title="Replaced without a conflict">
      <p class="soft">
        {counted(count, "PUT")} without a context replaced a value on {sample.node} since its start.
        To keep both values, send the <code>X-Causal-Context</code> of your read with the PUT.
      </p>
    </Card>
  );
}

function Found({ looked }: { readonly looked: Looked }): preact.JSX.Element {
  const { conflicts, unread } = looked;
  return (
    <>
      <div>
        <h2>{titleOf(conflicts.length, unread.length > 0)}</h2>
        <p class="soft">{coverageOf(looked)}</p>
      </div>
      {unread.length > 0 && (
        <p class="notice is-bad" role="alert">
          Not all keys of {listed(unread)} could be read.
        </p>
      )}
      {conflicts.length > 0 && (
        <ul class="plain conflicts" aria-label="Conflicts">
          {conflicts.map((conflict) => (
            <li key={`${conflict.bucket}/${identityOf(conflict.key)}`}>
              <ConflictLink {...conflict} />
            </li>
          ))}
        </ul>
      )}
    </>
  );
}

function titleOf(count: number, hasUnread: boolean): string {
  if (count === 0) return hasUnread ? "No conflicts in the readable keys" : "No conflicts";
  return `${counted(count, "key")} ${count === 1 ? "has" : "have"} several values`;
}

function ConflictLink({ bucket, key, valueCount }: Conflict): preact.JSX.Element {
  return (
    <a href={hashOf({ bucket, key })}>
      <span>
        <span class="soft">{bucket}/</span>
        <bdi>{labelOf(key)}</bdi>
      </span>
      <span class="soft">{counted(valueCount, "value")}</span>
    </a>
  );
}

/** Keys with siblings from concurrent writes, each linked to the view in which they can be merged. */
import { useState } from "preact/hooks";
import { Failure } from "../parts/work.tsx";
import { hashOf } from "../keys/keys-place.ts";
import { useLoaded } from "../parts/loaded.ts";
import { identityOf, labelOf } from "../keys/stored-key.ts";
import { useLive } from "../live/live.ts";
import { bucketsThere } from "../keys/key-client.ts";
import { type Place, goTo } from "../shell/place.ts";
import { Scopes } from "../session/scopes.tsx";
import { session } from "../session/session.ts";
import { Choice } from "../parts/choice.tsx";
import { Card } from "../parts/card.tsx";
import { counted, listed } from "../parts/format.ts";
import {
  CONFLICTS_MAX,
  type Conflict,
  type Looked,
  coverageOf,
  isComplete,
  look,
  scannable,
} from "./look.ts";
import { SampleCarts } from "./sample-carts.tsx";
import { SAMPLE } from "./sample.ts";
import { Button } from "../parts/button.tsx";

export function ConflictsView({ place }: { readonly place: Place }): preact.JSX.Element {
  const only = place.query.get("bucket") ?? "";
  const known = scannable(useLoaded("buckets", bucketsThere).value ?? []);
  const names = only === "" || known.includes(only) ? known : [only, ...known];
  return (
    <>
      <div class="page-head">
        <h1>Conflicts</h1>
        <p>Concurrent writes to a key are stored as siblings until you keep one or merge them.</p>
      </div>
      <Scopes />
      <div class="actions">
        <Choice
          name="Bucket"
          value={only}
          options={[["", "all buckets"], ...names]}
          onChange={(bucket) =>
            goTo(bucket === "" ? "#/conflicts" : `#/conflicts?${new URLSearchParams({ bucket })}`)
          }
        />
      </div>
      <Scan key={only} only={only} />
      <Unread />
    </>
  );
}

/** @param only the one bucket to scan; "" for all */
function Scan({ only }: { readonly only: string }): preact.JSX.Element {
  const [before, setBefore] = useState<Looked>();
  const from = before?.next === undefined ? "start" : Object.values(before.next).join(" ");
  const found = useLoaded(`conflicts from ${from}`, (signal) => look(before, signal, only));
  const looked = found.value ?? before;
  const hasSample = session.may("write") && session.holder?.scopes === undefined;
  const lookAgain = (): void => {
    setBefore(undefined);
    found.again();
  };
  return (
    <>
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
      {looked !== undefined && only === "" && hasSample && (
        <SampleCarts isThere={looked.buckets.includes(SAMPLE.bucket)} onChanged={lookAgain} />
      )}
    </>
  );
}

/** Writes that replaced a value without creating siblings, because they carried no causal context. */
function Unread(): preact.JSX.Element | null {
  const { sample } = useLive();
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
        <h2>{titleOf(looked)}</h2>
        <p class="soft">{coverageOf(looked)}</p>
      </div>
      {unread.length > 0 && (
        <p class="notice is-bad" role="alert">
          Not all keys of {listed(unread)} could be read.
        </p>
      )}
      {looked.lacksBuckets && (
        <p class="notice is-warn">
          There may be more buckets, which this token may not read or which only an absent node
          knows.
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

function titleOf(looked: Looked): string {
  const count = looked.conflicts.length;
  const isAll = isComplete(looked);
  if (count === 0 && !isAll) return "The scan is incomplete, and has found no conflict so far";
  if (count === 0) return looked.only === "" ? "No conflicts" : `No conflicts in ${looked.only}`;
  const keys = `${counted(count, "key")} ${count === 1 ? "has" : "have"} several values`;
  return isAll && count < CONFLICTS_MAX ? keys : `At least ${keys}`;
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

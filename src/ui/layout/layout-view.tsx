/**
 * Layout changes: a change is staged, its effect shown, and then applied or dropped. Nothing moves
 * before that.
 */
import { useState } from "preact/hooks";
import type { ChangeRequest, LayoutSummary, StagedChange } from "../../administration/reports.ts";
import type { ScaleAdvice } from "../../administration/scaling.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { client } from "../api.ts";
import { useLive } from "../live/live.ts";
import { Waiting } from "../overview/overview-view.tsx";
import { Card } from "../parts/card.tsx";
import { Confirm } from "../parts/dialog.tsx";
import { counted, listed } from "../parts/format.ts";
import { useAnswer } from "../parts/loaded.ts";
import { Failure, type Work, useChanging } from "../parts/work.tsx";
import { session } from "../session/session.ts";
import { wordsOfAdvice } from "./advice.ts";
import { ChangeForm, type Trial, subjectOf } from "./change-form.tsx";
import { Preview } from "./preview.tsx";
import { Button } from "../parts/button.tsx";
import { Transfer } from "../overview/transfer.tsx";

const PATH = "/v1/cluster/layout";
const RELOAD_MS = 3000;
/** Computing the advice queries all nodes. */
const ADVICE_MS = 10_000;

export function LayoutView() {
  const { sample, status } = useLive();
  const answer = useAnswer<LayoutSummary>(PATH, { everyMs: RELOAD_MS });
  const { value: layout, error, again } = answer;
  const [trial, setTrial] = useState<Trial>();
  const { run, failed } = useChanging(again);
  if (sample === undefined || layout === undefined)
    return error === "" || status === "limited" ? <Waiting /> : <Failure words={error} />;
  const names = sample.nodes.filter(({ state }) => state !== "left").map(({ id }) => id);
  const send = (path: string, change: ChangeRequest): Promise<unknown> =>
    client.post(`${PATH}/${path}`, { changes: [change] });
  return (
    <>
      <div class="page-head">
        <h1>Layout</h1>
        <p>
          Version {layout.version}: {counted(layout.nodes.length, "node has", "nodes share")}{" "}
          {counted(layout.q, "partition")} with {counted(layout.n, "replica")} each, by weight.
          Changes are staged first; nothing moves before they are applied.
        </p>
        <Advice />
      </div>
      <Failure words={failed} />
      <Transfer />
      {layout.change !== null && <Change change={layout.change} />}
      {/* The key closes a question about changes that are no longer the staged ones. */}
      <Staged key={subjectOf(undefined, layout)} layout={layout} run={run} />
      {session.may("admin") ? (
        <Card title="Stage a change">
          <ChangeForm
            layout={layout}
            names={names}
            trial={trial}
            onPreview={(change) =>
              void run(async () => {
                const result = (await send("preview", change)) as LayoutSummary;
                setTrial({ subject: subjectOf(change, layout), result });
              })
            }
            onStage={(change) =>
              void run(async () => {
                await send("stage", change);
                setTrial(undefined);
              })
            }
          />
        </Card>
      ) : (
        <p class="soft">Changes need a token with the role "admin".</p>
      )}
    </>
  );
}

function Advice() {
  const { value: advice } = useAnswer<ScaleAdvice>("/v1/cluster/scale", { everyMs: ADVICE_MS });
  // A single node has no peers to share load with.
  return advice === undefined || advice.nodes === 1 ? null : <p>{wordsOfAdvice(advice)}</p>;
}

interface StagedProps {
  readonly layout: LayoutSummary;
  readonly run: Work["run"];
}

function Staged({ layout, run }: StagedProps) {
  const { staged, preview } = layout;
  const [asked, setAsked] = useState<"apply" | "revert">();
  if (staged.length === 0)
    return (
      <Card title="Staged">
        <p class="soft">No changes are staged.</p>
      </Card>
    );
  const version = preview?.version ?? layout.version + 1;
  const isForced = (preview?.objections.length ?? 0) > 0;
  const answer = (isYes: boolean): void => {
    const action = asked;
    setAsked(undefined);
    if (!isYes) return;
    void run(() =>
      action === "apply"
        ? client.post(`${PATH}/apply`, { version, force: isForced })
        : client.post(`${PATH}/revert`, {}),
    );
  };
  return (
    <Card
      title={`Staged, as version ${version}`}
      beside={
        session.may("admin") && (
          <span class="actions">
            <Button onClick={() => setAsked("revert")}>Drop</Button>
            <Button kind="primary" onClick={() => setAsked("apply")}>
              Apply
            </Button>
          </span>
        )
      }
    >
      <ul class="plain">
        {staged.map((change) => (
          <li key={change.id}>{wordsOfChange(change)}</li>
        ))}
      </ul>
      {preview !== undefined && <Preview preview={preview} />}
      {asked !== undefined && (
        <Confirm
          title={asked === "apply" ? `Apply version ${version}?` : "Discard the staged changes?"}
          action={asked === "apply" ? "Apply" : "Drop"}
          isDanger={asked === "revert" || isForced}
          onAnswer={answer}
        >
          <p>{asked === "apply" ? applyWords(layout, isForced) : "The ring stays as it is."}</p>
        </Confirm>
      )}
    </Card>
  );
}

function applyWords({ preview }: LayoutSummary, isForced: boolean): string {
  const moves = preview?.moves ?? { partitions: 0, bytes: 0 };
  const forced = isForced ? " The cluster advises against it; it would be forced." : "";
  return (
    `${counted(moves.partitions, "replica")} of partitions move, about ` +
    `${formatBytes(moves.bytes)}. Reads and writes continue meanwhile.${forced}`
  );
}

function wordsOfChange({ id, action, weight, zone, replaces }: StagedChange): string {
  const place = zone === undefined ? "" : ` in ${zone.dc} / ${zone.rack}`;
  const heavy = weight === undefined ? "" : ` with weight ${weight}`;
  if (replaces !== undefined) return `${id} replaces ${replaces}`;
  if (action === "leave") return `${id} hands off its data and leaves`;
  if (action === "remove") return `${id} is removed`;
  return `${id} ${action === "join" ? "joins" : "goes on"}${place}${heavy}`;
}

function Change({ change }: { readonly change: NonNullable<LayoutSummary["change"]> }) {
  const { version, transfers, bytesSent, nodes, synced, waitingFor } = change;
  const { done, total } = transfers;
  return (
    <Card title={`Rebalancing to version ${version}`}>
      <progress value={synced} max={nodes} aria-label="Nodes that have handed over" />
      <p>
        {synced} of {counted(nodes, "node")} have handed over their data.{" "}
        {total === 0
          ? "This node has nothing to hand over."
          : `This node has handed over ${done} of ${counted(total, "replica")}, ${formatBytes(bytesSent)}.`}
      </p>
      {waitingFor.length > 0 && (
        <p class="notice is-warn">
          Waiting for {listed(waitingFor)}, which {waitingFor.length === 1 ? "is" : "are"} not up.
        </p>
      )}
    </Card>
  );
}

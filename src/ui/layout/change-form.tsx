/** One change of the layout, put together by hand: shown first, staged then. */
import { useState } from "preact/hooks";
import type { ChangeRequest, LayoutSummary } from "../../administration/reports.ts";
import { Button } from "../parts/button.tsx";
import { Choice } from "../parts/choice.tsx";
import { Preview } from "./preview.tsx";

const ACTIONS = [
  ["weight", "Change its weight"],
  ["leave", "Decommission it after a handoff"],
  ["remove", "Remove it (permanently lost)"],
  ["replace", "Replace it with another node"],
  ["join", "Add it to the ring"],
] as const;

type Action = (typeof ACTIONS)[number][0];

/** A preview, which is shown only while the form and the layout are as they were when it was requested. */
export interface Trial {
  readonly subject: string;
  readonly result: LayoutSummary;
}

export function subjectOf(change: ChangeRequest | undefined, layout: LayoutSummary): string {
  return JSON.stringify([change, layout.version, layout.staged]);
}

export interface ChangeFormProps {
  readonly trial: Trial | undefined;
  readonly layout: LayoutSummary;
  /** Names of all nodes, those that are no part of the layout included. */
  readonly names: readonly string[];
  readonly onPreview: (change: ChangeRequest) => void;
  readonly onStage: (change: ChangeRequest) => void;
}

export function ChangeForm({ layout, names, trial, onPreview, onStage }: ChangeFormProps) {
  const [id, setId] = useState(names[0] ?? "");
  const [action, setAction] = useState<Action>("weight");
  const [weight, setWeight] = useState("1");
  const [chosen, setSuccessor] = useState("");
  const others = names.filter((name) => name !== id);
  const successor = others.includes(chosen) ? chosen : (others[0] ?? "");
  const change = changeOf(id, action, Number(weight), successor);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (change !== undefined) onPreview(change);
  };
  const now = layout.nodes.find((node) => node.id === id)?.weight;
  return (
    <>
      <form class="change-form" onSubmit={submit}>
        <Choice name="Node" value={id} options={names} onChange={setId} />
        <Choice name="Change" value={action} options={ACTIONS} onChange={setAction} />
        {action === "weight" && (
          <label class="field">
            Weight{now !== undefined && `, now ${now}`}
            <input
              type="number"
              min="1"
              max="1000"
              required
              value={weight}
              onInput={(event) => setWeight(event.currentTarget.value)}
            />
          </label>
        )}
        {action === "replace" && (
          <Choice name="Replacement" value={successor} options={others} onChange={setSuccessor} />
        )}
        <div class="actions">
          <Button type="submit" disabled={change === undefined}>
            Preview
          </Button>
          <Button
            disabled={change === undefined}
            onClick={() => change !== undefined && onStage(change)}
          >
            Stage
          </Button>
        </div>
      </form>
      {trial?.subject === subjectOf(change, layout) && <Effect {...trial.result} />}
    </>
  );
}

function Effect({ preview }: LayoutSummary): preact.JSX.Element {
  return preview === undefined ? <p>This change has no effect.</p> : <Preview preview={preview} />;
}

function changeOf(
  id: string,
  action: Action,
  weight: number,
  successor: string,
): ChangeRequest | undefined {
  if (id === "") return undefined;
  if (action === "weight")
    return Number.isInteger(weight) && weight >= 1 && weight <= 1000 ? { id, weight } : undefined;
  if (action === "replace") return successor === "" ? undefined : { id, action, with: successor };
  return { id, action };
}

/** The progress of rebalancing and of nodes that catch up. Renders nothing while no data moves. */
import type { TransferSummary } from "../../administration/reports.ts";
import { transferSteps } from "../../base/text/transfer-text.ts";
import { Card } from "../parts/card.tsx";
import { counted } from "../parts/format.ts";
import { useAnswer } from "../parts/loaded.ts";
import { Failure } from "../parts/work.tsx";

const EVERY_MS = 2000;

export function Transfer() {
  const { value, error } = useAnswer<TransferSummary>("/v1/cluster/transfer", {
    everyMs: EVERY_MS,
  });
  const steps = value === undefined ? [] : transferSteps(value);
  if (value === undefined || steps.length === 0) return null;
  const lacking = counted(value.incompletePartitions, "partition lacks", "partitions lack");
  return (
    <Card
      title="Transfer"
      beside={value.incompletePartitions > 0 && <span>{lacking} a complete replica</span>}
    >
      <Failure words={error} />
      {steps.map(({ text, share }) => (
        <div key={text}>
          {share !== undefined && <progress value={share} max={1} aria-label={text} />}
          <p>{text}</p>
        </div>
      ))}
    </Card>
  );
}

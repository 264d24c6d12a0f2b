/** The `TransferSummary` of `administration/reports.ts` in words, for the terminal and the dashboard. */
import { formatBytes, formatSpanMs } from "./rounded.ts";
import { fewNames } from "./uncounted.ts";

interface Estimate {
  readonly done: number;
  readonly total: number;
  readonly perSecond: number;
  readonly secondsLeft?: number | undefined;
}

interface Handover {
  readonly bytes: Estimate;
  readonly exchanges: Estimate;
  readonly limitBytesPerSecond: number;
}

interface Summary {
  readonly handover?: Handover;
  readonly catchUps: readonly (Estimate & { readonly node: string })[];
  readonly uncounted: readonly string[];
}

export interface TransferStep {
  readonly text: string;
  /** From 0 to 1; absent if it is unknown. */
  readonly share?: number;
}

/** Further nodes are only counted. */
const CATCH_UPS_SHOWN_MAX = 5;

export function transferSteps(summary: Summary): TransferStep[] {
  const { handover, catchUps, uncounted } = summary;
  const steps = handover === undefined ? [] : [handoverStep(handover)];
  for (const each of catchUps.slice(0, CATCH_UPS_SHOWN_MAX))
    steps.push(stepOf(`${each.node} has caught up on`, `${each.total} Merkle trees`, each));
  const more = catchUps.length - CATCH_UPS_SHOWN_MAX;
  if (more > 0) steps.push({ text: `and ${more} more` });
  if (handover !== undefined && handover.limitBytesPerSecond > 0)
    steps.push({ text: `limited to ${formatBytes(handover.limitBytesPerSecond)}/s per node` });
  if (uncounted.length > 0) steps.push({ text: `no progress report from ${fewNames(uncounted)}` });
  return steps;
}

function handoverStep({ bytes, exchanges }: Handover): TransferStep {
  if (bytes.done < bytes.total)
    return stepOf("copied", `about ${formatBytes(bytes.total)}`, bytes, formatBytes);
  if (exchanges.total === 0) return { text: "a layout change is in progress" };
  return stepOf("finished", `${exchanges.total} final Merkle exchanges`, exchanges);
}

function stepOf(
  verb: string,
  whole: string,
  { done, total, perSecond, secondsLeft }: Estimate,
  rateText = (rate: number): string => String(Number(rate.toPrecision(2))),
): TransferStep {
  const share = total === 0 ? 0 : done / total;
  const pace =
    secondsLeft === undefined
      ? ""
      : `, ${rateText(perSecond)}/s, ${formatSpanMs(secondsLeft * 1000)} left`;
  return { text: `${verb} ${Math.floor(100 * share)} % of ${whole}${pace}`, share };
}

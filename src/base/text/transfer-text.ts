/** The `TransferSummary` of `administration/reports.ts` in words, for the terminal and the dashboard. */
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

type SizeText = (bytes: number) => string;

/** Further nodes are only counted. */
const CATCH_UPS_SHOWN_MAX = 5;

export function transferSteps(summary: Summary, sizeText: SizeText): TransferStep[] {
  const { handover, catchUps, uncounted } = summary;
  const steps = handover === undefined ? [] : [handoverStep(handover, sizeText)];
  for (const each of catchUps.slice(0, CATCH_UPS_SHOWN_MAX))
    steps.push(stepOf(`${each.node} has caught up on`, `${each.total} Merkle trees`, each));
  const more = catchUps.length - CATCH_UPS_SHOWN_MAX;
  if (more > 0) steps.push({ text: `and ${more} more` });
  if (handover !== undefined && handover.limitBytesPerSecond > 0)
    steps.push({ text: `limited to ${sizeText(handover.limitBytesPerSecond)}/s per node` });
  if (uncounted.length > 0) steps.push({ text: `no progress report from ${fewNames(uncounted)}` });
  return steps;
}

function handoverStep({ bytes, exchanges }: Handover, sizeText: SizeText): TransferStep {
  if (bytes.done < bytes.total)
    return stepOf("copied", `about ${sizeText(bytes.total)}`, bytes, sizeText);
  if (exchanges.total === 0) return { text: "a layout change is in progress" };
  return stepOf("finished", `${exchanges.total} final Merkle exchanges`, exchanges);
}

function stepOf(
  verb: string,
  whole: string,
  { done, total, perSecond, secondsLeft }: Estimate,
  rateText: SizeText = (rate) => String(Number(rate.toPrecision(2))),
): TransferStep {
  const share = total === 0 ? 0 : done / total;
  const pace =
    secondsLeft === undefined ? "" : `, ${rateText(perSecond)}/s, ${timeText(secondsLeft)} left`;
  return { text: `${verb} ${Math.floor(100 * share)} % of ${whole}${pace}`, share };
}

function timeText(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3600).toFixed(1)} h`;
}

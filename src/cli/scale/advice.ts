/** The recommended node count: the query, the advice as text, and the actuator (`Hand`) that applies it. */
import { messageOf } from "../../base/errors.ts";
import { loadPercent, loadText } from "../../base/text/load-text.ts";
import { formatBytes, formatSpanMs } from "../../base/text/rounded.ts";
import type { Client } from "../../client/client.ts";
import type { ScaleLimits, ScaleQuestion, ScaleSummary } from "../../administration/scaling.ts";
import { type Options, durationIfGiven, numberIfGiven } from "../console/option-values.ts";
import { type Column, counted, tableLines } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";

/** The most nodes that a layout can have. */
export const NODES_MAX = 1024;
const REQUESTS_MAX = 1e9;
const CHANGE_MS = { min: 1000, max: 30 * 86_400_000 } as const;
const WINDOW_MS = { min: 30_000, max: 3_600_000, usual: 1_800_000 } as const;
/** Only the newest seconds change the advice, so more frequent polls would show nothing new. */
const SPANS = 30;
const LOOK_MS_MAX = 10_000;

/** `--per-node`, `--window` and `--max-change-time`. @throws HutchError `bad-config` */
export function questionFrom(
  options: Options,
  { min, max }: Pick<ScaleLimits, "min" | "max">,
): ScaleQuestion {
  const perNode = numberIfGiven(options, "perNode", REQUESTS_MAX) ?? 0;
  const windowMs = windowFrom(options);
  const changeMsMax = durationIfGiven(options, "maxChangeTime", CHANGE_MS.min, CHANGE_MS.max);
  return { min, max, perNode, windowMs, ...(changeMsMax !== undefined && { changeMsMax }) };
}

export function windowFrom(options: Options): number {
  return durationIfGiven(options, "window", WINDOW_MS.min, WINDOW_MS.max) ?? WINDOW_MS.usual;
}

export async function askAdvice(client: Client, question: ScaleQuestion): Promise<ScaleSummary> {
  const { min, max, perNode, windowMs, changeMsMax } = question;
  const query = new URLSearchParams({ min: `${min}`, max: `${max}`, window: `${windowMs}ms` });
  if (perNode > 0) query.set("perNode", `${perNode}`);
  if (changeMsMax !== undefined) query.set("maxChangeTime", `${changeMsMax}ms`);
  // The response comes from our own server, and its OpenAPI document defines the fields.
  return (await client.json(`/v1/cluster/scale?${query}`)) as ScaleSummary;
}

/** `scale from 4 to 6 nodes: the request rate is 142 % of its target`. */
export function adviceText({ nodes, wanted, load, because, hold }: ScaleSummary): string {
  const reason = loadText(load, because);
  if (wanted !== nodes) return `scale from ${nodes} to ${counted(wanted, "node")}: ${reason}`;
  const keep = `keep ${counted(nodes, "node")}`;
  if (hold === "") return `${keep}: ${reason}`;
  return `${keep} for now: ${reason}, but scaling is on hold: ${hold}`;
}

const COLUMNS: readonly Column<ScaleSummary["of"][number]>[] = [
  { title: "node", widthMin: 8, cell: ({ node }) => node },
  { title: "load", align: "right", cell: ({ load }) => loadPercent(load) },
];

export function adviceLines(advice: ScaleSummary, width: number): readonly string[] {
  const { bytes, seconds } = advice.moves;
  const moves =
    bytes === 0
      ? []
      : [
          `the change moves about ${formatBytes(bytes)}, which takes about ${formatSpanMs(seconds * 1000)}`,
        ];
  return [adviceText(advice), ...moves, "", ...tableLines(COLUMNS, advice.of, width)];
}

const STEP_MS = 200;

/** An actuator that can start and stop nodes. */
export interface Hand {
  /** Receives every advice, and settles when the next one may be requested. */
  follow(advice: ScaleSummary): Promise<void>;
  /** Nothing is left to resize. */
  isOver?(): boolean;
}

/** The change or the reason to wait, without the figures that differ at each look; "" if there is neither. */
function gistOf({ nodes, wanted, hold }: ScaleSummary): string {
  return wanted === nodes ? hold.replace(/(^| )\d\S*/g, "") : `${nodes}>${wanted}`;
}

/** An unresponsive node or a failing actuator is reported once, and retried. */
export async function followAdvice(
  client: () => Client,
  question: ScaleQuestion,
  hand: Hand,
): Promise<void> {
  let told = "";
  const tell = (text: string, gist = text): void => {
    if (gist !== told && gist !== "") note(text);
    told = gist;
  };
  while (hand.isOver?.() !== true) {
    try {
      const advice = await askAdvice(client(), question);
      tell(adviceText(advice), gistOf(advice));
      await hand.follow(advice);
    } catch (error) {
      if (hand.isOver?.() !== true) tell(`hutch: ${visible(messageOf(error))}`);
    }
    // Sleeps in short steps, so that shutdown is not delayed.
    const untilMs = performance.now() + Math.min(LOOK_MS_MAX, question.windowMs / SPANS);
    while (hand.isOver?.() !== true && performance.now() < untilMs)
      await Bun.sleep(Math.min(STEP_MS, untilMs - performance.now()));
  }
}

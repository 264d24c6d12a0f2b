/** The tables of the network bench. */
import { asRatio, inMs, printTable, rangeText } from "../support/figures.ts";
import type { Figures, Phase, Result } from "./plan.ts";

const VIOLATIONS_SHOWN = 10;

/** With several rounds, a latency is their median and range, and failures are their sum. */
export function printResults(title: string, rounds: readonly Result[]): void {
  printTable(
    title,
    Object.keys(rounds[0]!.kinds).map((kind) => rowOf(kind, rounds)),
  );
  for (const { asides, notes, violations } of rounds) {
    const texts = asides.map(
      ({ node, cause, atSeconds }) => `${node} (${cause}) at ${atSeconds.toFixed(1)} s`,
    );
    console.log(`stood aside: ${texts.join(", ") || "no node"}`);
    for (const note of notes) console.log(note);
    console.log(`lost writes, wrong reads and double counts: ${violations.length}`);
    for (const violation of violations.slice(0, VIOLATIONS_SHOWN))
      console.log(`VIOLATION ${violation}`);
  }
}

function rowOf(kind: string, rounds: readonly Result[]): Record<string, string> {
  const of = (phase: Phase): Figures[] => rounds.flatMap(({ kinds }) => kinds[kind]![phase] ?? []);
  const [healthy, onset, settled] = [of("healthy"), of("onset"), of("settled")];
  const row = {
    kind,
    "healthy p50 / p99": latenciesOf(healthy),
    "healthy failed": failuresOf(healthy),
  };
  if (settled.length === 0) return row;
  return {
    ...row,
    "onset p99": spread(
      onset.map(({ p99Ms }) => p99Ms),
      inMs,
    ),
    "onset failed": failuresOf(onset),
    "then p50 / p99": latenciesOf(settled),
    "p99 ratio": spread(
      healthy.map(({ p99Ms }, round) => settled[round]!.p99Ms / p99Ms),
      asRatio,
    ),
    "then failed": failuresOf(settled),
  };
}

function spread(figures: readonly number[], text: (figure: number) => string): string {
  return figures.length > 1 ? rangeText(figures, text) : figures.map(text).join();
}

function latenciesOf(rounds: readonly Figures[]): string {
  const fields = ["medianMs", "p99Ms"] as const;
  return fields
    .map((field) =>
      spread(
        rounds.map((round) => round[field]),
        inMs,
      ),
    )
    .join(" / ");
}

function failuresOf(rounds: readonly Figures[]): string {
  const counts = new Map<string, number>();
  for (const [code, count] of rounds.flatMap(({ failures }) => Object.entries(failures)))
    counts.set(code, (counts.get(code) ?? 0) + count);
  const texts = [...counts].map(([code, count]) => `${count} (${code})`);
  return `${texts.join(", ") || 0} of ${rounds.reduce((sum, { calls }) => sum + calls, 0)}`;
}

/** The README's summary of the table "The Redis port" in bench/README.md. */
import { table } from "./reference/markdown.ts";

const BLOCK = /(?<=<!-- redis -->\n)[^]*(?=<!-- \/redis -->)/;

/** For each peer whose heading says "beside", the best and the worst row, and the median of the ratios of all rows. */
export function withRedisSummary(readme: string, measurements: string): string {
  const section = /^## The Redis port$[^]*?^## /m.exec(measurements)?.[0];
  if (section === undefined || !BLOCK.test(readme))
    throw new Error("Cannot find the table of the Redis port, or its markers in the README");
  const peers = section
    .split(/^\| \*\*/m)
    .filter((part) => /^.*beside (?!itself).*\*\*/.test(part));
  const head = ["set-up", "best row", "median", "worst row", "rows behind"];
  return readme.replace(BLOCK, () => `\n${table(head, peers.map(summaryOf))}\n\n`);
}

function summaryOf(part: string): string[] {
  const rows = [...part.matchAll(/^\| (.+?) +\|.*\| ([\d.]+)x/gm)]
    .map(([, name = "", ratio]) => ({ name, ratio: Number(ratio) }))
    .sort((left, right) => right.ratio - left.ratio);
  const ratios = rows.map(({ ratio }) => ratio);
  const middle = (ratios.length - 1) / 2;
  const median = (ratios[Math.floor(middle)]! + ratios[Math.ceil(middle)]!) / 2;
  const cellOf = (at: number): string => `${timesOf(ratios.at(at)!)}, ${rows.at(at)!.name}`;
  const behind = `${ratios.filter((ratio) => ratio < 1).length} of ${rows.length}`;
  return [part.split("**")[0]!, cellOf(0), timesOf(median), cellOf(-1), behind];
}

function timesOf(ratio: number): string {
  return `${ratio.toFixed(2)}x`;
}

/**
 * The working tree beside an earlier version, under each kind of load that the request path serves:
 *
 *   bun run bench request-path [--only put,get] [--base COMMIT|DIR] [--checkout DIR] [--rounds 5] [--seconds 1] [--warmup 5]
 *
 * Both clusters are up at once and are loaded in alternating slices of `--seconds`. A ratio is this version's figure
 * divided by the base's: the median of the rounds, with their range. `SCENARIOS` names the rows.
 */
import { Comparison } from "../request-path/comparison.ts";
import { SCENARIOS } from "../request-path/scenarios.ts";
import { directoryOf } from "../support/checkouts.ts";
import { CHECKOUT } from "../support/clusters.ts";
import { printTable } from "../support/figures.ts";

import type { Driver, Suite } from "../support/driver.ts";

export const suite: Suite = {
  rows: SCENARIOS.flatMap(({ rows }) => rows),
  defaults: { base: "f7d7dc4", checkout: CHECKOUT, seconds: 1, keys: 20_000 },
  quick: { keys: 1000 },
  measure,
};

async function measure(driver: Driver): Promise<void> {
  const checkout = driver.text("checkout");
  const comparison = new Comparison(driver, [await directoryOf(checkout), await driver.base()]);
  for (const { rows, run } of SCENARIOS) {
    if (!rows.some((name) => driver.wants(name))) continue;
    await run(comparison).catch((error) => driver.fail(rows.join(", "), error));
    await comparison.discardClusters();
  }
  printTable(`${checkout} beside ${driver.text("base")}; pairs are this / base`, comparison.rows);
}

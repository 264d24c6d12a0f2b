/** Three nodes of hutch and three of etcd, for the benches that put both through the same trouble. */
import { type StoreCluster, HAS_ETCD, startEtcdCluster, startHutchCluster } from "./clusters.ts";
import { rangeText } from "./figures.ts";

export interface Store {
  readonly name: StoreCluster["name"];
  start(): Promise<StoreCluster>;
}

/** A field of a round's result, and its row in the table. */
export type Row<Field> = readonly [field: Field, what: string, goal?: string];

/** Ends the process if `--only` leaves no store. */
export function storesOf(options: { only?: string; checkout?: string }): Store[] {
  const all: Store[] = [{ name: "hutch", start: () => startHutchCluster(3, [], options.checkout) }];
  if (HAS_ETCD) all.push({ name: "etcd", start: () => startEtcdCluster(3) });
  else console.log("etcd is not installed: there is nothing to measure beside");
  const stores = all.filter(({ name }) => name === (options.only ?? name));
  if (stores.length > 0) return stores;
  console.log(`Cannot measure "${options.only}": want hutch, or etcd where it is installed`);
  return process.exit(64);
}

/** Kills the nodes, because a graceful shutdown takes seconds and their data is not needed. */
export async function discard(cluster: StoreCluster): Promise<void> {
  await Promise.all(cluster.targets.map((_, index) => cluster.kill(index)));
  await cluster.stop();
}

/** Prints a column for each store. `rounds` has the results of each store. */
export function printRounds<Field extends string>(
  stores: readonly Store[],
  rows: readonly Row<Field>[],
  rounds: readonly (readonly Record<Field, number>[])[],
): void {
  const textOf = (figure: number): string =>
    figure.toLocaleString("en", { maximumFractionDigits: figure < 10 ? 2 : figure < 100 ? 1 : 0 });
  console.log(`\n| | ${stores.map(({ name }) => name).join(" | ")} | goal |`);
  console.log(`|${" --- |".repeat(stores.length + 2)}`);
  for (const [field, what, goal = ""] of rows) {
    const figures = rounds.map((own) => own.map((round) => round[field]));
    console.log(
      `| ${what} | ${figures.map((own) => rangeText(own, textOf)).join(" | ")} | ${goal} |`,
    );
  }
}

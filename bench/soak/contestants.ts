/** The contestants of a plan, with their data: this checkout, another version, and the peer. */
import { mkdirSync } from "node:fs";
import { basename, resolve } from "node:path";
import { BuiltStore } from "../depth/built-store.ts";
import { KVROCKS, KVROCKS_ADVICE } from "../depth/kvrocks.ts";
import { keyCountOf } from "../depth/records.ts";
import { directoryOf } from "../support/checkouts.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { CHECKOUT, HAS_ETCD } from "../support/clusters.ts";
import { refuse } from "../support/options.ts";
import { etcdContestant } from "./etcd-members.ts";
import { HutchNodes, type Program } from "./hutch-nodes.ts";
import { keptData } from "./kept-data.ts";
import { kvrocksContestant } from "./kvrocks-server.ts";
import type { Plan } from "./plan.ts";
import type { Role } from "./results.ts";
import type { Contestant } from "./servers.ts";

/** @param keep the directory in which the data outlive the bench */
export async function prepareContestants(plan: Plan, keep?: string): Promise<Contestant[]> {
  const { against, peer } = plan;
  if (peer === "Kvrocks" && KVROCKS === null) refuse(`${KVROCKS_ADVICE} --no-peer leaves it out.`);
  if (peer === "etcd" && !(HAS_ETCD && Bun.which("etcdctl") !== null))
    refuse(
      "etcd or etcdctl was not found: Debian has etcd-server and etcd-client. --no-peer leaves them out.",
    );
  const other = against === undefined ? undefined : await directoryOf(against);
  const root = keep === undefined ? temporaryDirectory("soak") : resolve(keep);
  mkdirSync(root, { recursive: true });
  const keyCount = keyCountOf(plan.gigabytes);
  // The other version is usually the older one, and both can read its files.
  const writer = other ?? CHECKOUT;
  const tables = await keptData(root, `hutch-${keyCount}-keys`, (path) =>
    BuiltStore.write(writer, { keyCount, isExpired: false }, path),
  );
  const store = await BuiltStore.open(writer, tables);
  const hutch = (name: string, role: Role, program: Program): Contestant => ({
    name,
    role,
    start: () => HutchNodes.start(plan, store, program),
  });
  const contestants = [hutch("hutch", "own", ownProgram(plan))];
  if (other !== undefined)
    contestants.push(hutch(`hutch ${basename(against!)}`, "other", { checkout: other }));
  if (peer === "Kvrocks") contestants.push(await kvrocksContestant(KVROCKS!, root, keyCount));
  if (peer === "etcd") contestants.push(await etcdContestant(plan.nodeCount, root, keyCount));
  return contestants;
}

/** An executable takes no preloads, and is no fair match for the source of another version. */
function ownProgram({ against, mappedTerabytes, logsCollections }: Plan): Program {
  const executable = process.env["TESTED_PROGRAM"];
  const needsSource = against !== undefined || mappedTerabytes > 0 || logsCollections;
  return executable && !needsSource ? { executable } : { checkout: CHECKOUT };
}

/** One new cluster goes through one fault under load, in a network namespace of its own. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { inFreshNamespace, routedAddressOf } from "../../test/harness/bad-network/bad-network.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";
import { initMachines } from "../support/credentials.ts";
import { type Plan, type Result, hostsUpTo } from "./plan.ts";

export async function runOnBadNetwork(plan: Plan): Promise<Result> {
  const directory = temporaryDirectory("network");
  mkdirSync(plan.logDirectory, { recursive: true });
  // No setting of this machine reaches a node.
  const variables = Object.entries(process.env).filter(
    ([name]) => !/^(HUTCH|ETCD)_|_proxy$/i.test(name),
  );
  try {
    const env = {
      ...Object.fromEntries(variables),
      ...((plan.store === "hutch" || plan.isEtcdSecure) && {
        NODE_EXTRA_CA_CERTS: await init(plan, directory),
      }),
      BUN_BE_BUN: "1",
      // By default, 256 hanging requests would hold up all others.
      BUN_CONFIG_MAX_HTTP_REQUESTS: "16384",
    };
    const command = inFreshNamespace(
      join(import.meta.dir, "inside.ts"),
      JSON.stringify(plan),
      directory,
    );
    const child = Bun.spawn(command, { env, stdio: ["ignore", "pipe", "inherit"] });
    const [output, exitCode] = await Promise.all([child.stdout.text(), child.exited]);
    if (exitCode !== 0)
      throw new Error(`Cannot finish the run: its logs are in ${plan.logDirectory}`);
    return JSON.parse(output);
  } finally {
    removeDirectory(directory);
  }
}

/** Writes the files of each node, and of one that may join. Returns the path of the authority's certificate. */
function init({ nodeCount }: Plan, directory: string): Promise<string> {
  return initMachines(directory, hostsUpTo(nodeCount + 1).map(routedAddressOf));
}

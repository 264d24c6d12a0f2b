/** Runs `network/bulk.ts`, which lists the options, in a network namespace of its own. */
import { join } from "node:path";
import { inFreshNamespace, whyNoBadNetwork } from "../test/harness/bad-network/bad-network.ts";
import { refuse } from "./support/options.ts";

const whyNot = await whyNoBadNetwork();
if (whyNot !== undefined) refuse(`Cannot make a bad network: ${whyNot}`);
const program = join(import.meta.dir, "network", "bulk.ts");
const child = Bun.spawn(inFreshNamespace(program, ...process.argv.slice(2)), {
  stdio: ["ignore", "inherit", "inherit"],
});
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
process.exitCode = await child.exited;

/** Run as a process: prints the scheduling classes that a worker has at the start of a job, and after some checks. */
import { CHECK_MS } from "../../src/bun/workers/yielding-thread.ts";
import { Spinner } from "./spin-job.ts";

await using spinner = await Spinner.open(process.argv[2]!);
await spinner.startJob();
const first = spinner.policy;
// Timers fire in order, so the checks precede this one on a slow machine too.
await Bun.sleep(2.5 * CHECK_MS);
console.log(JSON.stringify([first, spinner.policy]));

/** The order, the queues and the errors of the built client's calls. */
// Needs real time.
import { sharedNode, testScenesInTurn } from "./client-runner.ts";

const node = sharedNode();

for (const file of ["order.mjs", "queues.mjs", "errors.mjs"]) testScenesInTurn(file, () => node);

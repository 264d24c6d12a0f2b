/**
 * Test files that spend much of their time waiting for real timers. On a small machine `scripts/test.ts` runs them one
 * after another in an additional lane, so that they do not leave a core idle.
 *
 * A file belongs here if it takes ten seconds or more and, with the processes that it starts, uses at most about two
 * thirds of one core. A file that needs more CPU would slow down the real clusters in the other lanes.
 */
export const WAITING_FILES: readonly string[] = [
  "test/cli/cluster/cluster-control.test.ts",
  "test/docs/operations.test.ts",
  "test/e2e/autoscale.test.ts",
  "test/e2e/bucket-list.test.ts",
  "test/e2e/nemesis.test.ts",
  "test/http/raw-sockets.test.ts",
  "test/http/slow-transfers.test.ts",
  "test/ops/kubernetes-pods.test.ts",
  "test/ports/transport-real.test.ts",
  "test/released/faces.test.ts",
];

/** The port finder of tests, benches and drills. */

/** Below the ports that the system gives to outgoing connections, so that a node that restarts finds its own again. */
const PORT_MIN = 12_000;
const PORT_MAX = 32_000;
const PORT_ATTEMPTS_MAX = 100;
/** Who asks for one has those behind it, too: nodes of a cluster stand in a row. */
const PORTS_IN_A_ROW = 16;
/** Test files run in several processes at once, each with its own ports (`scripts/test-run/test-run.ts`). */
const LANES = Number(process.env["TEST_LANES"] ?? 2);
const LANE = Number(process.env["TEST_LANE"] ?? 0) % LANES;
const ROWS = Math.floor((PORT_MAX - PORT_MIN) / PORTS_IN_A_ROW / LANES);

/** Nobody gets one twice: a node wants one for clients and another for nodes. */
const given = new Set<number>();

function randomPort(): number {
  if (given.size === ROWS) given.clear();
  for (;;) {
    const row = LANE * ROWS + Math.floor(Math.random() * ROWS);
    if (given.has(row)) continue;
    given.add(row);
    return PORT_MIN + row * PORTS_IN_A_ROW;
  }
}

/** A port that was free a moment ago; `wanted` if that was. */
export function freePort(wanted = randomPort()): number {
  let port = wanted;
  for (let attempt = 0; attempt < PORT_ATTEMPTS_MAX; attempt++, port = randomPort()) {
    try {
      Bun.listen({ hostname: "127.0.0.1", port, socket: { data: () => undefined } }).stop(true);
      return port;
    } catch {
      // Somebody has it.
    }
  }
  throw new Error(`none of ${PORT_ATTEMPTS_MAX} ports is free`);
}

export interface Ports {
  readonly client: number;
  readonly peer: number;
}

/** The two ports of each of `nodeCount` nodes. */
export function freePorts(nodeCount: number): Ports[] {
  return Array.from({ length: nodeCount }, () => ({ client: freePort(), peer: freePort() }));
}

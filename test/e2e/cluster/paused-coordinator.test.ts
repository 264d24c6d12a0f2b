/** A real coordinator is stopped between applying an increment and replicating it (docs/internals/decisions/writes.md#claims). */
// Needs real time.
import { expect, test } from "bun:test";
import { indexOf, nameOf, routeOf, untilAllUp } from "../../harness/cluster-eyes.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { type ClusterProcess, withCluster } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

const CLAIMS_HEARD = /^hutch_peer_server_seconds_count\{.*request="claim".*\} (\d+)$/m;
/** A coordinator waits this long for a silent replica, which is the time for the test to cut its links. */
const TIMEOUTS = ["--request-timeout", "4s", "--replica-timeout", "2s"];

async function pauseAsItSends(cluster: ClusterProcess, relay: PeerRelay): Promise<void> {
  await untilAllUp(cluster);
  const [first, second, third] = (await routeOf(cluster, 0, "b/hits")).owners.map(indexOf);
  const increment = async (node: number, event: string, level = "QUORUM") => {
    const headers = { "Idempotency-Key": event, "X-Consistency": level };
    const init = { method: "PATCH", body: '{"increment":1}', headers };
    const response = await fetch(cluster.key(node, "b", "hits"), init);
    return { status: response.status, text: await response.text() };
  };
  const claimsHeard = async (): Promise<number> =>
    Number(CLAIMS_HEARD.exec(await (await fetch(`${cluster.url(second)}/metrics`)).text())?.[1]);
  expect((await increment(first, "earlier", "ALL")).text).toBe("1");
  const heard = await claimsHeard();

  relay.cut(third, first);
  const attempt = increment(first, "event");
  await until("the claim arrives", claimsHeard, (count) => count > heard);
  for (const other of [second, third]) relay.cut(first, other);
  expect((await attempt).text).toContain("1 of 2 required acknowledgements");
  const { child } = cluster.node(first);
  child.kill("SIGSTOP");
  try {
    relay.heal("reset");
    // Until the first replica is marked down, the retry is forwarded to it and times out.
    const refused = await until(
      "another node coordinates the retry",
      () => increment(second, "event"),
      ({ status, text }) => status === 200 || text.includes("has begun an attempt"),
    );
    expect(refused).toEqual({ status: 504, text: expect.stringContaining(nameOf(first)) });
    expect((await increment(second, "another")).status).toBe(200);
  } finally {
    child.kill("SIGCONT");
  }
  await untilAllUp(cluster);
  await until(
    "the retry succeeds",
    () => increment(second, "event"),
    ({ status }) => status === 200,
  );
  const read = await fetch(cluster.key(third, "b", "hits"), {
    headers: { "X-Consistency": "ALL" },
  });
  expect(await read.text()).toBe("3");
}

test("the retry of an increment fails while its coordinator is paused, and then counts once", async () => {
  const relay = await PeerRelay.start(3);
  const argsOf = (at: number) => [...relay.argsOf(at), ...TIMEOUTS];
  try {
    await withCluster(3, (cluster) => pauseAsItSends(cluster, relay), { argsOf });
  } finally {
    relay.stop();
  }
}, 120_000);

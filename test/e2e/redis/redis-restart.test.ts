/** SIGTERM and a new start of the replica that runs the commands of two busy keys. */
// Needs real time.
import { expect, test } from "bun:test";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { withCluster } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

const CLIENTS = 12;
const RESTARTS = 2;
/** The members that are added before each stop, and after the last start. */
const MEMBERS_BETWEEN = 100;

/** The first two keys whose first replica is n1. */
async function keysOfFirstNode(url: string): Promise<string[]> {
  const keys: string[] = [];
  for (let at = 0; keys.length < 2; at++) {
    const { owners } = await (await fetch(`${url}/v1/cluster/ring?key=app/set${at}`)).json();
    if (owners[0] === "n1") keys.push(`set${at}`);
  }
  return keys;
}

test("an orderly restart loses no acknowledged member of a set", () =>
  withCluster(3, async (cluster) => {
    // The nodes of a new cluster do not wait for each other, so at first they differ on who serves.
    await untilAllUp(cluster);
    const keys = await keysOfFirstNode(cluster.url(1));
    const run = (node: number, ...words: string[]) =>
      fetch(`${cluster.url(node)}/redis/app`, { method: "POST", body: JSON.stringify(words) });
    const added: string[] = [];
    let isOver = false;
    const clients = Array.from({ length: CLIENTS }, async (_, client) => {
      for (let count = 0; !isOver; count++) {
        const member = `${client}.${count}`;
        const response = await run(1 + (client % 2), "SADD", keys[count % 2]!, member);
        await response.text();
        if (response.ok) added.push(member);
      }
    });
    const addSome = (): Promise<unknown> => {
      const wanted = added.length + MEMBERS_BETWEEN;
      return until("members are added", () => added.length >= wanted);
    };
    try {
      for (let count = 0; count < RESTARTS; count++) {
        await addSome();
        await cluster.kill(0, "SIGTERM");
        await cluster.restart(0);
      }
      await addSome();
    } finally {
      isOver = true;
      await Promise.all(clients);
    }
    const found = new Set<string>();
    for (const key of keys)
      for (const member of (await (await run(0, "SMEMBERS", key)).json()).result) found.add(member);
    expect(added.filter((member) => !found.has(member))).toEqual([]);
  }));

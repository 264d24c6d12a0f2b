/**
 * Clients count on one strong key in bursts, while nodes lose power and are cut off. Every increment is retried much
 * later, whether its answer was heard or not. Each must count once, and a retry must get the first answer.
 */
import { Prng } from "../../src/base/prng.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import type { Scenes } from "../planted/scenes.ts";

const PATH = "/v1/kv/numbers/next";
const ROUNDS = 6;
const ATTEMPTS_MAX = 20;

/** What is wrong, "" for nothing. */
export function runStrongRetries(seed: number | string): string {
  const prng = new Prng(`strong-retries/${seed}`);
  const nodes = prng.pick([1, 3, 3, 3, 5]);
  const flags = { repairIntervalMs: "1h" };
  const cluster = new SimCluster(`strong-retries/${seed}`, { nodes, flags }).form();
  const { world } = cluster;
  cluster.request(0, "/v1/buckets/numbers", { method: "PUT", body: `{"strong":true}` });
  const answers = new Map<string, Set<string>>();

  async function increment(name: string): Promise<boolean> {
    const headers = { "Idempotency-Key": name, "X-Timeout": "2s" };
    const sent = { method: "PATCH", headers, body: `{"increment":1}` };
    const heard = await cluster.send(prng.below(nodes), PATH, sent);
    const told = answers.get(name) ?? new Set();
    answers.set(name, told);
    if (typeof heard === "string" || heard.status !== 200) return false;
    told.add(heard.text);
    return true;
  }

  for (let round = 0; round < ROUNDS; round++) {
    const victim = prng.below(nodes);
    const others = cluster.names.filter((_, index) => index !== victim);
    const trouble = prng.pick(["none", "power", "cut"]);
    cluster.after(prng.pick([0, 0, 3, 10, 30]), () => {
      if (trouble === "power") cluster.powerLoss(victim);
      else if (trouble === "cut") world.network.partition([cluster.names[victim]!], others);
    });
    const burst = Array.from({ length: prng.pick([5, 20, 70]) }, (_, at) => `${round}.${at}`);
    const older = [...answers.keys()].filter(() => prng.chance(0.2));
    world.runUntil(Promise.all([...burst, ...older].map(increment)));
    world.run(100);
    if (trouble === "power") cluster.restart(victim);
    cluster.heal();
    world.run(prng.pick([100, 8000]));
  }
  world.run(10_000);
  for (const name of answers.keys())
    for (let attempt = 1; !world.runUntil(increment(name)); attempt++) {
      if (attempt === ATTEMPTS_MAX) return `the retry of ${name} fails in a healthy cluster`;
      world.run(1000);
    }
  return verdictOn(answers, cluster.request(0, PATH).text);
}

function verdictOn(answers: ReadonlyMap<string, ReadonlySet<string>>, total: string): string {
  const numbers = new Set<string>();
  for (const [name, told] of answers) {
    if (told.size > 1) return `${name} was answered with ${[...told].join(" and ")}`;
    for (const number of told) numbers.add(number);
  }
  if (numbers.size < answers.size) return "two increments got the same number";
  return total === `${answers.size}` ? "" : `${answers.size} increments count as ${total}`;
}

export const NAMED_SCENES: Scenes = {
  "strong retries": (seed) => runStrongRetries(seed),
};

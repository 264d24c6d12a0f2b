/** Sends the requests of one workload to any node, counts their outcomes, and reports a response that none may get. */
import type { Prng } from "../../base/prng.ts";
import type { Outcome } from "../../checkers/history.ts";
import {
  type Answer,
  ask,
  type ClientWorld,
  FINAL_RETRY_MS,
  FINAL_TRIES,
  type Heard,
} from "../clients.ts";
import type { SimCluster } from "../cluster.ts";
import type { Findings } from "./workload-run.ts";

export const TIMEOUT_MS = 2000;
/** A request with such a status has had no effect. */
const REFUSALS: readonly number[] = [409, 410, 412, 429, 503, 507];

export interface Call {
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Any node if omitted. */
  readonly node?: number;
}

/** The status is 0 if no response came. */
export interface Reply extends Answer {
  readonly outcome: Outcome;
  readonly node: number;
  readonly startMs: number;
  readonly endMs: number;
  /** One line for the story of a violation. */
  readonly told: string;
}

export class Caller implements ClientWorld {
  readonly cluster: SimCluster;
  readonly findings: Findings;
  readonly #prng: Prng;
  readonly #avoided: ReadonlySet<number>;

  /** @param avoided nodes that get no request while there are others */
  constructor(cluster: SimCluster, findings: Findings, prng: Prng, avoided: ReadonlySet<number>) {
    this.cluster = cluster;
    this.findings = findings;
    this.#prng = prng;
    this.#avoided = avoided;
  }

  get nowMs(): number {
    return this.cluster.nowMs;
  }

  get names(): readonly string[] {
    return this.cluster.names;
  }

  get present(): readonly number[] {
    const { present } = this.cluster;
    const wanted = present.filter((index) => !this.#avoided.has(index));
    return wanted.length > 0 ? wanted : present;
  }

  anyNode(): number {
    return this.#prng.pick(this.present);
  }

  sleep(forMs: number): Promise<void> {
    return this.cluster.sleep(forMs);
  }

  /** A response whose body breaks off counts as lost. */
  async send(index: number, path: string, init: RequestInit): Promise<Heard> {
    const { outcomes } = this.findings;
    outcomes.info++;
    const heard = await this.cluster.send(index, path, init).catch((): Heard => "lost");
    outcomes.info--;
    outcomes[outcomeOf(heard) ?? "info"]++;
    if (outcomeOf(heard) === undefined && typeof heard !== "string") {
      const request = `${init.method ?? "GET"} ${path} at ${this.names[index]}, at ${this.nowMs.toFixed(0)},`;
      this.findings.blame("no surprises", "", `${request} got ${heard.status} ${heard.text}`);
    }
    return heard;
  }

  async call(method: string, path: string, call: Call = {}): Promise<Reply> {
    const { node = this.anyNode(), body = null, headers = {} } = call;
    const startMs = this.nowMs;
    const heard = await ask(this, node, path, { method, body, headers }, TIMEOUT_MS);
    const answer =
      typeof heard === "string" ? { status: 0, text: heard, headers: new Headers() } : heard;
    const endMs = this.nowMs;
    const result = answer.status || answer.text;
    const told = `${startMs.toFixed(0)}-${endMs.toFixed(0)} ${this.names[node]} ${method} ${result}`;
    return { ...answer, outcome: outcomeOf(heard) ?? "info", node, startMs, endMs, told };
  }

  /** For a quiescent cluster, in which the request has to succeed once the nodes have noticed that all are up. */
  insist(method: string, path: string, call: Call = {}): Reply {
    const { cluster } = this;
    for (let tries = 1; ; tries++) {
      const reply = cluster.world.runUntil(this.call(method, path, call));
      if (reply.outcome === "ok") return reply;
      if (tries === FINAL_TRIES)
        throw cluster.broken("a request succeeds at rest", `${path}: ${reply.told} ${reply.text}`);
      cluster.world.run(FINAL_RETRY_MS);
    }
  }
}

/** `undefined` for a response that no correct request gets. */
export function outcomeOf(heard: Heard): Outcome | undefined {
  if (typeof heard === "string") return heard === "refused" ? "fail" : "info";
  const { status, text } = heard;
  if (status < 400 || status === 404) return "ok";
  if (REFUSALS.includes(status)) return "fail";
  return status === 504 || text.includes('"data-corrupt"') ? "info" : undefined;
}

/** Did a majority of the key's replicas respond? A bucket that a node does not know yet counts fallback nodes too. */
export function hasQuorum({ headers }: Answer): boolean {
  const counts = headers.get("X-Acks") ?? headers.get("X-Replies") ?? "";
  const [n = 0, primary = 0] = ["n", "primary"].map((name) =>
    Number(new RegExp(`\\b${name}=(\\d+)`).exec(counts)?.[1]),
  );
  return primary > n / 2;
}

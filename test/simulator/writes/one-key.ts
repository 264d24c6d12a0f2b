/** One key in a simulated cluster, for the scenes in which its coordinators fail. */
import { Prng } from "../../../src/base/prng.ts";
import { STEADY_AFTER_MS } from "../../../src/cluster/local/node/steadiness.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

export const PATH = "/v1/kv/b/k";
export const ALL = { "X-Consistency": "ALL" };
export const ONE = { "X-Consistency": "ONE" };
export const KEYED = { "Idempotency-Key": "once" };
export const DELETE = { method: "DELETE" };

export const put = (body: string, headers = {}) => ({ method: "PUT", body, headers });
export const contextOf = ({ headers }) => ({ "X-Causal-Context": headers.get("X-Causal-Context") });
export const unless = (isRight: boolean, facts: object) => (isRight ? "" : JSON.stringify(facts));

/** Loses the node's requests of one kind, until the returned function is called. */
export function dropAt(
  cluster: SimCluster,
  node: number,
  kind: string,
  isLost = (_to: string) => true,
) {
  const { peers } = cluster.clusterOf(node).local;
  const send = peers.send.bind(peers);
  peers.send = (to, request, ...rest) => {
    if (request.kind !== kind || !isLost(to)) send(to, request, ...rest);
  };
  return () => void (peers.send = send);
}

/** Steady nodes, of which `a`, `b` and `c` are the replicas of the key in ring order. It has the value "old". */
export class Key {
  constructor(seed: number, options = {}, properties = { strong: false }) {
    const flags = { preset: "lan" };
    this.prng = new Prng(`duplicates/${seed}`);
    this.cluster = new SimCluster(`duplicates/${seed}`, { nodes: 3, flags, ...options }).form();
    const { cluster } = this;
    const headers = { "Content-Type": "application/json" };
    this.ask(0, put(JSON.stringify(properties), headers), "/v1/buckets/b");
    for (const index of cluster.present) this.ask(index, put("x", ALL), "/v1/kv/b/other");
    cluster.world.run(2 * STEADY_AFTER_MS);
    [this.a, this.b, this.c] = cluster.ownersOf("b", "k");
    this.ask(this.a, put("old", ALL));
  }

  ask(node: number, init: RequestInit = {}, path = PATH) {
    const answer = this.cluster.request(node, path, init);
    if (answer.status < 300 || answer.status === 404) return answer;
    throw this.cluster.broken(`${init.method ?? "GET"} ${path}`, `${answer.status} ${answer.text}`);
  }

  local(node: number) {
    return this.cluster.clusterOf(node).local;
  }

  /**
   * The first replica stores the write, and dies before it has sent anything. The next one stores it again. With an
   * `Idempotency-Key` the client repeats it, and otherwise the node that has forwarded it.
   */
  storeTwice(init) {
    const { cluster, a, b, c } = this;
    const minted = (node: number) => this.local(node).data.replica.counters.minted;
    const [atFirst, elsewhere] = [minted(a), minted(b) + minted(c)];
    const isKeyed = "Idempotency-Key" in (init.headers ?? {});
    dropAt(cluster, a, "merge");
    const first = isKeyed ? { ...init, headers: { ...init.headers, "X-Attempt": "first" } } : init;
    const sent = cluster.send(isKeyed ? a : this.prng.pick([b, c]), PATH, first);
    cluster.world.run(100);
    const storedFirst = minted(a) - atFirst;
    cluster.crash(a);
    cluster.world.run(10);
    const heard = cluster.world.runUntil(sent);
    const answer = isKeyed ? this.ask(b, init) : heard;
    if (storedFirst !== 1 || minted(b) + minted(c) !== elsewhere + 1 || answer.status !== 204)
      throw cluster.broken("the write was not stored twice", JSON.stringify(answer));
    return answer;
  }

  /** The key after the return of the first replica, as each replica alone has it after a quorum read. */
  shownAtLast(): string {
    const { cluster, a } = this;
    if (!cluster.isUp(a)) cluster.restart(a);
    cluster.quiesce();
    const shown = (node: number, headers: object): string => {
      const { status, text } = cluster.request(node, PATH, { headers });
      if (status !== 300) return status === 404 ? "absent" : text;
      const values = JSON.parse(text).siblings.map(({ value }) => value ?? "deleted");
      return values.sort().join(" and ");
    };
    const all = [shown(a, ALL), ...cluster.present.map((node) => shown(node, ONE))];
    return [...new Set(all)].join(", or ");
  }

  /** The requests between the nodes that get a reply from now on. */
  recordCalls() {
    const calls = [];
    for (const node of this.cluster.present.filter((one) => this.cluster.isUp(one))) {
      const { peers } = this.local(node);
      const send = peers.send.bind(peers);
      peers.send = (to, request, timeoutMs, priority, waiter) =>
        send(to, request, timeoutMs, priority, {
          resolve: (reply) => (calls.push({ request, reply }), waiter.resolve(reply)),
          reject: (thrown) => waiter.reject(thrown),
        });
    }
    return calls;
  }

  expect(wanted: string): string {
    const shown = this.shownAtLast();
    return unless(shown === wanted, { shown, wanted });
  }
}

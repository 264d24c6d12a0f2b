/** A StatefulSet on a server that speaks the three calls, and a cluster whose nodes come and go as its pods do. */
// Needs real time.
import { afterEach, beforeEach, describe, expect, spyOn, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { StatefulSet } from "../../../src/cli/scale/kubernetes-api.ts";
import { KubernetesHand } from "../../../src/cli/scale/kubernetes-hand.ts";
import type { Client } from "../../../src/client/client.ts";
import type { ScaleSummary } from "../../../src/administration/scaling.ts";

const SET = "/apis/apps/v1/namespaces/shop/statefulsets/hutch";
const CLAIMS = "/api/v1/namespaces/shop/persistentvolumeclaims/";
const WINDOW_MS = 60_000;
let nowMs = 0;
const podOf = (index: number): string => `hutch-${index}`;

class FakeKubernetes {
  replicas = 3;
  readonly claims = new Set(["data-hutch-0", "data-hutch-1", "data-hutch-2"]);
  readonly calls: string[] = [];
  /** Method of the call that fails next. */
  failing = "";
  readonly #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request) => this.#answer(request),
  });

  get url(): string {
    return `http://127.0.0.1:${this.#server.port}`;
  }

  async #answer(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    const { method, headers } = request;
    if (method !== "GET") this.calls.push(`${method} ${pathname.split("/").slice(-2).join("/")}`);
    if (this.failing === method) {
      this.failing = "";
      return Response.json({ message: "etcd has no leader" }, { status: 500 });
    }
    if (method === "GET" && pathname === SET) return Response.json(this.#set());
    if (method === "PATCH" && pathname === `${SET}/scale`) {
      expect(headers.get("content-type")).toBe("application/merge-patch+json");
      this.replicas = (
        (await request.json()) as ReturnType<FakeKubernetes["_scale"]>
      ).spec.replicas;
      for (let pod = 0; pod < this.replicas; pod++) this.claims.add(`data-${podOf(pod)}`);
      return Response.json(this._scale());
    }
    const claim = pathname.replace(CLAIMS, "");
    if (method === "DELETE" && this.claims.delete(claim)) return Response.json({});
    return Response.json({ message: "not found" }, { status: 404 });
  }

  #set(): object {
    const volumeClaimTemplates = [{ metadata: { name: "data" } }];
    return { kind: "StatefulSet", spec: { replicas: this.replicas, volumeClaimTemplates } };
  }

  _scale() {
    return { kind: "Scale", spec: { replicas: this.replicas } };
  }

  stop(): void {
    void this.#server.stop(true);
  }
}

/** What `hutch` knows: who is in the ring, who has left, and whether it changes. */
class FakeCluster {
  readonly members = [podOf(0), podOf(1), podOf(2)];
  readonly left: string[] = [];
  readonly asked: string[] = [];
  isChanging = false;

  readonly client = {
    json: async (path: string) =>
      path.endsWith("/layout")
        ? { nodes: this.members.map((id) => ({ id })), change: this.isChanging ? {} : null }
        : {
            nodes: [
              ...this.members.map((id) => ({ id, state: "up" })),
              ...this.left.map((id) => ({ id, state: "left" })),
            ],
          },
    post: async (path: string) => {
      this.asked.push(path);
      this.left.push(this.members.pop()!);
      this.isChanging = true;
      return { id: "1" };
    },
  } as unknown as Client;
}

let kubernetes: FakeKubernetes;
let cluster: FakeCluster;
let set: StatefulSet;
let hand: KubernetesHand;
beforeEach(() => {
  kubernetes = new FakeKubernetes();
  cluster = new FakeCluster();
  set = new StatefulSet({ api: kubernetes.url, name: "hutch", namespace: "shop" });
  hand = new KubernetesHand(cluster.client, set, WINDOW_MS, () => nowMs);
});
afterEach(() => kubernetes.stop());

const follow = (wanted: number, by = hand): Promise<void> =>
  by.follow({ nodes: cluster.members.length, wanted } as ScaleSummary);

describe("KubernetesHand", () => {
  test("reports a pod that does not join within a window, takes it back, and rests", async () => {
    using written = spyOn(process.stderr, "write").mockReturnValue(true);
    const after = async (windows: number) => {
      nowMs += windows * WINDOW_MS;
      await follow(5);
      return kubernetes.replicas;
    };
    await follow(5);
    cluster.members.push(podOf(3));
    expect([await after(0), await after(0.9), await after(0.1)]).toEqual([5, 5, 4]);
    expect(written.mock.calls.join()).toContain("hutch-4 did not join within 1m");
    expect(kubernetes.claims.has("data-hutch-4")).toBe(true);
    expect([await after(2.9), await after(0.1)]).toEqual([4, 5]);
  });

  test("removes no member to get at a stuck pod before it", async () => {
    using written = spyOn(process.stderr, "write").mockReturnValue(true);
    await follow(5);
    cluster.members.push(podOf(4));
    await follow(5);
    nowMs += WINDOW_MS;
    await follow(5);
    expect([kubernetes.replicas, written.mock.calls.join()]).toEqual([
      5,
      expect.stringContaining("hutch-3 did not join"),
    ]);
  });

  test("starts pods, and waits for those that it has started", async () => {
    await follow(3);
    await follow(5);
    await follow(5);
    cluster.members.push(podOf(3));
    await follow(5);
    expect(kubernetes.calls).toEqual(["PATCH hutch/scale"]);
    expect(kubernetes.replicas).toBe(5);
  });

  test("lets the last node hand over, then deletes its volume and its pod", async () => {
    kubernetes.replicas = 4;
    kubernetes.claims.add("data-hutch-3");
    cluster.members.push(podOf(3));
    await follow(3);
    expect(cluster.asked).toEqual(["/v1/cluster/nodes/hutch-3/leave"]);
    await follow(3); // it still has something
    await follow(5); // one thing at a time
    expect(kubernetes.calls).toEqual([]);
    cluster.isChanging = false;
    await follow(3);
    await follow(3);
    const done = ["DELETE persistentvolumeclaims/data-hutch-3", "PATCH hutch/scale"];
    expect(kubernetes.calls).toEqual(done);
    expect(kubernetes.replicas).toBe(3);
    expect([...kubernetes.claims]).toEqual(["data-hutch-0", "data-hutch-1", "data-hutch-2"]);
  });

  test.each(["GET", "DELETE", "PATCH"])("goes on where a %s has failed", async (method) => {
    kubernetes.replicas = 4;
    cluster.members.push(podOf(3));
    await follow(3);
    cluster.isChanging = false;
    kubernetes.failing = method;
    await expect(follow(3)).rejects.toThrow(/500 .*etcd has no leader/);
    await follow(3);
    expect(kubernetes.replicas).toBe(3);
  });

  test("finishes what another one has begun, whatever is wanted now", async () => {
    kubernetes.replicas = 4;
    cluster.left.push(podOf(3));
    await follow(4, new KubernetesHand(cluster.client, set, WINDOW_MS, () => nowMs));
    expect(kubernetes.replicas).toBe(3);
  });

  test("brings pods back that were ended before their nodes had left, and starts none for other nodes", async () => {
    cluster.members.push(podOf(3), podOf(4), "elsewhere");
    await follow(6);
    expect(kubernetes.replicas).toBe(5);
    await follow(6);
    expect(kubernetes.replicas).toBe(5);
  });

  test("takes no new pod for one that has left, because an earlier one of its name has", async () => {
    cluster.left.push(podOf(3));
    await follow(3);
    await follow(4);
    await follow(4);
    expect(kubernetes.replicas).toBe(4);
  });
});

describe("StatefulSet", () => {
  const withAccount = async (files: Record<string, string>, use: (account: string) => unknown) => {
    const account = mkdtempSync(join(tmpdir(), "hutch-account-"));
    try {
      mkdirSync(account, { recursive: true });
      for (const [name, text] of Object.entries(files)) writeFileSync(join(account, name), text);
      await use(account);
    } finally {
      rmSync(account, { recursive: true });
    }
  };

  test("is looked for in the namespace of the pod that asks", () =>
    withAccount({ namespace: "shop\n" }, async (account) => {
      const own = new StatefulSet({
        api: `${kubernetes.url}/`,
        name: "hutch",
        namespace: "",
        account,
      });
      expect(await own.pods()).toEqual({ count: 3, volumes: ["data"] });
    }));

  test("cannot be found where nobody says in which namespace", () =>
    withAccount({}, (account) => {
      const place = { api: kubernetes.url, name: "hutch", namespace: "", account };
      expect(() => new StatefulSet(place)).toThrow(/pass its --namespace/);
    }));

  test("says what an answer was that is none of a StatefulSet", async () => {
    const other = new StatefulSet({ api: kubernetes.url, name: "other", namespace: "shop" });
    await expect(other.pods()).rejects.toThrow(/Cannot GET the statefulset "other" .*: 404/);
    await set.deleteVolume("data-hutch-9"); // gone is gone
    using page = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("<html>") });
    const api = `http://127.0.0.1:${page.port}`;
    const elsewhere = new StatefulSet({ api, name: "hutch", namespace: "shop" });
    await expect(elsewhere.pods()).rejects.toThrow(/the response is not a StatefulSet/);
  });
});

/**
 * A StatefulSet, by the three calls that resizing it takes:
 *
 *   GET     .../statefulsets/NAME                    how many pods it wants, and what their volumes are called
 *   PATCH   .../statefulsets/NAME/scale              another number of pods
 *   DELETE  .../persistentvolumeclaims/VOLUME-POD    the volume of a pod that does not come back
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { HutchError, messageOf } from "../../base/errors.ts";

const ANSWER_MS = 10_000;
const DETAIL_LENGTH_MAX = 200;

/** The directory of a pod's service account. */
const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";

/** The fields of a StatefulSet that are used. The API has defaults for both. */
interface StatefulSetAnswer {
  readonly kind: "StatefulSet";
  readonly spec: {
    readonly replicas?: number;
    readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[];
  };
}

export interface StatefulSetPlace {
  /** The URL of the API: `https://kubernetes.default.svc` inside a pod. */
  readonly api: string;
  readonly name: string;
  /** "" means the namespace of the calling pod. */
  readonly namespace: string;
  /** A folder with `token`, `ca.crt` and `namespace`; missing files are ignored. */
  readonly account?: string;
}

export interface Pods {
  readonly count: number;
  /** Names of their volumes, without that of the pod. */
  readonly volumes: readonly string[];
}

export class StatefulSet {
  readonly name: string;
  readonly #api: string;
  readonly #account: string;
  readonly #namespace: string;

  /** @throws HutchError `usage` if the namespace is unknown */
  constructor({ api, name, namespace, account = ACCOUNT }: StatefulSetPlace) {
    this.name = name;
    this.#api = api.replace(/\/+$/, "");
    this.#account = account;
    this.#namespace = namespace || this.#secret("namespace");
    if (this.#namespace !== "") return;
    throw new HutchError(
      "usage",
      `Cannot find the statefulset "${name}"; pass its --namespace when running outside a pod`,
    );
  }

  async pods(): Promise<Pods> {
    const answer = await this.#ask("GET", this.#path);
    // The API version in the path fixes the shape, if the response is a StatefulSet.
    const set = (await answer.json().catch(() => undefined)) as StatefulSetAnswer | undefined;
    if (set?.kind !== "StatefulSet")
      throw this.#failure("GET", "the response is not a StatefulSet");
    const { spec } = set;
    const volumes = (spec.volumeClaimTemplates ?? []).map(({ metadata }) => metadata.name);
    return { count: spec.replicas ?? 1, volumes };
  }

  async resize(count: number): Promise<void> {
    await this.#ask("PATCH", `${this.#path}/scale`, { spec: { replicas: count } });
  }

  /** The volume is deleted once its pod is gone. A missing volume counts as deleted. */
  async deleteVolume(claim: string): Promise<void> {
    await this.#ask("DELETE", `api/v1/${this.#within}/persistentvolumeclaims/${claim}`);
  }

  get #within(): string {
    return `namespaces/${this.#namespace}`;
  }

  get #path(): string {
    return `apis/apps/v1/${this.#within}/statefulsets/${this.name}`;
  }

  async #ask(method: "GET" | "PATCH" | "DELETE", path: string, patch?: object): Promise<Response> {
    const isTls = this.#api.startsWith("https:");
    // Both are rotated while a pod runs. `kubectl proxy` has its own.
    const [token, ca] = isTls ? [this.#secret("token"), this.#secret("ca.crt")] : ["", ""];
    const request: BunFetchRequestInit = {
      method,
      redirect: "manual",
      signal: AbortSignal.timeout(ANSWER_MS),
      headers: {
        ...(token && { Authorization: `Bearer ${token}` }),
        ...(patch && { "Content-Type": "application/merge-patch+json" }),
      },
      ...(patch && { body: JSON.stringify(patch) }),
      ...(ca && { tls: { ca } }),
    };
    const answer = await fetch(`${this.#api}/${path}`, request).catch((cause: unknown) => {
      throw this.#failure(method, messageOf(cause), cause);
    });
    if (answer.ok || (method === "DELETE" && answer.status === 404)) return answer;
    const detail = (await answer.text()).slice(0, DETAIL_LENGTH_MAX);
    throw this.#failure(method, `${answer.status} ${detail}`);
  }

  #failure(method: string, why: string, cause?: unknown): HutchError {
    const what = `Cannot ${method} the statefulset "${this.name}" at ${this.#api}`;
    return new HutchError("unavailable", `${what}: ${why}`, { cause });
  }

  /** "" where the account has none. */
  #secret(name: string): string {
    const path = join(this.#account, name);
    return existsSync(path) ? readFileSync(path, "utf8").trim() : "";
  }
}

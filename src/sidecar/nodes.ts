/**
 * The sidecar's knowledge of the cluster: its nodes, their health, and the ring, which it follows also while idle.
 *
 * Invariant: the sidecar's own token is known only to the transport that reads the ring. That of callers' requests
 * shares nothing with it but the nodes.
 */
import { messageOf } from "../base/errors.ts";
import { type Platform, sleep } from "../client/platform/platform.ts";
import { AddressCheck } from "../client/transport/address-check.ts";
import { RingView } from "../client/transport/ring-view.ts";
import { RETRIES_DEFAULT, TIMEOUT_MS_DEFAULT, Transport } from "../client/transport/transport.ts";
import { RequestError } from "../client/values/errors.ts";
import { shownUrl } from "../client/wire/node-url.ts";
import { readJson } from "../client/wire/readings.ts";
import type { Send, WireRequest } from "../client/wire/wire.ts";
import type { Logger } from "../ports/logger.ts";
import { ConfirmingPool } from "./confirming-pool.ts";
import type { NamedKey } from "./incoming.ts";
import { RING_EVERY_MS } from "./limits.ts";

/** The pause after a failure, and after a new layout, whose nodes may still be starting. */
const RING_AGAIN_MS = 1000;
/** A learned node that is down for this long is forgotten, until the ring names it as up. */
const FORGOTTEN_AFTER_MS = 10 * 60_000;
const READY_MS = 1000;
/** So many reads in a row prefer the same replica, and can thus share a batch. */
export const READS_IN_ROW: number = 16;

export interface SidecarPlatform extends Platform {
  /** As `send`, but it neither asks for a content encoding nor undoes one. */
  readonly sendEncoded: Send;
  readonly wallMs: () => number;
  /** The limit on open files. */
  readonly descriptorsMax: number;
}

export interface NodesOptions {
  readonly urls: readonly string[];
  /** Is asked for each reading of the ring; "" for none. */
  readonly ringToken: () => string;
  readonly platform: SidecarPlatform;
  readonly logger: Logger;
}

export interface CallersRequest extends WireRequest {
  readonly authorization?: string | null;
}

/** Asks different clusters about a bucket with the token of the request. */
class CallersAddressCheck extends AddressCheck {
  override admit(
    request: CallersRequest,
    _: unknown,
    waitMsMax: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const token = /^bearer +([!-~]+)$/i.exec(request.authorization ?? "")?.[1] ?? "";
    return super.admit(request, () => token, waitMsMax, signal);
  }
}

type RingState = "unread" | "followed" | "refused" | "failing";

export class Nodes {
  /** For the requests of callers. It has no token. */
  readonly transport: Transport;
  readonly pool: ConfirmingPool;
  readonly #options: NodesOptions;
  /** A socket does not tell whether the ports of the nodes have TLS, so it leads to no ring. */
  readonly #ring: RingView | undefined;
  #state: RingState = "unread";
  #readCount = 0;

  constructor(options: NodesOptions) {
    const { urls, platform, ringToken: token } = options;
    const pool = new ConfirmingPool(urls, platform);
    const rules = {
      pool,
      retries: RETRIES_DEFAULT,
      timeoutMs: TIMEOUT_MS_DEFAULT,
      isRetryingProblems: true,
      isPatient: true,
    };
    this.#options = options;
    this.pool = pool;
    this.transport = new Transport({
      ...rules,
      platform: { ...platform, send: pool.confirming(platform.sendEncoded) },
      isCoalescing: true,
      // This `send` adds no token, so callers without one have the same rights.
      isSharingForced: true,
      addressCheck: urls.length > 1 ? new CallersAddressCheck(platform, urls) : undefined,
    });
    const protocol = ["https:", "http:"].find((one) => urls.some((url) => url.startsWith(one)));
    const own = { ...platform, send: pool.confirming(platform.send) };
    const ringTransport = new Transport({ ...rules, platform: own, token });
    this.#ring =
      protocol === undefined ? undefined : new RingView(ringTransport, pool, platform, protocol);
  }

  /** 0 while no ring is followed. */
  get layoutVersion(): number {
    return this.#state === "refused" ? 0 : (this.#ring?.layoutVersion ?? 0);
  }

  /** A node forwards a key that is not UTF-8. */
  ownersOf({ bucket, text }: NamedKey, isWrite: boolean): readonly string[] {
    if (text === undefined || this.layoutVersion === 0) return [];
    // It has a layout. The order for a write is that of the ring.
    const owners = this.#ring!.ownersOf(bucket, text, true);
    if (isWrite) return owners;
    const turn = Math.floor(this.#readCount++ / READS_IN_ROW);
    const first = owners.toSorted()[turn % owners.length]!; // each key has a replica
    return [first, ...owners.filter((id) => id !== first)];
  }

  /** The name of the node to which a request has gone, or else its address; "" if it is forgotten. */
  nameOf(nodeUrl: string): string {
    const node = this.pool.nodes.find(({ url }) => url === nodeUrl);
    if (node === undefined) return "";
    return node.isBalancer || node.id === "" ? shownUrl(node.url) : node.id;
  }

  /** Resolves to the answer of a node that is ready. @param path `/readyz`, with the caller's query */
  ready(path: string, timeoutMs: number = READY_MS): Promise<unknown> {
    const call = { isWrite: false, awaitsNode: false, timeoutMs };
    return this.transport.run({ method: "GET", path }, call, readJson);
  }

  /** Reads the ring until the signal aborts. Never rejects. */
  async follow(signal: AbortSignal): Promise<void> {
    const { platform, logger } = this.#options;
    const ring = this.#ring;
    if (ring === undefined)
      return logger.warn("ring_unread", {
        reason: "only sockets are given, so only they are used",
      });
    while (!signal.aborted) {
      const pauseMs = (await this.#read(ring)) * (0.5 + platform.random());
      // It rejects only when the signal aborts.
      await sleep(platform, pauseMs, signal).catch(() => undefined);
    }
  }

  /** Returns the mean pause before the next reading. */
  async #read(ring: RingView): Promise<number> {
    const { platform, logger } = this.#options;
    const [state, version] = [this.#state, ring.layoutVersion];
    try {
      await ring.refresh(true);
      this.pool.forget(({ health }) => health.downMs(platform.nowMs()) > FORGOTTEN_AFTER_MS);
      this.#state = "followed";
      if (state === "followed" && version === ring.layoutVersion) return RING_EVERY_MS;
      logger.info("ring_followed", { layoutVersion: ring.layoutVersion });
    } catch (thrown) {
      const reason = messageOf(thrown);
      if (thrown instanceof RequestError && [401, 403].includes(thrown.status)) {
        this.#state = "refused";
        this.pool.forget(() => true);
        const remedy =
          "only --url is used; give the sidecar a token of `hutch token create --role read --bucket none`";
        if (state !== "refused") logger.warn("ring_refused", { reason, remedy });
        return RING_EVERY_MS;
      }
      if (state === "refused" || state === "failing") return RING_AGAIN_MS;
      this.#state = "failing";
      logger.warn("ring_unread", { reason });
    }
    return RING_AGAIN_MS;
  }
}

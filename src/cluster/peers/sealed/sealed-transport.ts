/**
 * Links that only nodes with the cluster's key can open, read or write. This `Transport` wraps another one, with the
 * greetings of `link-greeting.ts` around the hellos and a `SealedLink` around each link.
 *
 * An unauthenticated greeting is rejected with HTTP 401 before its hello is read, and the rejection does not depend on
 * its content. A rejection after successful authentication carries a MAC over its reason. Of any other rejection, only
 * the status is passed on. The checks run in this order: format, key, MAC, time (30 s either way), nonce. A restart
 * loses the nonces of the last 30 s, so a replayed greeting can then open a link, but cannot send any message on it.
 *
 * A greeting that fails only by its time is told the local time, so that a node can learn that its clock is wrong.
 */
import { assert } from "../../../base/assert.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { concatBytes, EMPTY_BYTES, hex } from "../../../base/bytes.ts";
import { attempt } from "../../../base/errors.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { hostOfAddress, numericHost } from "../../../base/machine/this-machine.ts";
import type {
  AcceptedLink,
  Link,
  LinkEvents,
  PeerAddress,
  RefusedLink,
  Transport,
} from "../../../ports/transport.ts";
import { HELLO_BYTES_MAX, LinkRefusedError } from "../../../ports/transport.ts";
import { MAC_BYTES } from "../../../ports/cipher.ts";
import { MinuteLog } from "../../../ports/minute-log.ts";
import type { ClusterKey } from "./key-ring.ts";
import {
  ANSWERING,
  GREETING_BYTES,
  LinkGreeter,
  NONCE_BYTES,
  OPENING,
  type Opening,
} from "./link-greeting.ts";
import { NonceCache } from "./replay-window.ts";
import { CLOCKS_APART, NOT_AUTHENTICATED, NOT_NOW, refusedLink } from "../peer-refusal.ts";
import { type SealParts, SECONDS_APART_MAX } from "./sealed-datagrams.ts";
import { type LinkKeys, SealedLink, UnopenedLink } from "./sealed-link.ts";

/** A timestamp may be 30 s ahead of the local clock, and is valid for 30 s. */
const NONCE_KEPT_MS = (2 * SECONDS_APART_MAX + 1) * 1000;
/** All are forgotten at the limit, and found again with the next link. */
const NUMBERS_MAX = 1024;
const UNKNOWN = NOT_AUTHENTICATED.status;
/** A node without a cluster key cannot read a greeting that was made with one. */
const WITHOUT_KEY = {
  status: 400,
  code: "not-authenticated",
  message: "it seems to have no cluster key; all nodes need the same cluster-key-file, or none",
};

type Accept = Parameters<Transport["onConnect"]>[0];

export interface SealedTransportParts extends SealParts {
  /** All addresses of this node that other nodes may have from configuration or gossip. */
  readonly addresses: readonly PeerAddress[];
}

interface Met {
  readonly opening: Opening;
  readonly key: ClusterKey;
}

export class SealedTransport implements Transport {
  readonly #inner: Transport;
  readonly #parts: SealedTransportParts;
  readonly #nonces = new NonceCache(NONCE_KEPT_MS);
  /** For each host name, the numeric address that the peer has accepted in a greeting. */
  readonly #numbers = new Map<PeerAddress, PeerAddress>();
  readonly #refusals: MinuteLog;
  /** Links that failed authentication, on either side. */
  refused = 0;

  constructor(inner: Transport, parts: SealedTransportParts) {
    this.#inner = inner;
    this.#parts = parts;
    this.#refusals = new MinuteLog(parts.logger, "peer_not_authenticated");
  }

  /** A greeting is bound to one address. The peer may know itself only by the numeric address behind the name `to`. */
  async connect(
    to: PeerAddress,
    hello: Uint8Array,
    timeoutMs: number,
    open: (link: Link) => LinkEvents,
  ): Promise<Uint8Array> {
    const known = this.#numbers.get(to);
    try {
      return await this.#connectTo(known ?? to, hello, timeoutMs, open);
    } catch (thrown) {
      this.#numbers.delete(to);
      if (!(thrown instanceof LinkRefusedError) || thrown.status !== UNKNOWN) throw thrown;
      const [number = to] = await this.locate(to, timeoutMs);
      if (number === (known ?? to)) throw thrown;
      const welcome = await this.#connectTo(number, hello, timeoutMs, open);
      if (this.#numbers.size >= NUMBERS_MAX) this.#numbers.clear();
      this.#numbers.set(to, number);
      return welcome;
    }
  }

  async locate(to: PeerAddress, timeoutMs: number): Promise<readonly PeerAddress[]> {
    return (await this.#inner.locate?.(to, timeoutMs)) ?? [to];
  }

  async #connectTo(
    to: PeerAddress,
    hello: Uint8Array,
    timeoutMs: number,
    open: (link: Link) => LinkEvents,
  ): Promise<Uint8Array> {
    assert(hello.length + GREETING_BYTES <= HELLO_BYTES_MAX, "a hello has room for its greeting");
    const key = this.#parts.ring.first;
    const greeter = new LinkGreeter(this.#parts.cipher, key);
    const opening = this.#openingTo(to, hello, key, greeter);
    let unopened = undefined as UnopenedLink | undefined; // set by a callback
    const answer = await this.#inner
      .connect(
        to,
        OPENING.encode(opening),
        timeoutMs,
        (link) => (unopened = new UnopenedLink(link)),
      )
      .catch((thrown: unknown) => {
        throw thrown instanceof LinkRefusedError
          ? this.#believed(thrown, opening, greeter)
          : thrown;
      });
    const answering = attempt(DecodeError, () => ANSWERING.decode(answer.slice()));
    const { cipher } = this.#parts;
    const mac = greeter.macOfAnswer(
      opening.mac,
      answering?.nonce ?? opening.nonce,
      answering?.hello ?? hello,
    );
    if (answering === undefined || !cipher.areEqual(mac, answering.mac)) {
      this.refused++;
      unopened?.close();
      const { body } = refusedLink(NOT_AUTHENTICATED);
      throw new LinkRefusedError(NOT_AUTHENTICATED.status, body);
    }
    const session = greeter.sessionKeys(opening.mac, answering.mac);
    const { toAnswerer: outgoing, toOpener: incoming } = session;
    unopened?.open({ cipher, clusterKey: key, outgoing, incoming }, open);
    return answering.hello;
  }

  /** Keeps the reason of a rejection only if it is authenticated, because anything else is untrusted. */
  #believed(
    { status, body }: LinkRefusedError,
    opening: Opening,
    greeter: LinkGreeter,
  ): LinkRefusedError {
    const [mac, reason] = [body.subarray(0, MAC_BYTES), body.subarray(MAC_BYTES)];
    const expected = greeter.macOfRefusal(opening.mac, status, reason);
    if (this.#parts.cipher.areEqual(expected, mac)) return new LinkRefusedError(status, reason);
    const likely = [NOT_AUTHENTICATED, WITHOUT_KEY].find((each) => each.status === status);
    return new LinkRefusedError(status, likely ? refusedLink(likely).body : EMPTY_BYTES);
  }

  onConnect(accept: Accept): void {
    this.#inner.onConnect((bytes, from, certified) => {
      const met = this.#meet(bytes, from);
      return "kind" in met ? met : this.#answer(met, accept(met.opening.hello, from, certified));
    });
  }

  close(): Promise<void> {
    return this.#inner.close();
  }

  defineMetrics(metrics: Metrics): void {
    const help = "Links that were refused because the other side did not show the cluster's key";
    metrics.count("hutch_peer_links_unauthenticated", help, () => this.refused);
  }

  #openingTo(
    to: PeerAddress,
    hello: Uint8Array,
    { id: keyId }: ClusterKey,
    greeter: LinkGreeter,
  ): Opening {
    const { clock, random, clusterName } = this.#parts;
    const sentMs = Math.floor(clock.wallMs());
    const unsigned = { keyId, sentMs, nonce: random.bytes(NONCE_BYTES), hello };
    const mac = greeter.macOfOpening(unsigned, { clusterName, address: canonical(to) });
    return { ...unsigned, mac };
  }

  #meet(bytes: Uint8Array, from: PeerAddress): Met | RefusedLink {
    const { ring, clock } = this.#parts;
    const opening = attempt(DecodeError, () => OPENING.decode(bytes.slice()));
    if (opening === undefined) return this.#refuse(from, "plain");
    const key = ring.find(opening.keyId);
    if (key === undefined) return this.#refuse(from, "unknown-key");
    const fault = this.#faultOf(opening, key);
    if (fault === "forged") return this.#refuse(from, fault);
    if (fault === "expired") {
      this.#refuse(from, fault);
      const refusal = refusedLink({ ...CLOCKS_APART, wallMs: clock.wallMs() });
      return this.#signed({ opening, key }, refusal);
    }
    const noted = this.#nonces.note(hex(opening.nonce), clock.monoMs());
    if (noted === "new") return { opening, key };
    return noted === "full" ? refusedLink(NOT_NOW) : this.#refuse(from, "replayed");
  }

  #refuse(from: PeerAddress, reason: string): RefusedLink {
    this.refused++;
    this.#refusals.note(this.#parts.clock.monoMs(), { from, reason });
    return refusedLink(NOT_AUTHENTICATED);
  }

  #faultOf(opening: Opening, key: ClusterKey): "forged" | "expired" | undefined {
    const { cipher, clock, clusterName, addresses } = this.#parts;
    const greeter = new LinkGreeter(cipher, key);
    const isOurs = (address: PeerAddress): boolean => {
      const meant = { clusterName, address: canonical(address) };
      return cipher.areEqual(greeter.macOfOpening(opening, meant), opening.mac);
    };
    if (!addresses.some(isOurs)) return "forged";
    const apartMs = Math.abs(opening.sentMs - clock.wallMs());
    return apartMs > SECONDS_APART_MAX * 1000 ? "expired" : undefined;
  }

  #signed({ opening, key }: Met, refusal: RefusedLink): RefusedLink {
    const greeter = new LinkGreeter(this.#parts.cipher, key);
    const mac = greeter.macOfRefusal(opening.mac, refusal.status, refusal.body);
    return { ...refusal, body: concatBytes(mac, refusal.body) };
  }

  #answer({ opening, key }: Met, answer: AcceptedLink | RefusedLink): AcceptedLink | RefusedLink {
    if (answer.kind === "refused") return this.#signed({ opening, key }, answer);
    const { cipher, random } = this.#parts;
    const greeter = new LinkGreeter(cipher, key);
    const nonce = random.bytes(NONCE_BYTES);
    const mac = greeter.macOfAnswer(opening.mac, nonce, answer.hello);
    const session = greeter.sessionKeys(opening.mac, mac);
    const { toOpener: outgoing, toAnswerer: incoming } = session;
    const keys: LinkKeys = { cipher, clusterKey: key, outgoing, incoming };
    const open = (link: Link): LinkEvents =>
      new SealedLink(link, keys).begin((sealed) => answer.open(sealed));
    return { kind: "accepted", hello: ANSWERING.encode({ nonce, mac, hello: answer.hello }), open };
  }
}

/** Treats `localhost` and its numeric address as the same. */
function canonical(address: PeerAddress): PeerAddress {
  const host = hostOfAddress(address);
  return numericHost(host) + address.slice(host.length);
}

/** Sealed transports on loopback, and what the cluster key's cipher does on their links. */
import { expect } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { bunCipher } from "../../src/bun/cipher.ts";
import type { BoundPeerPorts } from "../../src/bun/transport/transport.ts";
import { encodeHello, VERSIONS } from "../../src/cluster/peers/peer-protocol.ts";
import { SealedTransport } from "../../src/cluster/peers/sealed/sealed-transport.ts";
import type { Cipher } from "../../src/ports/cipher.ts";
import type { PeerAddress } from "../../src/ports/transport.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { Heard } from "../ports/peer-world.ts";
import { helloOf } from "./peer-pair.ts";
import { sealParts } from "./sealed-pair.ts";

export const SECRET = "a secret value";
/** It is longer than a stripe. */
const VALUE = utf8(SECRET.repeat(30_000));
export const ROUND_TRIPS = 3;

export class EchoNode {
  readonly addresses: PeerAddress[];
  readonly #transport: SealedTransport;
  readonly #hello: Uint8Array;
  #sealedValues = 0;

  constructor(ports: BoundPeerPorts) {
    const addresses = (this.addresses = [ports.address]);
    const hello = (this.#hello = encodeHello({
      ...helloOf("aaaaaaaaaaaaaaaa"),
      versions: VERSIONS,
    }));
    const seal: Cipher["seal"] = (key, nonce, associated, message) => {
      if (message.length === VALUE.length) this.#sealedValues++;
      return bunCipher.seal(key, nonce, associated, message);
    };
    const cipher = { ...bunCipher, seal };
    this.#transport = new SealedTransport(ports.transport, {
      ...sealParts(new ManualClock()),
      cipher,
      addresses,
    });
    const echo = new Heard();
    echo.onMessage = (bytes, link) => link.send(bytes);
    this.#transport.onConnect(() => ({ kind: "accepted", hello, open: echo.open }));
  }

  /** Has `other` echo values at its last address. Returns how many of them each of the two has sealed. */
  async call(other: EchoNode): Promise<number[]> {
    this.#sealedValues = other.#sealedValues = 0;
    const { promise, resolve } = Promise.withResolvers<string>();
    const echoes: Uint8Array[] = [];
    await this.#transport.connect(other.addresses.at(-1)!, this.#hello, 60_000, (link) => {
      link.send(VALUE);
      const message = (bytes: Uint8Array): void =>
        echoes.push(bytes) < ROUND_TRIPS ? link.send(VALUE) : link.close();
      return { message, ended: resolve };
    });
    await promise;
    expect(echoes.filter((echo) => Buffer.compare(echo, VALUE) === 0).length).toBe(ROUND_TRIPS);
    return [this.#sealedValues, other.#sealedValues];
  }
}

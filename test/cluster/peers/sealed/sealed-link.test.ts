/** When a link leaves the seal to TLS. The test carries each message between the two ends. */
import { expect, test } from "bun:test";
import { EMPTY_BYTES, utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { bunCipher } from "../../../../src/bun/cipher.ts";
import { KeyRing } from "../../../../src/cluster/peers/sealed/key-ring.ts";
import { SealedLink } from "../../../../src/cluster/peers/sealed/sealed-link.ts";
import { SEAL_NONCE_BYTES } from "../../../../src/ports/cipher.ts";
import type { Link } from "../../../../src/ports/transport.ts";
import { Heard } from "../../../ports/peer-world.ts";
import { keyOf } from "../../../support/sealed-pair.ts";

type Exporter = Uint8Array | undefined;
const [ONE, OTHER, TO_ANSWERER, TO_OPENER] = [keyOf(3), keyOf(4), keyOf(5), keyOf(6)];

class End implements Link {
  readonly bufferedBytes = 0;
  readonly certified = ["n1"];
  isOpen = true;
  readonly exporter: Exporter;
  readonly ring = new KeyRing(bunCipher, [keyOf(1)]);
  readonly heard = new Heard();
  readonly inFlight: Uint8Array[] = [];
  readonly sealed: SealedLink;

  constructor(exporter: Exporter, outgoing: Uint8Array, incoming: Uint8Array) {
    this.exporter = exporter;
    const clusterKey = this.ring.first;
    this.sealed = new SealedLink(this, { cipher: bunCipher, clusterKey, outgoing, incoming });
    this.sealed.begin(this.heard.open);
  }

  send(message: Uint8Array): void {
    this.inFlight.push(message);
  }

  close(): void {
    this.isOpen = false;
  }

  /** Returns whether the text was readable on its way. */
  tell(other: End, text: string): boolean {
    this.sealed.send(utf8(text));
    const messages = this.inFlight.splice(0);
    for (const message of messages) other.sealed.received(message);
    return messages.some((message) => utf8Text(message) === text);
  }
}

function talk(ofOpener: Exporter, ofAnswerer: Exporter) {
  const opener = new End(ofOpener, TO_ANSWERER, TO_OPENER);
  const answerer = new End(ofAnswerer, TO_OPENER, TO_ANSWERER);
  opener.sealed.sendExporter();
  const texts = ["one", "", "three"];
  const readable = texts.flatMap((text) => [
    answerer.tell(opener, text),
    opener.tell(answerer, text),
  ]);
  expect([opener.heard.texts(), answerer.heard.texts()]).toEqual([texts, texts]);
  return { opener, answerer, readable };
}

test("with equal exporters each direction drops its seal, and loses no message", () => {
  expect(talk(ONE, ONE).readable).toEqual([false, false, true, true, true, true]);
});

test("a link stays sealed with a different, missing, empty or short exporter", () => {
  const invalid = [undefined, EMPTY_BYTES, ONE.subarray(1)];
  for (const first of [ONE, ...invalid])
    for (const second of [OTHER, ...invalid]) {
      const { opener, answerer, readable } = talk(first, second);
      expect(readable).not.toContain(true);
      for (const end of [opener, answerer]) end.sealed.received(utf8("not sealed"));
      expect([opener.isOpen, answerer.isOpen]).toEqual([false, false]);
    }
});

test("a marker counts only if it is sealed, and follows the one equal exporter", () => {
  const after = (...controls: Uint8Array[]): End => {
    const end = new End(ONE, TO_OPENER, TO_ANSWERER);
    for (const [count, control] of controls.entries()) {
      const nonce = new Uint8Array(SEAL_NONCE_BYTES).with(4, count);
      end.sealed.received(bunCipher.seal(TO_ANSWERER, nonce, utf8("control"), control));
    }
    return end;
  };
  expect(after(ONE, EMPTY_BYTES).isOpen).toBe(true);
  for (const controls of [[EMPTY_BYTES], [OTHER, EMPTY_BYTES], [OTHER, ONE], [ONE, utf8("?")]])
    expect(after(...controls).isOpen).toBe(false);
  const end = after(ONE);
  end.sealed.received(EMPTY_BYTES);
  expect(end.isOpen).toBe(false);
});

test("a link without its seal is worn by a rotation, and ends with its key", () => {
  for (const side of ["opener", "answerer"] as const) {
    const ends = talk(ONE, ONE);
    const { ring, sealed } = ends[side];
    ring.set([keyOf(2), keyOf(1)]);
    expect([sealed.isWorn, ends.opener.tell(ends.answerer, "still")]).toEqual([true, true]);
    ring.set([keyOf(2)]);
    ends.opener.tell(ends.answerer, "over");
    expect([sealed.isOpen, ends.answerer.heard.texts().at(-1)]).toEqual([false, "still"]);
  }
});

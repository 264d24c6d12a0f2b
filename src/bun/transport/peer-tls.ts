/**
 * Mutual TLS between nodes: the certificate that each presents, the CAs that it trusts, and the
 * names that a certificate vouches for.
 */
import { X509Certificate } from "node:crypto";
import type { PeerCertificate, TLSSocket } from "node:tls";
import { HutchError, messageOf } from "../../base/errors.ts";
import { EXPORTER_BYTES } from "../../ports/transport.ts";
import { checkCertificate } from "../socket/certificate.ts";

/** PEM strings. */
export interface PeerTls {
  readonly cert: string;
  readonly key: string;
  /** The CAs that must have signed the certificates of other nodes. The machine's CAs do not count. */
  readonly ca: string;
}

/**
 * @throws HutchError `bad-config` where a certificate and its key do not belong together, or the CA
 * certificates are invalid
 */
export function checkPeerTls({ cert, key, ca }: PeerTls): void {
  checkCertificate(cert, key);
  try {
    if (certificatesIn(ca).length === 0) throw new Error("it holds no certificate");
  } catch (cause) {
    throw new HutchError("bad-config", `Cannot use peer-ca: ${messageOf(cause)}`, { cause });
  }
}

/** In Unix ms. */
export interface PeerExpiries {
  readonly certificateMs: number;
  /**
   * Only the authorities that have issued the node's certificate count, so an old one may expire in
   * the file once the node has moved to its successor. It is `undefined` if the file holds no issuer.
   */
  readonly authorityMs: number | undefined;
}

/** `tls` has passed `checkPeerTls`. */
export function expiriesOf({ cert, ca }: PeerTls): PeerExpiries {
  const own = new X509Certificate(cert);
  const candidates = [...certificatesIn(cert).slice(1), ...certificatesIn(ca)];
  return { certificateMs: Date.parse(own.validTo), authorityMs: issuersExpiryMs(own, candidates) };
}

/** A chain ends with its first expiry, and the chain that lasts longest counts. */
function issuersExpiryMs(
  subject: X509Certificate,
  candidates: readonly X509Certificate[],
): number | undefined {
  const isIssuer = (candidate: X509Certificate): boolean =>
    subject.issuer === candidate.subject && subject.verify(candidate.publicKey);
  const others = candidates.filter((candidate) => !isIssuer(candidate));
  const ends = candidates
    .filter(isIssuer)
    .map((issuer) =>
      Math.min(Date.parse(issuer.validTo), issuersExpiryMs(issuer, others) ?? Infinity),
    );
  return ends.length === 0 ? undefined : Math.max(...ends);
}

function certificatesIn(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

export const TLS_VERSION_MIN = "TLSv1.2";

/** The result of `namesOf` on the other side of a link. The certificate has been checked. */
export function namesIn({ cert }: PeerTls): readonly string[] {
  return namesOf(new X509Certificate(cert).toLegacyObject());
}

/** Host names of the certificate, and its common name where it has none. */
export function namesOf({ subject, subjectaltname }: PeerCertificate): readonly string[] {
  const alternatives = (subjectaltname ?? "").split(", ").filter((name) => name.startsWith("DNS:"));
  if (alternatives.length > 0) return alternatives.map((name) => name.slice("DNS:".length));
  const common = subject?.CN;
  return typeof common === "string" ? [common] : (common ?? []);
}

/** The channel binding of RFC 9266. Before TLS 1.3, a proxy may be able to give two connections the same value. */
export function exporterOf(socket: TLSSocket): Uint8Array | undefined {
  if (socket.getProtocol() !== "TLSv1.3") return undefined;
  return socket.exportKeyingMaterial(EXPORTER_BYTES, "EXPORTER-Channel-Binding", Buffer.alloc(0));
}

const TROUBLES: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "its certificate has expired",
  CERT_NOT_YET_VALID: "its certificate is not valid yet: compare the clocks",
  ERR_SSL_WRONG_VERSION_NUMBER:
    "it does not speak TLS: all nodes need peer-cert, peer-key and peer-ca, or none",
  ECONNRESET:
    "it closed the connection during the handshake: its peer-ca may not be the authority of this node, " +
    "or the network loses packets",
};

/**
 * Why a handshake with another node failed, for their operator. The same words serve both sides; `undefined` where it
 * was not about TLS.
 */
export function handshakeTrouble(code: string | undefined): string | undefined {
  if (code === undefined) return undefined;
  // The remaining certificate errors concern the CA.
  const isForeign = /CERT|SIGNATURE/.test(code);
  return TROUBLES[code] ?? (isForeign ? "its certificate is not from the peer-ca here" : undefined);
}

/**
 * Issues the certificates of a deployment's machines, and writes nothing itself.
 *
 * Invariant: every certificate that it returns verifies against `ca.pem` now, and ends no later than
 * that. An authority that `hutch init` did not create issues nothing; its owner provides the certificates.
 */
import { createPublicKey, type KeyObject, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { assert } from "../../base/assert.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import {
  type Authority,
  certifyAuthority,
  certifyKey,
  makeKeyPem,
} from "../cluster/certificates.ts";
import { AUTHORITY_NAME, authorityIn } from "../cluster/cluster-security.ts";
import { parseSecretFile, readTextFile } from "../console/key-file.ts";
import { note, visible } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";

const OWN_SUBJECT = `CN=${AUTHORITY_NAME}`;
const LOCAL_NAMES = ["localhost", "127.0.0.1", "::1"];

export interface MachineCertificate {
  /** The files to write into the machine's folder, by name. The key comes before its certificate. */
  readonly files: Readonly<Record<string, string>>;
  readonly expiresAtMs: number;
}

export class Issuer {
  readonly #authority: Authority;
  readonly #path: string;
  readonly #certificate: X509Certificate;
  readonly #nowMs: number;
  /** The text of `ca.pem`. */
  readonly certificatePem: string;

  private constructor(authority: Authority, path: string, certificatePem: string, nowMs: number) {
    this.#authority = authority;
    this.#path = path;
    this.#certificate = parseCertificate(path, certificatePem);
    this.#nowMs = nowMs;
    this.certificatePem = certificatePem;
  }

  /** @param at gives the path of a file of the operator @throws HutchError `bad-config` */
  static read(at: (name: string) => string, nowMs: number): Issuer {
    const text = readTextFile(at("ca.pem"));
    // The certificate exists, so this creates no authority.
    const authority = withReason("bad-config", at("ca-key.pem"), () => authorityIn(at, nowMs));
    const issuer = new Issuer(authority, at("ca.pem"), text, nowMs);
    if (!issuer.#certificate.checkPrivateKey(authority.key))
      throw new HutchError(
        "bad-config",
        `Cannot use "${at("ca-key.pem")}": it is not the key of ca.pem; take both from one copy of the folder`,
      );
    return issuer;
  }

  get expiresAtMs(): number {
    return Date.parse(this.#certificate.validTo);
  }

  /** Did `hutch init` create this authority? */
  get isOwn(): boolean {
    return this.#certificate.subject === OWN_SUBJECT;
  }

  /** The same authority with a new certificate. Further certificates of `ca.pem` stay. */
  renewed(): Issuer {
    this.#refuseForeign();
    const text = this.certificatePem.replace(
      /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----\s*/,
      certifyAuthority(this.#authority, this.#nowMs),
    );
    return new Issuer(this.#authority, this.#path, text, this.#nowMs);
  }

  /**
   * Keeps the certificate in `folder` if it is still right for the machine, and otherwise issues one.
   * @param names the node's name first, then its address and the shared names
   * @param former the shared names of the previous run. Other additional names are the operator's, and may stay.
   * @throws HutchError `bad-config`
   */
  certify(
    folder: string,
    names: readonly string[],
    former: readonly string[],
    isRenewal: boolean,
  ): MachineCertificate {
    const [keyPath, path] = [join(folder, "key.pem"), join(folder, "cert.pem")];
    if (!existsSync(keyPath)) {
      const keyPem = makeKeyPem();
      const { files, expiresAtMs } = this.#issue(names, createPublicKey(keyPem));
      return { files: { "key.pem": keyPem, ...files }, expiresAtMs };
    }
    const publicKey = parseSecretFile(keyPath, (pem) => createPublicKey(pem));
    if (isRenewal || !existsSync(path)) return this.#issue(names, publicKey);
    const found = parseCertificate(path, readTextFile(path));
    const kept = { files: {}, expiresAtMs: Date.parse(found.validTo) };
    if (found.issuer === OWN_SUBJECT) {
      const wanted = withLocalNames(names);
      const hasRemoved = former.some((name) => !wanted.includes(name) && hasName(found, name));
      const isKept = !hasRemoved && this.#isRight(found, names, publicKey);
      return isKept ? kept : this.#issue(names, publicKey);
    }
    const lacking = names.filter((name) => !hasName(found, name));
    if (lacking.length > 0)
      note(`hutch: ${path} is of another authority and is kept, but lacks ${lacking.join(", ")}`);
    return kept;
  }

  #isRight(certificate: X509Certificate, names: readonly string[], key: KeyObject): boolean {
    return (
      withLocalNames(names).every((name) => hasName(certificate, name)) &&
      certificate.publicKey.equals(key) &&
      certificate.checkIssued(this.#certificate) &&
      certificate.verify(this.#certificate.publicKey)
    );
  }

  #issue(names: readonly string[], key: KeyObject): MachineCertificate {
    this.#refuseForeign();
    this.#refuseInvalid();
    const pem = certifyKey(
      this.#authority,
      withLocalNames(names),
      key,
      this.#nowMs,
      this.expiresAtMs,
    );
    const certificate = new X509Certificate(pem);
    assert(this.#isRight(certificate, names, key), "a new certificate verifies against ca.pem");
    return { files: { "cert.pem": pem }, expiresAtMs: Date.parse(certificate.validTo) };
  }

  #refuseForeign(): void {
    if (this.isOwn) return;
    throw new HutchError(
      "bad-config",
      `Cannot issue certificates under "${this.#path}": \`hutch init\` did not create that authority; ` +
        "put the original ca.pem and ca-key.pem back, or issue each machine's cert.pem with the authority's own tools",
    );
  }

  #refuseInvalid(): void {
    const startsAtMs = Date.parse(this.#certificate.validFrom);
    if (startsAtMs <= this.#nowMs && this.#nowMs < this.expiresAtMs) return;
    throw new HutchError(
      "bad-config",
      `Cannot issue certificates under "${this.#path}": it is valid from ${dayOf(startsAtMs)} to ` +
        `${dayOf(this.expiresAtMs)}, and today is ${dayOf(this.#nowMs)}; ` +
        "check this computer's clock, and then run `hutch init` with --renew-authority",
    );
  }
}

/** Reports the names that the certificate at `path` has, and that its successor `pem` lacks. */
export function noteDroppedNames(path: string, pem: string): void {
  // A renewal also replaces a missing or damaged file, which has no names.
  const before = attempt(HutchError, () => namesIn(parseCertificate(path, readTextFile(path))));
  const after = namesIn(new X509Certificate(pem));
  const dropped = before?.filter((name) => !after.includes(name)) ?? [];
  if (dropped.length > 0) note(`hutch: the new ${path} drops ${visible(dropped.join(", "))}`);
}

function namesIn({ subjectAltName }: X509Certificate): readonly string[] {
  const entries = subjectAltName?.split(", ") ?? [];
  return entries.map((entry) => entry.replace(/^(DNS|IP Address):/, "").toLowerCase());
}

export function dayOf(timeMs: number): string {
  return new Date(timeMs).toISOString().slice(0, 10);
}

function withLocalNames(names: readonly string[]): readonly string[] {
  return [...new Set([...names, ...LOCAL_NAMES])];
}

function hasName(certificate: X509Certificate, name: string): boolean {
  return (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
}

function parseCertificate(path: string, text: string): X509Certificate {
  return withReason("bad-config", `Cannot use "${path}"`, () => new X509Certificate(text));
}

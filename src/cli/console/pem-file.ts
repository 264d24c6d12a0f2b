/**
 * Certificates and private keys as PEM. The error for a file in another format names that format
 * and says how to convert it.
 */

import { HutchError, messageOf } from "../../base/errors.ts";
import { kindOfFile } from "../../base/text/secrets.ts";
import { type Certificate, checkCertificate } from "../../bun/socket/certificate.ts";
import { readSecretFile, readTextFile } from "./key-file.ts";

/** The start of an ASN.1 sequence, which PEM holds in base64: its tag, its length and its first element. */
const DER = /^0.{1,3}[\x00-\x08]/s;
const ENCRYPTED = /BEGIN ENCRYPTED|^Proc-Type: .*ENCRYPTED/m;

/** @throws HutchError `bad-config` */
export function readCertificates(path: string): string {
  const text = readTextFile(path);
  if (text.includes("-----BEGIN CERTIFICATE-----")) return text;
  throw refusal(path, text, "certificate", `openssl x509 -inform der -in ${path}`);
}

/** @throws HutchError `bad-config`, also where others may read it */
export function readPrivateKey(path: string): string {
  const text = readSecretFile(path);
  if (ENCRYPTED.test(text))
    throw new HutchError(
      "bad-config",
      `Cannot use "${path}": the key has a passphrase, and hutch cannot prompt for one; ` +
        `\`openssl pkey -in ${path}\` prints it without`,
    );
  if (/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text)) return text;
  throw refusal(path, text, "private key", `openssl pkey -inform der -in ${path}`);
}

/** @throws HutchError `bad-config`, also where they do not belong together */
export function readCertificate(certPath: string, keyPath: string): Certificate {
  const cert = readCertificates(certPath);
  const key = readPrivateKey(keyPath);
  try {
    return checkCertificate(cert, key);
  } catch (cause) {
    const why = /KEY_VALUES_MISMATCH/.test(messageOf(cause))
      ? "the key is that of another certificate"
      : messageOf(cause);
    throw new HutchError("bad-config", `Cannot use "${certPath}" with "${keyPath}": ${why}`, {
      cause,
    });
  }
}

function refusal(path: string, text: string, wanted: string, command: string): HutchError {
  const kind = kindOfFile(text);
  const why = DER.test(text)
    ? `it is DER, want PEM; \`${command}\` prints that`
    : `it holds no ${wanted} in PEM${kind === "" ? "" : `, it is ${kind}`}`;
  return new HutchError("bad-config", `Cannot use "${path}": ${why}`);
}

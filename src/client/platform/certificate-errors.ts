/** Failed verifications of a node's certificate, by the error codes that Node and Bun take from OpenSSL. */

const UNTRUSTED = /^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED|^CERT_(?:SIGNATURE|UNTRUSTED)/;
const REMEDIES: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "renew the node's certificate or its authority",
  CERT_NOT_YET_VALID: "compare the clocks of both machines",
  ERR_TLS_CERT_ALTNAME_INVALID: "use a name that is in the node's certificate",
};
const TRUST_REMEDY =
  "name the file of the authority that signed the node's certificate in HUTCH_CA or in the option " +
  "ca; with a fetch of your own or before Node 20.16, start the process with NODE_EXTRA_CA_CERTS";

/** Node's `fetch` keeps the code in the cause. */
export function codeOf(thrown: unknown): string {
  const { code, cause } = thrown as { code?: unknown; cause?: { code?: unknown } };
  return String(code ?? cause?.code);
}

/** Returns "" for an error that is not a failed verification. */
export function certificateRemedy(thrown: unknown): string {
  const code = codeOf(thrown);
  return UNTRUSTED.test(code) ? TRUST_REMEDY : (REMEDIES[code] ?? "");
}

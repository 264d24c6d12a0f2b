/** TLS for clients, and both a cluster key and mutual TLS between the nodes, so that their links are encrypted once. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeAuthority, makeCertificate } from "../../../../src/cli/cluster/certificates.ts";
import { writeKeyFile } from "../../../../src/cli/console/key-file.ts";
import { addressOf } from "../namespaces.ts";
import { NODES, nameOf } from "../plan.ts";

const AUTHORITY = "ca.pem";
const CLUSTER_KEY = "cluster.key";
const SECRET_BYTES = 32;

/** Returns the path of the authority's certificate. */
export function writeCredentials(directory: string): string {
  const write = (name: string, text: string): void =>
    writeFileSync(join(directory, name), text, { mode: 0o600 });
  const authority = makeAuthority("hutch nemesis", Date.now());
  write(AUTHORITY, authority.certificatePem);
  writeKeyFile(join(directory, CLUSTER_KEY), [randomBytes(SECRET_BYTES)]);
  for (let index = 0; index < NODES; index++) {
    const names = [nameOf(index), addressOf(index), "127.0.0.1"];
    const { certificatePem, keyPem } = makeCertificate(authority, names, Date.now());
    write(`${nameOf(index)}.pem`, certificatePem);
    write(`${nameOf(index)}.key`, keyPem);
  }
  return join(directory, AUTHORITY);
}

export function credentialArgs(directory: string, index: number): string[] {
  const own = join(directory, nameOf(index));
  return [
    ["--tls-cert", `${own}.pem`, "--tls-key", `${own}.key`],
    ["--peer-cert", `${own}.pem`, "--peer-key", `${own}.key`],
    ["--peer-ca", join(directory, AUTHORITY)],
    ["--cluster-key-file", join(directory, CLUSTER_KEY)],
  ].flat();
}

/**
 * The files that `hutch cluster --secure` creates once, beside the data, for its nodes:
 *
 *   security/  cluster.keys                          encrypts and authenticates gossip and links
 *              ca.pem  ca-key.pem                    signs the certificates of the nodes
 *              n1.pem  n1-key.pem  ...               for clients (tls-cert) and for links (peer-cert); renewed before
 *                                                    they expire
 *              tokens.json                           digests of the tokens
 *              admin.token  app.token  metrics.token may do everything, read and write keys, read /metrics
 *
 * Files with secrets are readable by their owner only. Existing files are kept, so the credentials
 * of clients stay valid.
 */
import { createPrivateKey, createPublicKey, X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { showTokenFile, type TokenEntry } from "../../http/tokens/token-file.ts";
import {
  type Authority,
  certifyAuthority,
  DAY_MS,
  makeAuthority,
  makeCertificate,
  NODE_DAYS,
} from "./certificates.ts";
import { readSecretFile, writeKeyFile, writeSecretFile } from "../console/key-file.ts";
import { newSecret } from "../admin/cluster-keys.ts";
import { newToken } from "../admin/token.ts";

const DIRECTORY = "security";
export const AUTHORITY_NAME = "hutch cluster authority";
/** A certificate that expires sooner than this is renewed at the next start. */
const RENEW_BEFORE_MS = 30 * DAY_MS;

const TOKENS = {
  admin: ["admin"],
  app: ["read", "write"],
  metrics: ["metrics"],
} as const satisfies Record<string, TokenEntry["roles"]>;

export interface ClusterSecurity {
  /** Arguments of `hutch serve` for this node. */
  argsFor(id: string): readonly string[];
  readonly credentials: Credentials;
}

/** The token and CA files for clients. */
interface Credentials {
  /** May do everything. */
  readonly tokenFile: string;
  /** May read and write keys. */
  readonly appTokenFile: string;
  /** The CA certificate, for `--cacert` of curl and `HUTCH_CA`. */
  readonly ca: string;
}

/**
 * Creates the missing files. @throws HutchError `bad-config` if the files cannot be written or are
 * not private
 */
export function secureCluster(dataDir: string, nowMs: number): ClusterSecurity {
  const directory = join(dataDir, DIRECTORY);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const at = (name: string): string => join(directory, name);
  if (!existsSync(at("cluster.keys"))) writeKeyFile(at("cluster.keys"), [newSecret()]);
  if (!existsSync(at("tokens.json"))) makeTokens(at, TOKENS);
  const authority = authorityIn(at, nowMs);
  // No certificate of a node may outlive the authority's.
  if (leftMs(at("ca.pem"), nowMs) < NODE_DAYS * DAY_MS)
    writeFileSync(at("ca.pem"), certifyAuthority(authority, nowMs));
  return {
    argsFor: (id) => {
      certify(at, authority, id, nowMs);
      const files = {
        "cluster-key-file": "cluster.keys",
        "auth-tokens": "tokens.json",
        "tls-cert": `${id}.pem`,
        "tls-key": `${id}-key.pem`,
        "peer-cert": `${id}.pem`,
        "peer-key": `${id}-key.pem`,
        "peer-ca": "ca.pem",
      };
      return Object.entries(files).flatMap(([flag, name]) => [`--${flag}`, at(name)]);
    },
    credentials: {
      tokenFile: at("admin.token"),
      appTokenFile: at("app.token"),
      ca: at("ca.pem"),
    },
  };
}

/** Writes the digests last, so that all tokens are created again after an interrupted start. */
export function makeTokens(
  at: (name: string) => string,
  rolesById: Readonly<Record<string, Readonly<TokenEntry["roles"]>>>,
  bucketsById: Readonly<Record<string, string>> = {},
): void {
  const entries = Object.entries(rolesById).map(([id, roles]) => {
    const { token, sha256 } = newToken();
    writeSecretFile(at(`${id}.token`), `${token}\n`);
    const bucket = bucketsById[id];
    return { id, sha256, roles: [...roles], ...(bucket && { scopes: [{ bucket }] }) };
  });
  writeSecretFile(at("tokens.json"), showTokenFile(entries));
}

/** Writes the certificate last, for the same reason. */
export function authorityIn(at: (name: string) => string, nowMs: number): Authority {
  if (!existsSync(at("ca.pem"))) {
    const made = makeAuthority(AUTHORITY_NAME, nowMs);
    writeSecretFile(at("ca-key.pem"), made.keyPem);
    writeFileSync(at("ca.pem"), made.certificatePem);
    return made;
  }
  const key = createPrivateKey(readSecretFile(at("ca-key.pem")));
  return { name: AUTHORITY_NAME, key, publicKey: createPublicKey(key) };
}

function certify(
  at: (name: string) => string,
  authority: Authority,
  id: string,
  nowMs: number,
): void {
  const path = at(`${id}.pem`);
  if (existsSync(path) && leftMs(path, nowMs) > RENEW_BEFORE_MS) return;
  const made = makeCertificate(authority, [id, "localhost", "127.0.0.1"], nowMs);
  writeSecretFile(at(`${id}-key.pem`), made.keyPem);
  writeFileSync(path, made.certificatePem);
}

function leftMs(path: string, nowMs: number): number {
  return Date.parse(new X509Certificate(readFileSync(path)).validTo) - nowMs;
}

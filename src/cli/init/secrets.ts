/**
 * The original secrets in the operator's folder. Each is created once and never replaced. A renewed
 * certificate of the authority certifies the same key.
 */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { newSecret } from "../admin/cluster-keys.ts";
import { digestOfToken } from "../admin/token.ts";
import { authorityIn, makeTokens } from "../cluster/cluster-security.ts";
import { readTokenEntries } from "../console/client-security.ts";
import { readKeyFile, readSecretFile, writeKeyFile } from "../console/key-file.ts";
import { withReason } from "../console/with-reason.ts";
import { type Deployment, writeDeployment } from "./deployment.ts";
import { Issuer } from "./issuer.ts";

export const OPERATOR = "operator";
export const DEPLOYMENT_FILE = "cluster.json";
/** The prefix of the operator's folder while it is being created. */
export const UNFINISHED = ".operator-";
export const FOLDER_MODE = 0o700;

const TOKENS = {
  operator: ["admin"],
  app: ["read", "write"],
  metrics: ["metrics"],
  backup: ["admin"],
  sidecar: ["read"],
} as const;
/** Any token with the role `read` may read the ring, so a sidecar's is confined to an unused bucket. */
const BUCKETS: Readonly<Partial<Record<TokenName, string>>> = { sidecar: "none" };

export type TokenName = keyof typeof TOKENS;

/** A token of the operator's folder whose digest is not in `tokens.json`. */
export interface RevokedToken {
  readonly id: TokenName;
  /** Another token has its id. */
  readonly hasSuccessor: boolean;
}

export interface Secrets {
  readonly issuer: Issuer;
  /** The files that every machine gets, by name. */
  readonly shared: Readonly<Record<string, string>>;
  /** "" for one that is revoked, and for that of sidecars if the folder has none. */
  readonly tokens: Readonly<Record<TokenName, string>>;
  readonly revoked: readonly RevokedToken[];
}

/** The options with which `hutch token create` makes a token like this one. */
export function tokenOptions(id: TokenName): string {
  const bucket = BUCKETS[id] === undefined ? "" : ` --bucket ${BUCKETS[id]}`;
  return `--id ${id} --role ${TOKENS[id].join()}${bucket}`;
}

/** The folder appears whole or not at all, so a later run never has to create a missing secret. */
export function createOperatorFolder(directory: string, plan: Deployment, nowMs: number): void {
  withReason("bad-config", `Cannot write to "${directory}"`, () => {
    mkdirSync(directory, { recursive: true, mode: FOLDER_MODE });
    const folder = mkdtempSync(join(directory, UNFINISHED));
    try {
      const at = (name: string): string => join(folder, name);
      writeKeyFile(at("cluster.keys"), [newSecret()]);
      makeTokens(at, TOKENS, BUCKETS);
      authorityIn(at, nowMs);
      writeDeployment(at(DEPLOYMENT_FILE), plan);
      renameSync(folder, join(directory, OPERATOR));
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  });
}

/**
 * Validates the files as a node would, and writes nothing.
 * @param renewsAuthority the result has a new certificate of the authority
 * @throws HutchError `bad-config`
 */
export function readSecrets(directory: string, nowMs: number, renewsAuthority: boolean): Secrets {
  const at = (name: string): string => join(directory, OPERATOR, name);
  readKeyFile(at("cluster.keys"));
  const entries = readTokenEntries(at("tokens.json"));
  const stored = Issuer.read(at, nowMs);
  const issuer = renewsAuthority ? stored.renewed() : stored;
  const shared = {
    "ca.pem": issuer.certificatePem,
    "cluster.keys": readSecretFile(at("cluster.keys")),
    "tokens.json": readSecretFile(at("tokens.json")),
  };
  const revoked: RevokedToken[] = [];
  const token = (id: TokenName): string => {
    const text = readSecretFile(at(`${id}.token`)).trim();
    if (entries.some(({ sha256 }) => sha256 === digestOfToken(text))) return text;
    revoked.push({ id, hasSuccessor: entries.some((each) => each.id === id) });
    return "";
  };
  const tokens = {
    operator: token("operator"),
    app: token("app"),
    metrics: token("metrics"),
    backup: token("backup"),
    // Folders of earlier releases lack it. Adding it would change the files of all machines.
    sidecar: existsSync(at("sidecar.token")) ? token("sidecar") : "",
  };
  return { issuer, shared, tokens, revoked };
}

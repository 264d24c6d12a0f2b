/**
 * The original secrets in the operator's folder. Each is created once and never replaced. A renewed
 * certificate of the authority certifies the same key.
 */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { showTokenFile } from "../../http/tokens/token-file.ts";
import { newSecret } from "../admin/cluster-keys.ts";
import { digestOfToken, newToken } from "../admin/token.ts";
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
} as const;

/** Any token with the role `read` may read the ring, so this one is confined to a bucket that is not in use. */
const SIDECAR_BUCKET = "none";

export type TokenName = keyof typeof TOKENS | "sidecar";

/** A token of the operator's folder whose digest is not in `tokens.json`. */
export interface RevokedToken {
  readonly id: TokenName;
  /** The options with which `hutch token create` gives its rights. */
  readonly rights: string;
  /** Another token has its id. */
  readonly hasSuccessor: boolean;
}

export interface Secrets {
  readonly issuer: Issuer;
  /** The files that every machine gets, by name. */
  readonly shared: Readonly<Record<string, string>>;
  /** "" for one that is revoked. */
  readonly tokens: Readonly<Record<TokenName, string>>;
  readonly revoked: readonly RevokedToken[];
  /** The files of the operator's folder that are to be written for a new token, in this order. */
  readonly issued: readonly (readonly [name: string, text: string])[];
}

/** The folder appears whole or not at all, so a later run never has to create a missing secret. */
export function createOperatorFolder(directory: string, plan: Deployment, nowMs: number): void {
  withReason("bad-config", `Cannot write to "${directory}"`, () => {
    mkdirSync(directory, { recursive: true, mode: FOLDER_MODE });
    const folder = mkdtempSync(join(directory, UNFINISHED));
    try {
      const at = (name: string): string => join(folder, name);
      writeKeyFile(at("cluster.keys"), [newSecret()]);
      makeTokens(at, TOKENS);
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
 * @param isSidecarNew no earlier run has given out a token for sidecars, so the result has one
 * @throws HutchError `bad-config`
 */
export function readSecrets(
  directory: string,
  nowMs: number,
  renewsAuthority: boolean,
  isSidecarNew: boolean,
): Secrets {
  const at = (name: string): string => join(directory, OPERATOR, name);
  readKeyFile(at("cluster.keys"));
  const entries = [...readTokenEntries(at("tokens.json"))];
  const issued = new Map<string, string>();
  const textOf = (name: string): string => issued.get(name) ?? readSecretFile(at(name));
  const hasSidecarFile = existsSync(at("sidecar.token"));
  if (isSidecarNew && !hasSidecarFile && !entries.some(({ id }) => id === "sidecar")) {
    const { token, sha256 } = newToken();
    entries.push({ id: "sidecar", sha256, roles: ["read"], scopes: [{ bucket: SIDECAR_BUCKET }] });
    issued.set("sidecar.token", `${token}\n`).set("tokens.json", showTokenFile(entries));
  }
  const stored = Issuer.read(at, nowMs);
  const issuer = renewsAuthority ? stored.renewed() : stored;
  const shared = {
    "ca.pem": issuer.certificatePem,
    "cluster.keys": readSecretFile(at("cluster.keys")),
    "tokens.json": textOf("tokens.json"),
  };
  const revoked: RevokedToken[] = [];
  const token = (id: TokenName): string => {
    // An operator may have created a token with this id by hand, and keep it elsewhere.
    const isAbsent = id === "sidecar" && !hasSidecarFile && issued.size === 0;
    const text = isAbsent ? "" : textOf(`${id}.token`).trim();
    if (entries.some(({ sha256 }) => sha256 === digestOfToken(text))) return text;
    const rights =
      id === "sidecar" ? `--role read --bucket ${SIDECAR_BUCKET}` : `--role ${TOKENS[id].join()}`;
    revoked.push({ id, rights, hasSuccessor: entries.some((each) => each.id === id) });
    return "";
  };
  const tokens = {
    operator: token("operator"),
    app: token("app"),
    metrics: token("metrics"),
    backup: token("backup"),
    sidecar: token("sidecar"),
  };
  return { issuer, shared, tokens, revoked, issued: [...issued] };
}

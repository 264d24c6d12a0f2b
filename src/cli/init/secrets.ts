/**
 * The original secrets of a deployment: those of the operator's folder, and the private key of each
 * machine. Each is created once and never replaced. A renewed certificate certifies the same key.
 */
import { createPublicKey, X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { newSecret } from "../admin/cluster-keys.ts";
import { type Authority, certifyKey, makeKeyPem } from "../cluster/certificates.ts";
import { authorityIn, makeTokens } from "../cluster/cluster-security.ts";
import { readTokenEntries } from "../console/client-security.ts";
import {
  parseSecretFile,
  readKeyFile,
  readSecretFile,
  readTextFile,
  writeKeyFile,
  writeSecretFile,
} from "../console/key-file.ts";
import { withReason } from "../console/with-reason.ts";
import { type Deployment, writeDeployment } from "./deployment.ts";
import type { Machine } from "./machines.ts";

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

export type TokenName = keyof typeof TOKENS;

export interface Secrets {
  readonly authority: Authority;
  /** The files that every machine gets, by name. */
  readonly shared: Readonly<Record<string, string>>;
  readonly tokens: Readonly<Record<TokenName, string>>;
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

/** Validates the files as a node would. @throws HutchError `bad-config` */
export function readSecrets(directory: string, nowMs: number): Secrets {
  const at = (name: string): string => join(directory, OPERATOR, name);
  readKeyFile(at("cluster.keys"));
  readTokenEntries(at("tokens.json"));
  const shared = {
    "ca.pem": readTextFile(at("ca.pem")),
    "cluster.keys": readSecretFile(at("cluster.keys")),
    "tokens.json": readSecretFile(at("tokens.json")),
  };
  // The certificate has just been read, so this creates no authority.
  const authority = withReason("bad-config", at("ca-key.pem"), () => authorityIn(at, nowMs));
  const certificate = certificateIn(at("ca.pem"));
  if (!certificate.checkPrivateKey(authority.key))
    throw new HutchError(
      "bad-config",
      `Cannot use "${at("ca-key.pem")}": it is not the key of ca.pem; take both from one copy of the folder`,
    );
  const token = (name: TokenName): string => readSecretFile(at(`${name}.token`)).trim();
  const tokens = {
    operator: token("operator"),
    app: token("app"),
    metrics: token("metrics"),
    backup: token("backup"),
  };
  return { authority, shared, tokens };
}

/** Gives the machine a key and a certificate if it lacks them. Returns the certificate's expiry. */
export function certifyMachine(
  folder: string,
  { name, host }: Machine,
  authority: Authority,
  { isRenewal, nowMs }: { readonly isRenewal: boolean; readonly nowMs: number },
): Date {
  const [keyPath, path] = [join(folder, "key.pem"), join(folder, "cert.pem")];
  if (!existsSync(keyPath)) {
    // The certificate of a lost key is useless, and must not outlast an interrupted run.
    rmSync(path, { force: true });
    writeSecretFile(keyPath, makeKeyPem());
  }
  if (isRenewal || !existsSync(path)) {
    const publicKey = parseSecretFile(keyPath, (pem) => createPublicKey(pem));
    const names = [...new Set([name, host, "localhost", "127.0.0.1", "::1"])];
    writeSecretFile(path, certifyKey(authority, names, publicKey, nowMs));
  }
  return new Date(certificateIn(path).validTo);
}

function certificateIn(path: string): X509Certificate {
  const text = readTextFile(path);
  return withReason("bad-config", `Cannot use "${path}"`, () => new X509Certificate(text));
}

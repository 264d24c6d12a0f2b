/**
 * Chooses where the credentials for object storage come from, and contacts nothing. The SDK's default chain would put
 * profiles before roles, and would end by asking for instance metadata.
 */
import { existsSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import { atHome } from "../../base/machine/home.ts";
import { isLoopback } from "../../base/machine/this-machine.ts";
import { type Variables, awsOrigin, badVariable, firstOf, urlIn } from "./s3-variables.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export type CredentialSource = { readonly kind: "keys"; readonly keys: Credentials } | RoleSource;

/** A source whose credentials are renewed. */
export type RoleSource = WebIdentity | Container | Profile;

/** The service at which roles are assumed. */
export interface Sts {
  readonly endpoint: string;
  readonly region: string;
}

export interface WebIdentity {
  readonly kind: "web-identity";
  readonly sts: Sts;
  readonly tokenFile: string;
  readonly role: string;
  readonly session: string;
}

export interface Container {
  readonly kind: "container";
  readonly url: URL;
  readonly tokenFile: string | undefined;
  readonly token: string | undefined;
}

export interface Profile {
  readonly kind: "profile";
  readonly sts: Sts;
  readonly name: string;
  readonly credentialsFile: string;
  readonly configFile: string;
}

const ECS_AGENT = "169.254.170.2";
/** The agents of ECS and of EKS Pod Identity, which run on the same machine. */
const AGENTS: readonly string[] = [ECS_AGENT, "169.254.170.23", "[fd00:ec2::23]"];

/** @throws HutchError `bad-config` for a variable that is missing or malformed */
export function credentialSourceIn(
  variables: Variables,
  region: string,
  address: string,
): CredentialSource {
  const source =
    keysIn(variables, address) ??
    webIdentityIn(variables, region) ??
    containerIn(variables) ??
    profileIn(variables, region);
  if (source !== undefined) return source;
  throw new HutchError(
    "bad-config",
    `Cannot use "${address}": no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ` +
      "set AWS_PROFILE, or give the container a role",
  );
}

function keysIn(variables: Variables, address: string): CredentialSource | undefined {
  const accessKeyId = firstOf(variables, "AWS_ACCESS_KEY_ID");
  const secretAccessKey = firstOf(variables, "AWS_SECRET_ACCESS_KEY");
  if (accessKeyId === undefined && secretAccessKey === undefined) return undefined;
  // A role must not stand in for the keys that were meant.
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw new HutchError(
      "bad-config",
      `Cannot use "${address}": no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, not only one of them`,
    );
  const sessionToken = firstOf(variables, "AWS_SESSION_TOKEN", "S3_SESSION_TOKEN");
  return {
    kind: "keys",
    keys: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
  };
}

function webIdentityIn(variables: Variables, region: string): RoleSource | undefined {
  const tokenFile = firstOf(variables, "AWS_WEB_IDENTITY_TOKEN_FILE");
  if (tokenFile === undefined) return undefined;
  const role = firstOf(variables, "AWS_ROLE_ARN");
  if (role === undefined)
    throw badVariable("AWS_WEB_IDENTITY_TOKEN_FILE", tokenFile, "set AWS_ROLE_ARN too");
  const session = firstOf(variables, "AWS_ROLE_SESSION_NAME") ?? "hutch-backup";
  return { kind: "web-identity", sts: stsIn(variables, region), tokenFile, role, session };
}

/** AWS_ENDPOINT_URL names the storage, whose vendor could assume the role with a token that it is sent. */
function stsIn(variables: Variables, storageRegion: string): Sts {
  const region = storageRegion === "auto" ? "us-east-1" : storageRegion;
  const chosen = urlIn(variables, "AWS_ENDPOINT_URL_STS");
  return { endpoint: chosen?.url.href ?? awsOrigin("sts", region), region };
}

function containerIn(variables: Variables): RoleSource | undefined {
  const path = firstOf(variables, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  const full = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
  const url =
    path === undefined
      ? urlIn(variables, full)?.url
      : new URL(`http://${ECS_AGENT}/${path.replace(/^\//, "")}`);
  if (url === undefined) return undefined;
  if (url.protocol === "http:" && !isLoopback(url.hostname) && !AGENTS.includes(url.hostname))
    throw badVariable(
      full,
      url.origin,
      "want https, a loopback address, or the agent of ECS or EKS",
    );
  return {
    kind: "container",
    url,
    tokenFile: firstOf(variables, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
    token: firstOf(variables, "AWS_CONTAINER_AUTHORIZATION_TOKEN"),
  };
}

function profileIn(variables: Variables, region: string): Profile | undefined {
  const home = firstOf(variables, "HOME");
  const file = (variable: string, usual: string): string =>
    atHome(firstOf(variables, variable) ?? usual, home ?? "/");
  const credentialsFile = file("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
  const configFile = file("AWS_CONFIG_FILE", "~/.aws/config");
  const name = firstOf(variables, "AWS_PROFILE");
  if (name === undefined && !existsSync(credentialsFile) && !existsSync(configFile))
    return undefined;
  const sts = stsIn(variables, region);
  return { kind: "profile", sts, name: name ?? "default", credentialsFile, configFile };
}

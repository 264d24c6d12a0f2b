/** Chooses where the credentials for object storage come from, in the order of the AWS SDKs. Contacts nothing. */
import { HutchError } from "../../base/errors.ts";
import { isLoopback } from "../../base/machine/this-machine.ts";
import { type Variables, awsOrigin, badVariable, firstOf, urlIn } from "./s3-variables.ts";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export type CredentialSource = { readonly kind: "keys"; readonly keys: Credentials } | RoleSource;

/** A service that issues temporary credentials. */
export type RoleSource =
  | {
      readonly kind: "web-identity";
      readonly url: URL;
      readonly tokenFile: string;
      readonly role: string;
      readonly session: string;
    }
  | {
      readonly kind: "container";
      readonly url: URL;
      readonly tokenFile: string | undefined;
      readonly token: string | undefined;
    };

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
    keysIn(variables, address) ?? webIdentityIn(variables, region) ?? containerIn(variables);
  if (source !== undefined) return source;
  throw new HutchError(
    "bad-config",
    `Cannot use "${address}": no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ` +
      "or give the container a role",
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
  // AWS_ENDPOINT_URL names the storage, whose vendor could assume the role with this token.
  const url =
    urlIn(variables, "AWS_ENDPOINT_URL_STS")?.url ??
    new URL(awsOrigin("sts", region === "auto" ? "us-east-1" : region));
  const session = firstOf(variables, "AWS_ROLE_SESSION_NAME") ?? "hutch-backup";
  return { kind: "web-identity", url, tokenFile, role, session };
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

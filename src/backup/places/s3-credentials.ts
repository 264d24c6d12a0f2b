/**
 * The current credentials for object storage. Those of a role last about an hour, which is less than a long backup, so
 * they are renewed at half of their remaining life. Concurrent requests share one renewal.
 */
import { utf8Text } from "../../base/bytes.ts";
import { attempt, messageOf } from "../../base/errors.ts";
import { pastProxy } from "../../base/machine/this-machine.ts";
import type { Credentials, RoleSource } from "./s3-credential-source.ts";
import { documentIn, refusalIn } from "./s3-documents.ts";
import { type S3Failure, failureOfNetwork, isTransient, wordsOf } from "./s3-failures.ts";
import type { S3Settings } from "./s3-settings.ts";

const RESPONSE_MS_MAX = 10_000;
/** An issuer that throttles or is silent has the right address, so it gets longer than one that refuses connections. */
const ISSUER_PATIENCE_MS = 30_000;
/** STS refuses a valid token now and then, when it cannot fetch the keys of the identity provider. */
const TOKEN_ATTEMPTS_MAX = 3;
const TOKEN_PAUSE_MS = 300;
const SAID_CHARACTERS_MAX = 300;
/** The life of credentials that state none. It is the shortest that STS issues. */
const UNSTATED_LIFE_MS = 900_000;

const ADVICE = {
  "web-identity": "check AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN and the role's trust policy",
  container: "check the AWS_CONTAINER_ variables and the role of the container",
} satisfies Record<RoleSource["kind"], string>;

interface Issued {
  readonly keys: Credentials;
  readonly expiresAtMs: number;
}

export class S3Credentials {
  readonly #settings: S3Settings;
  #issued: Issued | undefined;
  #renewAtMs = 0;
  #renewal: Promise<Credentials | S3Failure> | undefined;

  constructor(settings: S3Settings) {
    this.#settings = settings;
  }

  async current(): Promise<Credentials | S3Failure> {
    const source = this.#settings.credentials;
    if (source.kind === "keys") return source.keys;
    if (this.#issued !== undefined && Date.now() < this.#renewAtMs) return this.#issued.keys;
    this.#renewal ??= this.#renew(source).finally(() => (this.#renewal = undefined));
    return this.#renewal;
  }

  /** Forgets credentials that the storage has refused as expired. Returns false if there can be no others. */
  discard(): boolean {
    this.#issued = undefined;
    return this.#settings.credentials.kind !== "keys";
  }

  /** If the renewal fails, the old credentials serve until they expire. */
  async #renew(source: RoleSource): Promise<Credentials | S3Failure> {
    let outcome = await issue(source, this.#settings);
    for (let attempts = 1; attempts < TOKEN_ATTEMPTS_MAX && isTokenRefused(outcome); attempts++) {
      await Bun.sleep(attempts * TOKEN_PAUSE_MS);
      outcome = await issue(source, this.#settings);
    }
    if ("keys" in outcome) this.#issued = outcome;
    else if (this.#issued === undefined || Date.now() >= this.#issued.expiresAtMs)
      return { ...outcome, said: `no credentials from ${source.url.origin}: ${outcome.said}` };
    this.#renewAtMs = (Date.now() + this.#issued.expiresAtMs) / 2;
    return this.#issued.keys;
  }
}

async function issue(
  source: RoleSource,
  { authorities, bundleFault }: S3Settings,
): Promise<Issued | S3Failure> {
  const advice = ADVICE[source.kind];
  let request: BunFetchRequestInit;
  try {
    request = await requestTo(source);
  } catch (thrown) {
    return { code: "bad-config", said: messageOf(thrown), advice };
  }
  let response: Response;
  let bytes: Uint8Array;
  try {
    response = await fetch(source.url, {
      ...request,
      ...(authorities !== undefined && { tls: { ca: authorities } }),
      // A redirect must not carry the token to another host.
      redirect: "manual",
      signal: AbortSignal.timeout(RESPONSE_MS_MAX),
    });
    bytes = await response.bytes();
  } catch (thrown) {
    const isSilent = thrown instanceof Error && thrown.name === "TimeoutError";
    return {
      ...failureOfNetwork(thrown, bundleFault),
      patienceMs: isSilent ? ISSUER_PATIENCE_MS : 0,
    };
  }
  if (response.ok)
    return (
      issuedIn(bytes, source) ?? { code: "unavailable", said: "the response has none", advice }
    );
  const refusal = {
    ...refusalIn({ status: response.status, headers: response.headers, bytes }),
    ...agentsWordsIn(bytes),
  };
  return {
    code: isTransient(refusal) ? "unavailable" : "permission-denied",
    said: wordsOf(refusal),
    advice,
    patienceMs: ISSUER_PATIENCE_MS,
  };
}

function isTokenRefused(outcome: Issued | S3Failure): boolean {
  return "said" in outcome && outcome.said.startsWith("InvalidIdentityToken");
}

/** The agent of a container refuses in JSON. */
function agentsWordsIn(bytes: Uint8Array): { name: string; message: string } | undefined {
  const fields = Object(attempt(SyntaxError, () => JSON.parse(utf8Text(bytes) ?? "")));
  const cut = (text: unknown): string =>
    typeof text === "string" ? text.slice(0, SAID_CHARACTERS_MAX) : "";
  const [name, message] = [cut(fields.code ?? fields.Code), cut(fields.message ?? fields.Message)];
  return name + message === "" ? undefined : { name, message };
}

/** Reads the token's file each time, because Kubernetes rotates it. */
async function requestTo(source: RoleSource): Promise<BunFetchRequestInit> {
  const read = async (path: string): Promise<string> => (await Bun.file(path).text()).trim();
  if (source.kind === "web-identity") {
    const body = new URLSearchParams({
      Action: "AssumeRoleWithWebIdentity",
      Version: "2011-06-15",
      RoleArn: source.role,
      RoleSessionName: source.session,
      WebIdentityToken: await read(source.tokenFile),
    });
    return { method: "POST", body, ...pastProxy(source.url.href) };
  }
  const token = source.tokenFile === undefined ? source.token : await read(source.tokenFile);
  // The error of `fetch` would quote the token.
  if (/[^ -~]/.test(token ?? ""))
    throw new Error("the token is not one line of printable characters");
  return {
    headers: token === undefined ? {} : { Authorization: token },
    // An agent without TLS is on this machine.
    ...(source.url.protocol === "http:" ? { proxy: false } : pastProxy(source.url.href)),
  };
}

function issuedIn(bytes: Uint8Array, { kind }: RoleSource): Issued | undefined {
  const fields: Readonly<Record<string, unknown>> = Object(
    kind === "container"
      ? attempt(SyntaxError, () => JSON.parse(utf8Text(bytes) ?? ""))
      : Object(documentIn(bytes)).AssumeRoleWithWebIdentityResponse?.AssumeRoleWithWebIdentityResult
          ?.Credentials,
  );
  const text = (name: string): string =>
    typeof fields[name] === "string" ? fields[name].trim() : "";
  const [accessKeyId, secretAccessKey] = [text("AccessKeyId"), text("SecretAccessKey")];
  if (accessKeyId === "" || secretAccessKey === "") return undefined;
  const sessionToken = text("SessionToken") || text("Token");
  return {
    keys: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
    expiresAtMs: Date.parse(text("Expiration")) || Date.now() + UNSTATED_LIFE_MS,
  };
}

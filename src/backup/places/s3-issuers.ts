/**
 * One attempt to get temporary credentials. The AWS SDK speaks to STS and resolves profiles, and is loaded only for
 * those. Its requests go through `IssuerCall`, so they use the same proxy and authorities as those to the storage, and
 * `S3Requests` alone retries them.
 */
import { utf8Text } from "../../base/bytes.ts";
import { attempt, messageOf } from "../../base/errors.ts";
import { pastProxy } from "../../base/machine/this-machine.ts";
import type {
  Container,
  Credentials,
  Profile,
  RoleSource,
  WebIdentity,
} from "./s3-credential-source.ts";
import { refusalIn } from "./s3-documents.ts";
import { type S3Failure, failureOfNetwork, isTransient, wordsOf } from "./s3-failures.ts";
import type { S3Settings } from "./s3-settings.ts";

const RESPONSE_MS_MAX = 10_000;
/** An issuer that throttles or is silent has the right address, so it gets longer than one that refuses connections. */
const ISSUER_PATIENCE_MS = 30_000;
const SAID_CHARACTERS_MAX = 300;
/** The life of credentials that state none. It is the shortest that STS issues. */
const UNSTATED_LIFE_MS = 900_000;

const ADVICE = {
  "web-identity": "check AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN and the role's trust policy",
  container: "check the AWS_CONTAINER_ variables and the role of the container",
  profile: "check AWS_PROFILE and that profile, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
} satisfies Record<RoleSource["kind"], string>;

export interface Issued {
  readonly keys: Credentials;
  readonly expiresAtMs: number;
}

type Identity = Credentials & { readonly expiration?: Date };

export async function issue(source: RoleSource, settings: S3Settings): Promise<Issued | S3Failure> {
  const advice = ADVICE[source.kind];
  const call = new IssuerCall(settings, advice);
  try {
    const { accessKeyId, secretAccessKey, sessionToken, expiration } =
      source.kind === "container" ? await fromAgent(source, call) : await fromSdk(source, call);
    return {
      keys: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
      expiresAtMs: expiration?.getTime() || Date.now() + UNSTATED_LIFE_MS,
    };
  } catch (thrown) {
    const said = `no credentials: ${messageOf(thrown).trim().replace(/\.$/, "")}`;
    return call.failure ?? { code: "bad-config", said, advice };
  }
}

async function fromSdk(source: WebIdentity | Profile, call: IssuerCall): Promise<Identity> {
  const clientConfig = {
    requestHandler: call,
    maxAttempts: 1,
    ignoreConfiguredEndpointUrls: true,
    // The mode `auto` asks for instance metadata.
    defaultsMode: "standard",
  };
  // The SDK would refuse these two options beside an endpoint.
  const stsConfig = {
    ...clientConfig,
    ...source.sts,
    useFipsEndpoint: false,
    useDualstackEndpoint: false,
  };
  const sts = await import("@aws-sdk/nested-clients/sts");
  const roleAssumerWithWebIdentity = sts.getDefaultRoleAssumerWithWebIdentity(stsConfig);
  if (source.kind === "web-identity")
    return roleAssumerWithWebIdentity({
      RoleArn: source.role,
      RoleSessionName: source.session,
      WebIdentityToken: await readToken(source.tokenFile),
    });
  const { fromIni } = await import("@aws-sdk/credential-provider-ini");
  return fromIni({
    profile: source.name,
    filepath: source.credentialsFile,
    configFilepath: source.configFile,
    ignoreCache: true,
    clientConfig,
    roleAssumer: sts.getDefaultRoleAssumer(stsConfig),
    // The provider's own would ignore `clientConfig`, and send the token to AWS_ENDPOINT_URL.
    roleAssumerWithWebIdentity,
  })();
}

/** The SDK's provider for containers takes no authorities, and does not tell throttling from a refusal. */
async function fromAgent(
  { url, token, tokenFile }: Container,
  call: IssuerCall,
): Promise<Identity> {
  const Authorization = tokenFile === undefined ? token : await readToken(tokenFile);
  // The error of `fetch` would quote the token.
  if (/[^ -~]/.test(Authorization ?? ""))
    throw new Error("the token is not one line of printable characters");
  const { body } = await call.send(url, {
    headers: Authorization === undefined ? {} : { Authorization },
    // An agent without TLS is on this machine.
    ...(url.protocol === "http:" && { proxy: false }),
  });
  const text = textsIn(body);
  const [accessKeyId, secretAccessKey] = [text("AccessKeyId"), text("SecretAccessKey")];
  if (accessKeyId === "" || secretAccessKey === "") throw new Error("the response has no keys");
  const sessionToken = text("SessionToken") || text("Token");
  return { accessKeyId, secretAccessKey, sessionToken, expiration: new Date(text("Expiration")) };
}

/** The file is read each time, because Kubernetes rotates it. */
async function readToken(path: string): Promise<string> {
  return (await Bun.file(path).text()).trim();
}

/** Looks up the strings of a JSON object. Anything else is "". */
function textsIn(bytes: Uint8Array): (name: string) => string {
  const fields = Object(attempt(SyntaxError, () => JSON.parse(utf8Text(bytes) ?? "")));
  return (name) => (typeof fields[name] === "string" ? fields[name].trim() : "");
}

interface SdkRequest {
  readonly method: string;
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly path: string;
  readonly query?: Record<string, string>;
  readonly headers: Record<string, string>;
  readonly body?: string;
}

interface SdkResponse {
  readonly statusCode: number;
  readonly headers: Record<string, string>;
  readonly body: Uint8Array;
}

/** Sends the requests of one attempt, and is the SDK's request handler. */
class IssuerCall {
  /** What the last request means if the attempt fails. The SDK wraps errors, so they cannot carry it. */
  failure: S3Failure | undefined;
  readonly #settings: S3Settings;
  readonly #advice: string;

  constructor(settings: S3Settings, advice: string) {
    this.#settings = settings;
    this.#advice = advice;
  }

  async handle(request: SdkRequest): Promise<{ response: SdkResponse }> {
    const { method, protocol, hostname, port, path, query, headers, body = null } = request;
    const url = new URL(`${protocol}//${hostname}:${port ?? ""}${path}`);
    url.search = String(new URLSearchParams(query));
    return { response: await this.send(url, { method, headers, body }) };
  }

  /** Rejects unless the status is that of a success. */
  async send(url: URL, request: BunFetchRequestInit): Promise<SdkResponse> {
    const { authorities, bundleFault } = this.#settings;
    let response: Response;
    let bytes: Uint8Array;
    try {
      response = await fetch(url, {
        ...pastProxy(url.href),
        ...request,
        ...(authorities !== undefined && { tls: { ca: authorities } }),
        // A redirect must not carry the token to another host.
        redirect: "manual",
        signal: AbortSignal.timeout(RESPONSE_MS_MAX),
      });
      bytes = await response.bytes();
    } catch (thrown) {
      const isSilent = thrown instanceof Error && thrown.name === "TimeoutError";
      const patienceMs = isSilent ? ISSUER_PATIENCE_MS : 0;
      this.#note(url, { ...failureOfNetwork(thrown, bundleFault), patienceMs });
      throw thrown;
    }
    const { ok, status, headers } = response;
    const advice = this.#advice;
    this.#note(url, { code: "unavailable", said: "the response has none", advice });
    if (ok) return { statusCode: status, headers: Object.fromEntries(headers), body: bytes };
    const refusal = { ...refusalIn({ status, headers, bytes }), ...jsonWordsIn(bytes) };
    const code = isTransient(refusal) ? "unavailable" : "permission-denied";
    const said = wordsOf(refusal);
    this.#note(url, { code, said, advice, patienceMs: ISSUER_PATIENCE_MS });
    throw new Error(said);
  }

  #note({ origin }: URL, failure: S3Failure): void {
    this.failure = { ...failure, said: `no credentials from ${origin}: ${failure.said}` };
  }
}

/** STS refuses in XML, and the other issuers in JSON. */
function jsonWordsIn(bytes: Uint8Array): { name: string; message: string } | undefined {
  const text = textsIn(bytes);
  const name = (text("code") || text("Code")).slice(0, SAID_CHARACTERS_MAX);
  const message = (text("message") || text("Message")).slice(0, SAID_CHARACTERS_MAX);
  return name + message === "" ? undefined : { name, message };
}

/** Tells the transient failures of object storage from the permanent ones, and names the remedy for each of those. */
import { type ErrorCode, messageOf } from "../../base/errors.ts";

export interface S3Failure {
  /** Only `unavailable` is worth a retry. */
  readonly code: ErrorCode;
  /** The words of the service or of the network. */
  readonly said: string;
  readonly advice: string;
  /** Newer credentials may be accepted. */
  readonly isExpired?: boolean;
  /** A retention lock protects the object. */
  readonly isLocked?: boolean;
  /** The retries go on at least this long, even if the storage has never responded. */
  readonly patienceMs?: number;
}

/** An error response. `name` is the code in its document, and is empty if it has none. */
export interface S3Refusal {
  readonly status: number;
  readonly name: string;
  readonly message: string;
  readonly headers: Headers;
}

/** Some of these come with the status 400. A damaged upload is among them, because the next one may arrive whole. */
const TRANSIENT =
  /^(RequestTimeout|BadDigest|IncompleteBody|OperationAborted|ConditionalRequestConflict|IDPCommunicationError)$/;
const THROTTLED = /^(SlowDown|TooManyRequests|RequestLimitExceeded|.*Throttl.*)$/;
const FULL = /^(.*(Bucket|Storage)QuotaExceeded|.*StorageFull|InsufficientStorage(Space)?)$/;
const EXPIRED = /^(ExpiredToken|InvalidToken|TokenRefreshRequired)$/;
const LOCKED = /RetentionPolicyNotMet|ObjectLocked|ObjectUnderActiveHold|Immutable/i;
const UNTRUSTED = /CERT|SELF_SIGNED|UNABLE_TO_(GET|VERIFY)/;
const REACHABLE = "check that the service is reachable";
export const CHECK_ENDPOINT =
  "check that AWS_ENDPOINT_URL is the address of the service's S3 interface, without the name of the bucket";

/** @param permission what the request needs, such as `s3:PutObject` */
export function failureOfRefusal(refusal: S3Refusal, permission: string): S3Failure {
  const said = wordsOf(refusal);
  if (isFull(refusal))
    return { code: "disk-full", said, advice: "the storage is full, so free some of it" };
  if (isTransient(refusal)) return { code: "unavailable", said, advice: REACHABLE };
  if (LOCKED.test(refusal.name))
    return {
      code: "permission-denied",
      said,
      advice: "a retention lock protects the object until it expires",
      isLocked: true,
    };
  const [code, advice] = remedyFor(refusal, permission);
  return { code, said, advice, isExpired: EXPIRED.test(refusal.name) };
}

/** An unfinished dated backup is removed from a full storage, so nothing that may be a rate limit counts. */
function isFull(refusal: S3Refusal): boolean {
  const { status, name, message } = refusal;
  if (status === 507 || (status !== 429 && FULL.test(name))) return true;
  // A service on a file system passes on the text of ENOSPC, without a code for it.
  if (status === 500 && /no space left on device/i.test(message)) return true;
  return name === "QuotaExceeded" && !isTransient(refusal);
}

/** Only the status and the code decide. The message is free text. */
export function isTransient({ status, name }: S3Refusal): boolean {
  if (status >= 500) return status !== 501 && status !== 507;
  return status === 408 || status === 429 || TRANSIENT.test(name) || THROTTLED.test(name);
}

export function wordsOf({ status, name, message }: S3Refusal): string {
  return [name || `HTTP ${status}`, message.replace(/\.$/, "")].filter(Boolean).join(": ");
}

function remedyFor(
  { status, name, message, headers }: S3Refusal,
  permission: string,
): readonly [ErrorCode, advice: string] {
  if (name === "RequestTimeTooSkewed")
    return ["bad-config", `correct the clock of this machine${timesOf(headers)}`];
  if (name === "InvalidObjectState")
    return [
      "bad-config",
      "the object is in an archive class such as Glacier; restore it there first, and exclude " +
        "this path from the lifecycle rule",
    ];
  if (EXPIRED.test(name))
    return ["permission-denied", "renew the credentials and AWS_SESSION_TOKEN"];
  if (/virtual[ -]?host|PathStyle|SecondLevelDomain/i.test(name + message))
    return ["bad-config", "set AWS_S3_ADDRESSING_STYLE=virtual"];
  if ((status >= 300 && status < 400) || /Redirect|HeaderMalformed|Location/.test(name)) {
    const region = headers.get("x-amz-bucket-region") ?? /expecting '([\w-]+)'/.exec(message)?.[1];
    return [
      "bad-config",
      region === undefined ? "check AWS_REGION and AWS_ENDPOINT_URL" : `set AWS_REGION=${region}`,
    ];
  }
  if (/AccessKey|Signature/.test(name))
    return [
      "permission-denied",
      "the service refuses the credentials; check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION",
    ];
  if (status === 401 || status === 403 || name === "AccessDenied")
    return ["permission-denied", `the credentials need ${permission} there`];
  if (name === "NoSuchKey") return ["bad-config", CHECK_ENDPOINT];
  if (status === 404 || name === "InvalidBucketName")
    return ["bad-config", "check that the bucket exists at AWS_ENDPOINT_URL, in AWS_REGION"];
  return [
    "bad-config",
    "the service will not take this request; check the bucket's rules for encryption and retention, " +
      "and that AWS_ENDPOINT_URL is the address of its S3 interface",
  ];
}

function timesOf(headers: Headers): string {
  const theirMs = Date.parse(headers.get("date") ?? "");
  if (Number.isNaN(theirMs)) return "";
  return `, which says ${new Date().toISOString()} while the service says ${new Date(theirMs).toISOString()}`;
}

/** A request without a response. */
export function failureOfNetwork(thrown: unknown, bundleFault: string | undefined): S3Failure {
  const name = thrown instanceof Error && "code" in thrown ? String(thrown.code) : "";
  const said = messageOf(thrown).replace(/\.( For more information.*)?$/s, "");
  if (name === "ERR_TLS_CERT_ALTNAME_INVALID")
    return {
      code: "bad-config",
      said: "its certificate is for another name",
      advice: "check AWS_ENDPOINT_URL and AWS_S3_ADDRESSING_STYLE",
    };
  if (/CERT_(HAS_EXPIRED|NOT_YET_VALID)/.test(name))
    return {
      code: "bad-config",
      said,
      advice: "check its certificate and the clock of this machine",
    };
  if (UNTRUSTED.test(name))
    return {
      code: "bad-config",
      said: `its certificate is not trusted (${said})`,
      advice: `set AWS_CA_BUNDLE to the file of its authority${bundleFault ? `: ${bundleFault}` : ""}`,
    };
  return { code: "unavailable", said, advice: REACHABLE };
}

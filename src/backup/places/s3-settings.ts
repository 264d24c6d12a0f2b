/** Where a bucket of object storage is and how to sign for it, from the variables of the AWS command line. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { getCACertificates } from "node:tls";
import { attempt, messageOf } from "../../base/errors.ts";
import { type CredentialSource, credentialSourceIn } from "./s3-credential-source.ts";
import {
  type Endpoint,
  type Variables,
  awsOrigin,
  badVariable,
  firstOf,
  urlIn,
} from "./s3-variables.ts";

export interface S3Settings {
  /** The address of the bucket, with a slash at its end. */
  readonly bucketUrl: string;
  readonly region: string;
  /** `undefined` for AWS itself. */
  readonly endpoint: Endpoint | undefined;
  readonly credentials: CredentialSource;
  /** The authorities of `AWS_CA_BUNDLE` and the usual ones as PEM; `undefined` for the usual ones alone. */
  readonly authorities: string | undefined;
  /** The reason why the file of `AWS_CA_BUNDLE` adds no authority. */
  readonly bundleFault: string | undefined;
  readonly attemptsMax: number;
  /** An attempt fails when no byte has moved for this long. */
  readonly idleMsMax: number;
}

const IDLE_MS_MAX = 70_000;
const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
/** A name with a dot would not match the service's wildcard certificate. */
const HOST_LABEL = /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/;
const AWS_HOST =
  /(?:^|\.)s3[.-](?:dualstack\.)?([a-z]{2}(?:-[a-z]+)+-\d+)\.amazonaws\.com(?:\.cn)?$/;

/** @throws HutchError `bad-config` for a variable that is missing or malformed */
export function s3SettingsIn(variables: Variables, bucket: string, address: string): S3Settings {
  const first = (...names: string[]): string | undefined => firstOf(variables, ...names);
  const chosen = urlIn(
    variables,
    "AWS_ENDPOINT_URL_S3",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT",
    "S3_ENDPOINT",
  );
  const endpoint = chosen?.url.href;
  const region = first("AWS_REGION", "AWS_DEFAULT_REGION", "S3_REGION") ?? regionOf(endpoint);
  if (!/^[\w.-]+$/.test(region))
    throw badVariable("AWS_REGION", region, "want a name such as eu-central-1");
  return {
    bucketUrl: bucketUrlOf(bucket, endpoint, region, first("AWS_S3_ADDRESSING_STYLE")),
    region,
    endpoint: chosen,
    credentials: credentialSourceIn(variables, region, address),
    ...authoritiesIn(first("AWS_CA_BUNDLE")),
    attemptsMax: attemptsIn(first("AWS_MAX_ATTEMPTS")),
    idleMsMax: IDLE_MS_MAX,
  };
}

/** A service without regions accepts `auto`. */
function regionOf(endpoint: string | undefined): string {
  if (endpoint === undefined) return "us-east-1";
  const { hostname } = new URL(endpoint);
  return AWS_HOST.exec(hostname)?.[1] ?? (hostname === "s3.amazonaws.com" ? "us-east-1" : "auto");
}

function bucketUrlOf(
  bucket: string,
  endpoint: string | undefined,
  region: string,
  given = "path",
): string {
  const style = given.toLowerCase();
  if (!["path", "virtual", "auto"].includes(style))
    throw badVariable("AWS_S3_ADDRESSING_STYLE", given, "want path, virtual or auto");
  const { protocol, host, pathname } = new URL(endpoint ?? awsOrigin("s3", region));
  const base = pathname.replace(/\/*$/, "/");
  const isVirtual =
    style === "virtual" || (style === "auto" && endpoint === undefined && HOST_LABEL.test(bucket));
  const url = isVirtual
    ? `${protocol}//${bucket}.${host}${base}`
    : `${protocol}//${host}${base}${bucket}/`;
  if (URL.canParse(url)) return url;
  throw badVariable("AWS_S3_ADDRESSING_STYLE", given, `"${bucket}.${host}" is no host name`);
}

/** The variable may be meant for another tool, so an unusable file is reported only when a verification fails. */
function authoritiesIn(path: string | undefined): Pick<S3Settings, "authorities" | "bundleFault"> {
  if (path === undefined) return { authorities: undefined, bundleFault: undefined };
  let why = "want a file of certificates in the PEM format";
  try {
    const own = readFileSync(path, "utf8").match(CERTIFICATES)?.filter(isCertificate) ?? [];
    if (own.length > 0)
      return { authorities: [...own, ...getCACertificates()].join("\n"), bundleFault: undefined };
  } catch (thrown) {
    why = messageOf(thrown);
  }
  return { authorities: undefined, bundleFault: `"${path}" is unusable (${why})` };
}

/** A damaged certificate would make TLS refuse the whole list. */
function isCertificate(pem: string): boolean {
  return attempt(Error, () => new X509Certificate(pem)) !== undefined;
}

function attemptsIn(text: string | undefined): number {
  if (text === undefined) return Infinity;
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw badVariable("AWS_MAX_ATTEMPTS", text, "want a positive whole number");
}

/**
 * Variables that begin with `HUTCH_`, but are not meant for a node. They must not keep it from starting, even if they
 * resemble a setting.
 */
import { isEverywhere, isLoopback } from "../base/machine/this-machine.ts";

/** Kubernetes sets these for each Service, and Docker for each link, after the name of that Service or link. */
const LINK_NAME = /_SERVICE_(?:HOST|PORT)(?:_|$)|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_|$)|_ENV_/;
/** The value of `NAME_PORT` in both. */
const LINK_PORT = /^(?:tcp|udp|sctp):\/\/(?:([\d.]+)|\[([\da-f:]+)\]):\d+$/;
/** The value of `NAME_NAME` in Docker. */
const LINK_PATH = /^\/[\w.-]+\/[\w.-]+$/;

/** The words with which an application describes its use of hutch. */
const APPLICATION_WORDS: readonly string[] = [
  ...["bucket", "namespace", "prefix", "db", "database", "session", "ttl"],
  ...["url", "uri", "endpoint", "host", "user", "username", "password"],
  ...["app", "api", "admin", "client", "connect", "read", "write"],
];

/** A Service named `hutch-redis` even sets `HUTCH_REDIS_PORT`, so the value has to tell it from the setting. */
export function isLinkVariable(name: string, value: string): boolean {
  if (name.endsWith("_NAME") && LINK_PATH.test(value)) return true;
  const [, ipv4, ipv6] = (name.endsWith("_PORT") && LINK_PORT.exec(value)) || [];
  const host = ipv4 ?? ipv6;
  // A person who writes such a value means an address to listen on.
  return host === undefined ? LINK_NAME.test(name) : !isEverywhere(host) && !isLoopback(host);
}

/**
 * Whether the variable has an application's word that the similar setting lacks: `HUTCH_BUCKET` is no misspelling of
 * `socket`, but `HUTCH_REDIS_BUCKET` is one of `redis-buckets`.
 */
export function isApplicationVariable(name: string, setting: string): boolean {
  const words = name.toLowerCase().split("_");
  return APPLICATION_WORDS.some(
    (word) => (words.includes(word) || words.includes(`${word}s`)) && !setting.includes(word),
  );
}

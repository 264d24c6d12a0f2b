/**
 * The constraints between settings, each with its explanation. Checked at start, before anything is
 * opened.
 *
 * A tombstone may be garbage-collected only when no older write can still be in flight. The oldest
 * one that can arrive was accepted `request-timeout-max` ago at the latest, waited `hint-ttl` as a
 * hint, and was stamped by a clock that is `drift-max` off; so gc-delay must be more than their
 * sum.
 */

import { isEverywhere, isLoopback, numericHost } from "../base/machine/this-machine.ts";
import type { Config } from "../config.ts";
import { type Address, formatAddress } from "./setting-kinds.ts";
import { formatDurationMs } from "../base/text/spellings.ts";

/** A violated constraint: the setting to name first, and the message. */
export interface Breach {
  readonly key: keyof Config;
  readonly message: string;
}

/** All relations that `config` breaks; empty when it is sound. */
export function breachesOf(config: Config): Breach[] {
  return [addressBreaches, openBreaches, tlsBreaches, timeBreaches, storageBreaches].flatMap(
    (breaches) => [...breaches(config)],
  );
}

function* addressBreaches(config: Config): Generator<Breach> {
  const { listen, peer, redisPort, seeds, advertise } = config;
  const shown = formatAddress(peer);
  if (overlap(listen, peer))
    yield {
      key: "peer",
      message: `${shown} is the address of listen too (${formatAddress(listen)}); give each its own port`,
    };
  const redis = { ...listen, port: redisPort };
  if (redisPort !== 0 && (overlap(redis, listen) || overlap(redis, peer)))
    yield {
      key: "redisPort",
      message: `${redisPort} is the port of listen or peer, and those speak HTTP; give it its own`,
    };
  if (seeds.length > 0 && advertise === "" && isEverywhere(peer.host))
    yield {
      key: "peer",
      message:
        `${shown} means all addresses of this machine, and the other nodes need one; ` +
        "say with advertise where they reach this node",
    };
}

/** Whether the two addresses conflict, so that only one can be bound. */
function overlap(one: Address, other: Address): boolean {
  const hosts = [numericHost(one.host), numericHost(other.host)];
  return one.port === other.port && (hosts[0] === hosts[1] || hosts.some(isEverywhere));
}

/** A port that other machines can reach must require authentication. */
function* openBreaches(config: Config): Generator<Breach> {
  if (config.insecureBindPublic) return;
  for (const key of openPorts(config))
    yield {
      key,
      message:
        `${formatAddress(config[key])} can be reached from other machines, and ${WANTED[key]}; ` +
        "or listen on 127.0.0.1, or accept with insecure-bind-public that anyone who " +
        "reaches the port can read and delete everything",
    };
}

const WANTED = {
  listen: "clients are not authenticated: set auth-tokens, best with tls-cert and tls-key",
  peer: "nodes are not authenticated: set cluster-key-file",
} as const;

/**
 * The listeners that other machines reach and that have no authentication. Certificates are for
 * links: datagrams need the key of the cluster.
 */
export function openPorts(config: Config): ("listen" | "peer")[] {
  const open = { listen: config.authTokens === "", peer: config.clusterKeyFile === "" };
  return (["listen", "peer"] as const).filter((key) => open[key] && !isLoopback(config[key].host));
}

function* tlsBreaches(config: Config): Generator<Breach> {
  const { tlsCert, tlsKey } = config;
  if ((tlsCert === "") !== (tlsKey === ""))
    yield {
      key: tlsCert === "" ? "tlsKey" : "tlsCert",
      message: "a certificate and its key go together: set both of tls-cert and tls-key, or none",
    };
  const missing = (["peerCert", "peerKey", "peerCa"] as const).filter((key) => config[key] === "");
  if (missing.length === 1 || missing.length === 2)
    yield {
      key: missing[0]!,
      message:
        "a node shows its certificate and checks that of others: set all of peer-cert, peer-key " +
        "and peer-ca, or none",
    };
}

function* timeBreaches(config: Config): Generator<Breach> {
  const { requestTimeoutMs, requestTimeoutMaxMs, hintTtlMs, driftMaxMs, gcDelayMs } = config;
  const show = formatDurationMs;
  const requestMax = show(requestTimeoutMaxMs);
  if (requestTimeoutMs > requestTimeoutMaxMs)
    yield {
      key: "requestTimeoutMs",
      message: `${show(requestTimeoutMs)} is more than request-timeout-max, ${requestMax}`,
    };
  const underWayMs = requestTimeoutMaxMs + hintTtlMs + driftMaxMs;
  if (gcDelayMs <= underWayMs)
    yield {
      key: "gcDelayMs",
      message:
        `${show(gcDelayMs)} is not more than request-timeout-max + hint-ttl + drift-max = ` +
        `${show(underWayMs)}; an older write still under way could bring deleted data back`,
    };
}

function* storageBreaches(config: Config): Generator<Breach> {
  const { level0Trigger: trigger, level0Slowdown: slowdown, level0Stop: stop } = config;
  if (slowdown <= trigger)
    yield { key: "level0Slowdown", message: `${slowdown} is not above level0-trigger, ${trigger}` };
  if (stop <= slowdown)
    yield { key: "level0Stop", message: `${stop} is not above level0-slowdown, ${slowdown}` };
}

/**
 * Protects the client port from untrusted clients with the configured tokens, certificate and audit
 * log. Also holds the tokens that this node presents to others.
 *
 * All are read again on SIGHUP. An invalid file is reported and the previous content stays in use:
 * a typing error must neither lock all clients out nor let any in.
 */
import { createHash } from "node:crypto";
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import { AuditFile } from "../../bun/logger/audit-file.ts";
import type { Certificate } from "../../bun/socket/certificate.ts";
import { BunClock } from "../../bun/clock/clock.ts";
import { BunOutbound } from "../../bun/outbound.ts";
import type { Config } from "../../config.ts";
import { formatAddress } from "../../config/setting-kinds.ts";
import { isLoopback } from "../../base/machine/this-machine.ts";
import { openPorts } from "../../config/relations.ts";
import { Access } from "../../http/gate/access.ts";
import { parseTokenFile } from "../../http/tokens/token-file.ts";
import { TokenTable } from "../../http/tokens/token-table.ts";
import type { NodePorts } from "../../node/node-ports.ts";
import type { Logger } from "../../ports/logger.ts";
import { parseSecretFile, refusePipes } from "./key-file.ts";
import { readLinkTokens } from "./link-tokens.ts";
import { readCertificate } from "./pem-file.ts";

/** A node that is open to all clients repeats its warning at this interval. */
const PUBLIC_WARNING_MS = 60_000;
const DAY_MS = 24 * 60 * 60 * 1000;
/** A certificate that expires within this time causes a daily warning. */
const EXPIRY_WARNING_MS = 14 * DAY_MS;

interface CertifiedPort {
  useCertificate(certificate: Certificate): void | Promise<void>;
}

export class ClientSecurity {
  readonly #config: Config;
  readonly #logger: Logger;
  readonly #access: Access | undefined;
  readonly #auditFile: AuditFile | undefined;
  readonly #outbound: BunOutbound | undefined;
  #certificate: Certificate | undefined;

  /** @throws HutchError `bad-config` where a file cannot be used */
  constructor(config: Config, logger: Logger) {
    this.#config = config;
    this.#logger = logger;
    const { authTokens, auditLog, linkTokens } = config;
    if (authTokens !== "") {
      const digest = (text: string): Uint8Array => createHash("sha256").update(text).digest();
      this.#access = new Access(readTokens(authTokens), digest, new BunClock());
    }
    if (linkTokens !== "") this.#outbound = new BunOutbound(readLinkTokens(linkTokens));
    this.#certificate = this.#readCertificate();
    if (auditLog !== "") this.#auditFile = new AuditFile(auditLog, logger);
  }

  get certificate(): Certificate | undefined {
    return this.#certificate;
  }

  /** The ports that the node needs from this object. */
  get ports(): Pick<
    NodePorts,
    "access" | "auditSink" | "certificateExpiresAtMs" | "defineMetrics" | "outbound"
  > {
    const access = this.#access;
    const auditFile = this.#auditFile;
    return {
      ...(access && { access }),
      certificateExpiresAtMs: () => this.#certificate?.expiresAtMs,
      ...(this.#outbound && { outbound: this.#outbound }),
      ...(auditFile && { auditSink: (event, fields) => auditFile.write(event, fields) }),
      ...(this.#certificate && { defineMetrics: (metrics) => this.#defineMetrics(metrics) }),
    };
  }

  /** Handles SIGHUP if there are files to reload, and warns the operator for as long as the process runs. */
  watch(ports: readonly CertifiedPort[], onFailure: (error: HutchError) => void): void {
    this.#warnIfPublic();
    if (this.#certificate !== undefined) {
      this.#warnOfExpiry();
      setInterval(() => this.#warnOfExpiry(), DAY_MS).unref();
    }
    if (this.#access ?? this.#certificate ?? this.#auditFile ?? this.#outbound)
      process.on("SIGHUP", () => void this.#reload(ports, onFailure));
  }

  #readCertificate(): Certificate | undefined {
    const { tlsCert, tlsKey } = this.#config;
    if (tlsCert === "") return undefined;
    refusePipes(tlsCert, tlsKey);
    return readCertificate(tlsCert, tlsKey);
  }

  async #reload(
    ports: readonly CertifiedPort[],
    onFailure: (error: HutchError) => void,
  ): Promise<void> {
    const { authTokens } = this.#config;
    this.#again("tokens", () => {
      if (this.#access === undefined) return undefined;
      const table = readTokens(authTokens);
      this.#access.replace(table);
      return table.size;
    });
    this.#again("link_tokens", () => {
      if (this.#outbound === undefined) return undefined;
      this.#outbound.tokens = readLinkTokens(this.#config.linkTokens);
      return this.#outbound.tokens.size;
    });
    this.#again("audit_log", () => this.#auditFile && (this.#auditFile.reopen(), 1));
    const certificate = this.#again("certificate", () => this.#readCertificate());
    if (certificate === undefined || isSame(certificate, this.#certificate)) return;
    this.#certificate = certificate;
    try {
      await Promise.all(ports.map(async (port) => port.useCertificate(certificate)));
    } catch (error) {
      // The old listener is closed and the new one failed, so the node is unreachable.
      if (error instanceof HutchError) onFailure(error);
      else throw error;
    }
  }

  /** Runs `read` and logs the outcome. Returns `undefined` if there is nothing to read or it failed. */
  #again<Result>(what: string, read: () => Result | undefined): Result | undefined {
    try {
      const result = read();
      if (result !== undefined) this.#logger.info(`${what}_reloaded`);
      return result;
    } catch (error) {
      this.#logger.error(`${what}_kept`, { reason: messageOf(error) });
      return undefined;
    }
  }

  #defineMetrics(metrics: Metrics): void {
    metrics.gauge(
      "hutch_tls_certificate_expiry_timestamp_seconds",
      "When the certificate for clients ends, in seconds since 1970",
      () => (this.#certificate?.expiresAtMs ?? 0) / 1000,
    );
  }

  #warnOfExpiry(): void {
    const leftMs = (this.#certificate?.expiresAtMs ?? Infinity) - Date.now();
    if (leftMs > EXPIRY_WARNING_MS) return;
    const days = Math.floor(leftMs / DAY_MS);
    this.#logger.warn("tls_certificate_expires", { file: this.#config.tlsCert, days });
  }

  #warnIfPublic(): void {
    const { listen, tlsCert, authTokens } = this.#config;
    if (authTokens !== "" && tlsCert === "" && !isLoopback(listen.host))
      this.#logger.warn("tokens_travel_readable", { address: formatAddress(listen) });
    const open = openPorts(this.#config).map((key) => formatAddress(this.#config[key]));
    if (open.length === 0) return;
    const warn = () => this.#logger.warn("open_to_everybody", { addresses: open.join(", ") });
    warn();
    setInterval(warn, PUBLIC_WARNING_MS).unref();
  }
}

function isSame(a: Certificate, b: Certificate | undefined): boolean {
  return a.cert === b?.cert && a.key === b.key;
}

/** @throws HutchError `bad-config`, with the file's name */
export function readTokens(path: string): TokenTable {
  refusePipes(path);
  return new TokenTable(readTokenEntries(path));
}

/** @throws HutchError `bad-config`, with the file's name */
export function readTokenEntries(path: string): ReturnType<typeof parseTokenFile> {
  return parseSecretFile(path, parseTokenFile);
}

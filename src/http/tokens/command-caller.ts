/** A token's permissions for Redis commands, which check each key that they touch. */
import type { CommandCaller } from "../../redis/command-caller.ts";
import type { Grant } from "./grant.ts";

/** Runs the work of a command, and writes its line in the audit log. */
export type CommandAudit = CommandCaller["audited"];

export class TokenCaller implements CommandCaller {
  readonly audited: CommandAudit;
  readonly addCost: (costMs: number) => void;
  readonly onShortage: (() => void) | undefined;
  readonly #grantOf: () => Grant | undefined;
  readonly #bucket: string;

  /** @param grantOf returns `undefined` if access is unrestricted */
  constructor(
    grantOf: () => Grant | undefined,
    bucket: string,
    audited: CommandAudit,
    addCost: (costMs: number) => void,
    onShortage?: () => void,
  ) {
    this.onShortage = onShortage;
    this.addCost = addCost;
    this.audited = audited;
    this.#grantOf = grantOf;
    this.#bucket = bucket;
  }

  /** A key is the prefix of itself. */
  requirePrefix(prefix: Uint8Array, isWrite: boolean): void {
    this.grantFor(isWrite)?.requirePrefix(this.#bucket, prefix);
  }

  requireBucket(isWrite: boolean): void {
    this.grantFor(isWrite)?.requireBucket(this.#bucket);
  }

  protected grantFor(isWrite: boolean): Grant | undefined {
    const grant = this.#grantOf();
    grant?.requireRole(isWrite ? "write" : "read");
    return grant;
  }
}

/** The progress of transfers in `hutch status` and `hutch layout`, and `hutch layout limit`. */
import type { LimitChange, TransferSummary } from "../../administration/reports.ts";
import { TRANSFER_LIMIT_MAX, TRANSFER_LIMIT_MIN } from "../../administration/transfers.ts";
import { HutchError } from "../../base/errors.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { parseSizeBytes } from "../../base/text/spellings.ts";
import { transferSteps } from "../../base/text/transfer-text.ts";
import { fewNames } from "../../base/text/uncounted.ts";
import type { Client } from "../../client/client.ts";
import { ask } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { printAnswer } from "../console/screen.ts";
import { counted } from "../console/table.ts";
import { visible } from "../console/terminal.ts";

export interface WithTransfer {
  /** Absent if all replicas are complete and nothing moves. */
  readonly transfer?: TransferSummary;
  /** The reason why the progress is unknown. The rest of a view is worth showing without it. */
  readonly transferError?: string;
}

export async function askTransfer(client: Client): Promise<WithTransfer> {
  try {
    const transfer = await ask(client, "/v1/cluster/transfer");
    return transfer.handover !== undefined || transfer.incompletePartitions > 0 ? { transfer } : {};
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    return { transferError: thrown.message };
  }
}

export function transferLines(answer: WithTransfer, labelPlaces: number): string[] {
  const { transfer, transferError } = answer;
  const steps = transfer === undefined ? [] : transferSteps(transfer);
  if (transferError !== undefined) steps.push({ text: `unknown: ${transferError}` });
  return steps.map(
    ({ text }, at) => (at === 0 ? "transfer" : "").padEnd(labelPlaces) + visible(text),
  );
}

const REASONS = { down: "down", silent: "no response" } as const;

/** Throws `unavailable` unless all nodes have confirmed the limit. */
export async function limitTransfers(size: string, options: Options): Promise<void> {
  const bytes = parseSizeBytes(size.replace(/\/s$/, "")) ?? -1;
  if (bytes !== 0 && (bytes < TRANSFER_LIMIT_MIN || bytes > TRANSFER_LIMIT_MAX))
    throw new HutchError(
      "usage",
      `Cannot limit transfers to "${size}": want a size from 1MiB to 1TiB, or 0 for no limit`,
    );
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const body = { bytesPerSecond: bytes };
  // The OpenAPI document defines the response.
  const change = (await client.post("/v1/cluster/transfer/limit", body)) as LimitChange;
  const limit = bytes === 0 ? "have no limit" : `are limited to ${formatBytes(bytes)}/s`;
  printAnswer(change, options, ({ applied }) => [
    `transfers ${limit} on ${counted(applied.length, "node")}`,
    "this lasts until a node restarts; the setting transfer-bytes-per-second is permanent",
  ]);
  if (change.unconfirmed.length === 0) return;
  const names = fewNames(
    change.unconfirmed.map(({ node, reason }) => `${node} (${REASONS[reason]})`),
  );
  throw new HutchError(
    "unavailable",
    `Cannot set the limit on ${names}: wait until each such node runs and responds, and repeat the command`,
  );
}

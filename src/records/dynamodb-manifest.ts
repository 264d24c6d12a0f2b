/** The two manifests of a DynamoDB export: a summary, and a line for each data file. */
import { attempt } from "../base/errors.ts";
import { isObject } from "./dynamodb-item.ts";

/** The summary, or one line. Other members are not needed. */
export interface ManifestRecord {
  readonly itemCount: number;
  readonly isIncremental: boolean;
  readonly isIon: boolean;
  readonly dataFileS3Key: string | undefined;
}

/** @returns `undefined` for any other text */
export function parseManifestRecord(json: string): ManifestRecord | undefined {
  const record = attempt(SyntaxError, (): unknown => JSON.parse(json));
  if (!isObject(record)) return undefined;
  const { itemCount, exportType, outputFormat, dataFileS3Key } = record;
  if (typeof itemCount !== "number" || !Number.isSafeInteger(itemCount)) return undefined;
  return {
    itemCount,
    isIncremental: exportType === "INCREMENTAL_EXPORT",
    isIon: outputFormat === "ION",
    dataFileS3Key: typeof dataFileS3Key === "string" ? dataFileS3Key : undefined,
  };
}

/** The exports of `hutch/client`. */

export { Bucket } from "./bucket.ts";
export type { ErrorCode, Retry } from "../base/errors.ts";
export { bytes, json, text } from "./values/codecs.ts";
export type { BucketOptions } from "./bucket.ts";
export { CONTEXTS_MAX } from "./operations/context-memory.ts";
export type { Codec } from "./values/codecs.ts";
export { RequestError, SiblingsError, ValueError } from "./values/errors.ts";
export { Lease } from "./operations/lease.ts";
export type { ValueIssue } from "./values/errors.ts";
export { HutchClient } from "./hutch-client.ts";
export type { LeaseOptions } from "./operations/lease.ts";
export { HutchError } from "../base/errors.ts";
export type { HutchClientOptions } from "./hutch-client.ts";
export type { PatchOf } from "./values/patch-types.ts";
export type { Platform } from "./platform/platform.ts";
export type {
  DeletePrefixOptions,
  DeletionPreview,
  DeletionStatus,
  PrefixDeletion,
} from "./operations/prefix-deletion.ts";
export type { StandardSchema } from "./values/standard-schema.ts";
export type * from "./values/types.ts";
export type { ByteStream, UploadSource } from "./operations/upload.ts";
export type { Send } from "./wire/wire.ts";

/** The exports of `hutch/client`. */

export { HutchError } from "../base/errors.ts";
export type { ErrorCode, Retry } from "../base/errors.ts";
export { Bucket } from "./bucket.ts";
export type { BucketOptions } from "./bucket.ts";
export { bytes, json, text } from "./codecs.ts";
export type { Codec } from "./codecs.ts";
export { CONTEXTS_MAX } from "./context-memory.ts";
export { RequestError, SiblingsError, ValueError } from "./errors.ts";
export type { ValueIssue } from "./errors.ts";
export { Lease } from "./lease.ts";
export type { LeaseOptions } from "./lease.ts";
export { HutchClient } from "./hutch-client.ts";
export type { HutchClientOptions } from "./hutch-client.ts";
export type { PatchOf } from "./patch-types.ts";
export type { Platform } from "./platform.ts";
export type {
  DeletePrefixOptions,
  DeletionPreview,
  DeletionStatus,
  PrefixDeletion,
} from "./prefix-deletion.ts";
export type { StandardSchema } from "./standard-schema.ts";
export type * from "./types.ts";
export type { ByteStream, UploadSource } from "./upload.ts";
export type { Send } from "./wire.ts";

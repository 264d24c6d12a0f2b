/** The exports of `hutch/client`. */
export { HutchError } from "../base/errors.js";
export type { ErrorCode, Retry } from "../base/errors.js";
export { Bucket } from "./bucket.js";
export type { BucketOptions } from "./bucket.js";
export { bytes, json, text } from "./codecs.js";
export type { Codec } from "./codecs.js";
export { CONTEXTS_MAX } from "./context-memory.js";
export { RequestError, SiblingsError, ValueError } from "./errors.js";
export type { ValueIssue } from "./errors.js";
export { Lease } from "./lease.js";
export type { LeaseOptions } from "./lease.js";
export { HutchClient } from "./hutch-client.js";
export type { HutchClientOptions } from "./hutch-client.js";
export type { Platform } from "./platform.js";
export type { StandardSchema } from "./standard-schema.js";
export type * from "./types.js";
export type { ByteStream, UploadSource } from "./upload.js";
export type { Send } from "./wire.js";

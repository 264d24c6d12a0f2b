/** Turns the PLACE argument of a command into a `Place`. */

import { HutchError } from "../../base/errors.ts";
import { DirectoryPlace } from "./directory-place.ts";
import type { Place } from "./place.ts";
import { S3Place } from "./s3-place.ts";

/** One slash counts too: a tool that normalises paths turns `s3://b` into `s3:/b`, which must not become a folder. */
const SCHEME = /^([a-z][a-z0-9+.-]+):\//i;

/** Touches nothing yet. @throws HutchError `usage` for another scheme than `s3`, `bad-config` without credentials */
export function openPlace(text: string): Place {
  const scheme = SCHEME.exec(text)?.[1]?.toLowerCase();
  if (scheme === "s3") return S3Place.open(text, process.env);
  if (scheme === undefined && text !== "") return new DirectoryPlace(text);
  throw new HutchError(
    "usage",
    `Cannot use "${text}" for backups: want a directory, or s3://BUCKET/PATH ` +
      "(AWS_ENDPOINT_URL selects another S3-compatible service)",
  );
}

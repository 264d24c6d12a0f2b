/** The C library of this system. */
import { dlopen, type FFIFunction, type Library } from "bun:ffi";
import { attempt } from "../base/errors.ts";

/** The names that the C library has on the supported systems, in the order in which they are tried. */
export const C_LIBRARIES = [
  "libc.so.6",
  "libSystem.B.dylib",
  "libc.musl-x86_64.so.1",
  "libc.musl-aarch64.so.1",
];

/** `undefined` where the library lacks one of the functions. */
export function cFunctions<const Functions extends Record<string, FFIFunction>>(
  functions: Functions,
): Library<Functions>["symbols"] | undefined {
  for (const library of C_LIBRARIES) {
    const calls = attempt(Error, () => dlopen(library, functions).symbols);
    if (calls !== undefined) return calls;
  }
  return undefined;
}

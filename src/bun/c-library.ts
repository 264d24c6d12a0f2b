/** The names that the C library has on the supported systems, in the order in which they are tried. */
export const C_LIBRARIES = [
  "libc.so.6",
  "libSystem.B.dylib",
  "libc.musl-x86_64.so.1",
  "libc.musl-aarch64.so.1",
];

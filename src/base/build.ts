/** Replaced by scripts/builds/build-executable.ts, and unknown elsewhere. */
declare const IS_AOT: boolean;

/** `aot` is compiled to machine code ahead of time. `jit` is every other form of the program. */
export type Build = "jit" | "aot";

export const BUILD: Build = typeof IS_AOT === "boolean" && IS_AOT ? "aot" : "jit";

/** `bun run test:long` sets `HUTCH_TESTS=long`. The normal run has a slice of the tests that repeat one check. */
const IS_LONG_RUN = process.env["HUTCH_TESTS"] === "long";

/** Selects the seeds, variants or size of a test: `all` in the long run, and `normal` otherwise. */
export function sliced<T>(all: T, normal: T): T {
  return IS_LONG_RUN ? all : normal;
}

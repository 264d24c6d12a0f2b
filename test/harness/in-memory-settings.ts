/** Settings of Bun for the tests of `scripts/test-run/in-memory.ts`. */

const SETTINGS = {
  // The second compiler begins later, and inlines only tiny functions. The last one still inlines the hottest code.
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "2000",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "2000",
  BUN_JSC_thresholdForOptimizeSoon: "2000",
  BUN_JSC_maximumFunctionForCallInlineCandidateBytecodeCostForDFG: "20",
  BUN_JSC_maximumFunctionForClosureCallInlineCandidateBytecodeCostForDFG: "20",
  BUN_JSC_maximumFunctionForConstructInlineCandidateBytecodeCostForDFG: "20",
  // Garbage is collected seldom, and without a second thread.
  BUN_JSC_largeHeapSize: `${128 * 1024 ** 2}`,
  BUN_JSC_useConcurrentGC: "false",
  MIMALLOC_ALLOW_THP: "1",
};

/**
 * For the processes of these tests, but not for the real nodes that they start. Bun exits on a `BUN_JSC_` name that it
 * does not know, so other versions get none.
 */
export const IN_MEMORY_SETTINGS: Readonly<Record<string, string>> =
  Bun.version === "1.5.0" ? SETTINGS : {};

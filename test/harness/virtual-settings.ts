/**
 * Settings of Bun for the tests on the virtual clock. They run thousands of functions a few times each, so by default
 * the JIT compiler takes up to a third of their CPU time.
 */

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

/** Bun exits on a `BUN_JSC_` name that it does not know, so other versions get none. */
export const VIRTUAL_SETTINGS: Readonly<Record<string, string>> =
  Bun.version === "1.5.0" ? SETTINGS : {};

/**
 * The continuation of an operation, as an object. The request path passes waiters instead of returning promises, so a
 * result reaches its receiver by plain calls, without a closure or a microtask for each layer.
 *
 * A function that takes a waiter either throws, or tells the waiter exactly once, possibly before it returns.
 */

/** Neither method throws. The result of `Promise.withResolvers` is a waiter. */
export interface Waiter<Value> {
  resolve(value: Value): void;
  reject(thrown: unknown): void;
}

/** Passes the result of code that uses promises to a waiter. */
export function settle<Value>(waiter: Waiter<Value>, result: Value | Promise<Value>): void {
  if (!(result instanceof Promise)) return waiter.resolve(result);
  result.then(
    (value) => waiter.resolve(value),
    (thrown: unknown) => waiter.reject(thrown),
  );
}

/** Calls a function that takes a waiter from code that uses promises. */
export function promised<Value>(begin: (waiter: Waiter<Value>) => void): Promise<Value> {
  return new Promise((resolve, reject) => begin({ resolve, reject }));
}

/** Continues an operation after a rare wait. The waiter is told if the wait fails or `resume` throws. */
export function detour(wait: Promise<unknown>, waiter: Waiter<never>, resume: () => void): void {
  wait.then(resume).catch((thrown: unknown) => waiter.reject(thrown));
}

/** Tells the waiter in a microtask, when the caller's own state is consistent again. */
export function rejectLater(waiter: Waiter<never>, thrown: unknown): void {
  void Promise.resolve().then(() => waiter.reject(thrown));
}

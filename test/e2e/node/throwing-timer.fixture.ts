/** A preload for `hutch serve` that throws from a timer as soon as the program listens for uncaught exceptions. */
const poll = setInterval(() => {
  if (process.listenerCount("uncaughtException") === 0) return;
  clearInterval(poll);
  throw new Error("thrown in a timer");
}, 10);
poll.unref();

export {};

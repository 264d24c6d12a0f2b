/**
 * Loaded before `hutch sim`. In each process, the first run leaves the death of a simulated process unhandled, the
 * second an error, and the fourth kills the process.
 */
import { SimCrash } from "../../../src/simulated-world/crash.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const { form } = SimCluster.prototype;
let runs = 0;
SimCluster.prototype.form = function () {
  runs++;
  if (runs === 1) void Promise.reject(new SimCrash("the power went"));
  if (runs === 2) void Promise.reject(new Error(`left over in run ${runs}`));
  if (runs === 4) process.kill(process.pid, "SIGKILL");
  return form.call(this);
};

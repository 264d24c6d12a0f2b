/** Loaded before `hutch sim`: its first run leaves the death of a simulated process unhandled, its second and fourth an error. */
import { SimCrash } from "../../../src/simulated-world/crash.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const { form } = SimCluster.prototype;
let runs = 0;
SimCluster.prototype.form = function () {
  runs++;
  if (runs === 1) void Promise.reject(new SimCrash("the power went"));
  if (runs % 2 === 0) void Promise.reject(new Error(`left over in run ${runs}`));
  return form.call(this);
};
